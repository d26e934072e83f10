package folder

import (
	"reflect"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/dirtime"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/tentative"
)

// The loop's state has no lock. That is safe as long as no chain of fields leads to it from the engine.
// This follows declared types only, so it would miss a closure or an interface that holds the loop.
func TestEngineCannotReachTheLoop(t *testing.T) {
	owned := []reflect.Type{
		reflect.TypeFor[loop](), reflect.TypeFor[jobQueue](), reflect.TypeFor[reservation](),
		reflect.TypeFor[ingest.Ingester](), reflect.TypeFor[outbox.Outbox](), reflect.TypeFor[schedule.Queue](),
		reflect.TypeFor[dirtime.Setter](), reflect.TypeFor[tentative.Tree](), reflect.TypeFor[gitrepo.Guard](),
		reflect.TypeFor[guestgate.Gate](),
	}
	seen := map[reflect.Type]bool{}
	var visit func(reflect.Type, string)
	visit = func(typ reflect.Type, path string) {
		if seen[typ] {
			return
		}
		seen[typ] = true
		if slices.Contains(owned, typ) {
			t.Errorf("%s leads to %v, which only the loop may use", path, typ)
			return
		}
		switch typ.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Chan, reflect.Map:
			visit(typ.Elem(), path)
		case reflect.Struct:
			for field := range typ.Fields() {
				visit(field.Type, path+"."+field.Name)
			}
		}
	}
	visit(reflect.TypeFor[Engine](), "Engine")
}
