package deptest

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// decoder is the name of a function that makes something of bytes. Methods are called where what
// they belong to is decoded.
var decoder = regexp.MustCompile(`^(?i:decode|parse|unmarshal|unpack)|^read(Frame|Stream)`)

// ownPrograms are the packages whose JSON is between programs of one user, over a socket that only he can open.
var ownPrograms = regexp.MustCompile(`^(daemon/(control|bench)|cli/demo)`)

// moreDecoders are those whose names do not tell.
var moreDecoders = []string{
	"daemon/control.ReadLastRun", "daemon/local.readOpened", "meta/raftnode.walkBolt",
}

// notFuzzed are such functions that read nothing from the wire or the disk, or are fuzzed from
// elsewhere: the reason.
var notFuzzed = map[string]string{
	"daemon/propose.Decode":          "FuzzBody in meta: nothing is added to it",
	"internal/failpoint.parseAction": "a variable that only tests set",
}

// TestDecodersAreFuzzed: what reads bytes that another node or a damaged disk made up is called
// by a fuzz target of its package, itself or by way of other functions there. `.ci/fuzz` runs them.
func TestDecodersAreFuzzed(t *testing.T) {
	t.Parallel()
	uses := make(map[string]map[string][]string) // package, function: the names in it
	decoders := slices.Clone(moreDecoders)
	for _, s := range sources(t) {
		if uses[s.pkg] == nil {
			uses[s.pkg] = make(map[string][]string)
		}
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Body == nil {
				continue
			}
			name := f.Name.Name
			if !s.test && (f.Recv == nil && decoder.MatchString(name) && takesBytes(f) || decodesInline(s.pkg, f)) {
				decoders = append(decoders, s.pkg+"."+name)
			}
			ast.Inspect(f.Body, func(x ast.Node) bool {
				if id, ok := x.(*ast.Ident); ok {
					uses[s.pkg][name] = append(uses[s.pkg][name], id.Name)
				}
				return true
			})
		}
	}
	reached := make(map[string]bool)
	for pkg, functions := range uses {
		var todo []string
		for name := range functions {
			if strings.HasPrefix(name, "Fuzz") {
				todo = append(todo, name)
			}
		}
		for len(todo) > 0 {
			name := todo[0]
			todo = todo[1:]
			if !reached[pkg+"."+name] {
				reached[pkg+"."+name] = true
				todo = append(todo, functions[name]...)
			}
		}
	}
	for _, d := range decoders {
		if reason := notFuzzed[d]; !reached[d] && reason == "" {
			t.Errorf("no fuzz target calls %s", d)
		} else if reached[d] && reason != "" {
			t.Errorf("a fuzz target calls %s: take it out of notFuzzed", d)
		}
	}
}

// decodesInline reports whether f reads JSON, or another member's request or answer, by itself.
func decodesInline(pkg string, f *ast.FuncDecl) (does bool) {
	if ownPrograms.MatchString(pkg) || f.Name.Name == "UnmarshalJSON" { // that is called with what it is a part of
		return false
	}
	ast.Inspect(f.Body, func(x ast.Node) bool {
		if call, ok := x.(*ast.CallExpr); ok {
			name := types.ExprString(call.Fun)
			does = does || name == "json.Unmarshal" || name == "json.NewDecoder" || pkg == "daemon/peers" && (name == "p.call" || name == "readBody")
		}
		return !does
	})
	return does
}

// takesBytes reports whether f has a parameter of bytes, text or a reader.
func takesBytes(f *ast.FuncDecl) bool {
	for _, p := range f.Type.Params.List {
		switch x := p.Type.(type) {
		case *ast.ArrayType:
			if e, ok := x.Elt.(*ast.Ident); ok && e.Name == "byte" && x.Len == nil {
				return true
			}
		case *ast.Ident:
			if x.Name == "string" {
				return true
			}
		case *ast.SelectorExpr:
			if x.Sel.Name == "Reader" {
				return true
			}
		}
	}
	return false
}
