package golden

import (
	"encoding"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Schema compares a format that other releases read with testdata/schema.golden. It lists the fields of the
// messages' types, recursively, and those constants of the calling package for which "NAME TYPE" matches the
// pattern. Unlike a sample, it notices a new optional field, request or code.
func Schema(t testing.TB, pattern string, messages ...any) {
	t.Helper()
	s := make(schema)
	for _, m := range messages {
		s.describe(reflect.TypeOf(m))
	}
	wanted := regexp.MustCompile(pattern)
	for _, c := range Constants(t, ".") {
		if wanted.MatchString(c.Name() + " " + c.Type().String()) {
			s["const "+c.Name()] = []string{fmt.Sprintf("const %s = %s", c.Name(), c.Val().ExactString())}
		}
	}
	lines := slices.Concat(slices.Collect(maps.Values(s))...)
	slices.Sort(lines)
	got := strings.Join(lines, "\n") + "\n"
	stored := Stored(t, "schema.golden", []byte(got))
	if diff := Diff(string(stored), got); diff != "" {
		t.Errorf("A format that other releases read has changed:\n%s"+
			"Decide whether older programs can ignore the change, and this one can do without it.\n"+
			"If not, it needs a level: see \"Adding a level\" in CONTRIBUTING.md. Then run this test with -update.", diff)
	}
}

// schema holds the lines that describe each struct or constant.
type schema map[string][]string

// describe returns the shape of typ, and adds the structs in it to s.
func (s schema) describe(typ reflect.Type) string {
	if typ.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return typ.String()
	}
	switch typ.Kind() {
	case reflect.Pointer:
		return "*" + s.describe(typ.Elem())
	case reflect.Slice:
		return "[]" + s.describe(typ.Elem())
	case reflect.Array:
		return fmt.Sprintf("[%d]%s", typ.Len(), s.describe(typ.Elem()))
	case reflect.Map:
		return fmt.Sprintf("map[%s]%s", s.describe(typ.Key()), s.describe(typ.Elem()))
	case reflect.Struct:
		s.addFields(typ)
		return typ.String()
	default:
		return typ.Kind().String()
	}
}

func (s schema) addFields(typ reflect.Type) {
	name := typ.String()
	if _, seen := s[name]; seen {
		return
	}
	s[name] = nil
	for f := range typ.Fields() {
		visible := f.IsExported() || f.Anonymous
		if visible && f.Tag != `json:"-"` && f.Tag != `codec:"-"` {
			line := fmt.Sprintf("%s.%s %s %s", name, f.Name, s.describe(f.Type), f.Tag)
			s[name] = append(s[name], strings.TrimSpace(line))
		}
	}
}

// Constants returns the constants of the package in dir, which reflection cannot list.
// Those that depend on another package have an unknown value.
func Constants(t testing.TB, dir string) []*types.Const {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	positions := token.NewFileSet()
	var files []*ast.File
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		f, err := parser.ParseFile(positions, filepath.Join(dir, e.Name()), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	// Loading the imports would take seconds, so let the checker carry on without them.
	config := types.Config{IgnoreFuncBodies: true, Error: func(error) {}}
	pkg, _ := config.Check(files[0].Name.Name, positions, files, nil)
	var constants []*types.Const
	for _, name := range pkg.Scope().Names() {
		if c, ok := pkg.Scope().Lookup(name).(*types.Const); ok {
			constants = append(constants, c)
		}
	}
	return constants
}

// Diff lists the lines that only one of two texts has, regardless of their order.
func Diff(before, after string) string {
	var out strings.Builder
	list := func(sign, text, other string) {
		others := slices.Collect(strings.Lines(other))
		for line := range strings.Lines(text) {
			if !slices.Contains(others, line) {
				out.WriteString(sign + line)
			}
		}
	}
	list("- ", before, after)
	list("+ ", after, before)
	return out.String()
}
