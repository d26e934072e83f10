package vfstest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// mutatingCalls are the vfs.FS methods that modify the disk.
var mutatingCalls = []string{"Rename", "Unlink", "Rmdir", "Chmod", "ChmodSame", "SetMTime", "Mkdir", "Symlink", "Create"}

// RequireFailpoints parses the package in the working directory and fails if a function
// modifies the disk without first hitting one of the package's failpoints. Tests need those
// failpoints to inject races.
//
// extraCalls names additional functions that count as modifications. exempt lists the functions
// that need no failpoint, grouped by reason. Stale exemptions are errors.
func RequireFailpoints(t *testing.T, extraCalls []string, exempt map[string][]string) {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	known := slices.Concat(slices.Collect(maps.Values(exempt))...)
	needed := map[string]bool{}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			calls := unguardedCalls(fn, filepath.Base(dir)+"/", slices.Concat(mutatingCalls, extraCalls))
			switch {
			case len(calls) == 0:
			case slices.Contains(known, fn.Name.Name):
				needed[fn.Name.Name] = true
			default:
				t.Errorf("%s: %s calls %q without a preceding failpoint", name, fn.Name.Name, calls)
			}
		}
	}
	for _, name := range known {
		if !needed[name] {
			t.Errorf("%s no longer needs its failpoint exemption", name)
		}
	}
}

// unguardedCalls returns the mutating calls in fn that precede its first failpoint.
func unguardedCalls(fn *ast.FuncDecl, prefix string, mutating []string) (calls []string) {
	guarded := false
	ast.Inspect(fn, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BasicLit:
			guarded = guarded || strings.HasPrefix(n.Value, `"`+prefix)
		case *ast.CallExpr:
			name := ""
			switch f := n.Fun.(type) {
			case *ast.Ident:
				name = f.Name
			case *ast.SelectorExpr:
				name = f.Sel.Name
			}
			guarded = guarded || name == "Hit" // a subpackage may use its parent's failpoint prefix
			if !guarded && slices.Contains(mutating, name) {
				calls = append(calls, name)
			}
		}
		return true
	})
	return calls
}
