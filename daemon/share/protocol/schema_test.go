package protocol

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/golden"
)

// TestSchema pins the frames, messages and codes of the guest protocol.
func TestSchema(t *testing.T) {
	t.Parallel()
	golden.Schema(t, `\.(kind|Code|Condition)$`,
		acceptRequest{}, followRequest{}, readRequest{}, recallRequest{}, proveRequest{}, supplyRequest{},
		tellRequest{}, result{}, purgedList{}, Grant{}, Batch{}, CaughtUp{}, Conflicts{}, Save{}, Wanted{}, Token{})
}
