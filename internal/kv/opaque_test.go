package kv

import (
	"reflect"
	"strings"
	"testing"
)

// See opaque for the reason.
func TestExportedTypesHidePebble(t *testing.T) {
	t.Parallel()
	seen := map[reflect.Type]bool{}
	var visit func(typ reflect.Type, path string)
	visit = func(typ reflect.Type, path string) {
		if seen[typ] {
			return
		}
		seen[typ] = true
		if strings.HasSuffix(typ.PkgPath(), "/pebble/v2") {
			t.Errorf("%s is a %s", path, typ)
			return
		}
		switch typ.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Map:
			visit(typ.Elem(), path)
		case reflect.Struct:
			for field := range typ.Fields() {
				visit(field.Type, path+"."+field.Name)
			}
		default:
		}
	}
	for _, value := range []any{DB{}, Snapshot{}, Iter{}, Batch{}, Fork{}, Options{}} {
		visit(reflect.TypeOf(value), reflect.TypeOf(value).Name())
	}
}
