package deptest

import (
	"go/ast"
	"testing"
)

// maxMethods limits the methods of one type, counted over the files for all operating systems.
const maxMethods = 60

// A type that does everything gets there one method at a time, and no single change looks wrong.
func TestTypesStaySmall(t *testing.T) {
	t.Parallel()
	methods := make(map[string]int)
	for _, s := range sources(t) {
		if s.test || within(s.pkg, "internal/test") {
			continue
		}
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil {
				methods[s.pkg+"."+receiverType(f)]++
			}
		}
	}
	for name, count := range methods {
		if count > maxMethods {
			t.Errorf("%s has %d methods, want at most %d: give a part of its state a type of its own",
				name, count, maxMethods)
		}
	}
}

// maxNodeFields limits the fields of one struct in daemon/node and the packages below it.
const maxNodeFields = 25

// A struct that holds every component lets any of them use one that has not been built yet.
func TestNodeStaysLayered(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if !within(s.pkg, "daemon/node") {
			continue
		}
		for node := range ast.Preorder(s.file) {
			declared, ok := node.(*ast.StructType)
			if !ok {
				continue
			}
			if count := declared.Fields.NumFields(); count > maxNodeFields {
				t.Errorf("%s: the struct has %d fields, want at most %d: split it into layers",
					s.fset.Position(declared.Pos()), count, maxNodeFields)
			}
		}
	}
}

// receiverType returns the name of a method's type, without a star or type parameters.
func receiverType(method *ast.FuncDecl) string {
	for node := range ast.Preorder(method.Recv.List[0].Type) {
		if name, ok := node.(*ast.Ident); ok {
			return name.Name
		}
	}
	return ""
}
