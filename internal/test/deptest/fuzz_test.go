package deptest

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// decoder matches the names of functions that decode input.
var decoder = regexp.MustCompile(`^(?i:decode|parse|unmarshal|unpack)|^read(Frame|Stream)`)

// trustedJSON matches packages whose JSON comes only from programs run by the same user.
var trustedJSON = regexp.MustCompile(`^(daemon/api|daemon/api/server$|internal/bench|cli/demo)`)

// moreDecoders lists decoders that cannot be recognized by name.
var moreDecoders = []string{
	"daemon/api.ReadLastRun", "daemon/folder/local.readOpened", "meta/raftnode/raftlog.walkBolt",
}

// notFuzzed gives the reason why a decoder needs no fuzz target in its own package.
var notFuzzed = map[string]string{
	"cli.runMountDetached":                "it reads the output of its own child process",
	"cli.reportedFailure":                 "it reads the output of its own child process",
	"daemon/node.ParseSize":               "it parses a command-line argument",
	"cli/timespec.Parse":                  "it parses a command-line argument",
	"cli/timespec.parseClock":             "it parses a command-line argument",
	"cli/timespec.ParseAge":               "it parses a command-line argument",
	"cli/mount.parseRevision":             "it parses a name that the user looks up, like a command-line argument",
	"cli/mount.parseTag":                  "it parses a name that the user looks up, like a command-line argument",
	"cli/mount.parseTime":                 "it parses a name that the user looks up, like a command-line argument",
	"daemon/manager.parseOnly":            "it parses a command-line argument",
	"daemon/manager.ParseRelative":        "it parses a command-line argument",
	"daemon/status/doctor.parseMountLine": "its input comes from the kernel",
	"internal/bench.parseSockets":         "it reads the output of ss in the benchmark",
	"daemon/folder/push/propose.Decode":   "it only wraps a decoder that package command fuzzes",
	"internal/test/drivetest.Call":        "it reads the answers of a machine that a test has started",
	"internal/failpoint.parseAction":      "a variable that only tests set",
}

// Every decoder of network or disk data must be reachable from a fuzz target in its package.
func TestDecodersAreFuzzed(t *testing.T) {
	t.Parallel()
	uses := make(map[string]map[string][]string) // identifiers used, by package and function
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

// decodesInline reports whether f directly decodes JSON or a peer message.
func decodesInline(pkg string, f *ast.FuncDecl) (found bool) {
	if trustedJSON.MatchString(pkg) || f.Name.Name == "UnmarshalJSON" { // fuzzed through the enclosing value
		return false
	}
	ast.Inspect(f.Body, func(x ast.Node) bool {
		if call, ok := x.(*ast.CallExpr); ok {
			name := types.ExprString(call.Fun)
			found = found || name == "json.Unmarshal" || name == "json.NewDecoder" || pkg == "daemon/network/peers" && (name == "p.call" || name == "readBody")
		}
		return !found
	})
	return found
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
