package api_test

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// Package guest pins the access to each operation.
func TestDeclarationsAreConsistent(t *testing.T) {
	t.Parallel()
	for _, op := range api.Operations() {
		namesFolder := len(api.NewCall(op).Targets()) > 0
		if namesFolder != (op.Route != api.NoFolder) {
			t.Errorf("the route of %q does not match the fields of %v", op.Name, op.Request)
		}
		if op.OwnerOnly != "" && op.Guest != api.GuestRefused {
			t.Errorf("%q has OwnerOnly, but guests may use it", op.Name)
		}
		if op.IsPreview != nil && op.Guest != api.GuestEdits {
			t.Errorf("%q has IsPreview, which needs GuestEdits", op.Name)
		}
	}
}
