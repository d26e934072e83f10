package peers

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/golden"
)

// TestSchema pins the requests, messages and codes that members exchange.
func TestSchema(t *testing.T) {
	t.Parallel()
	golden.Schema(t, `(Path|Query|Format) |^code|^frame.* byte|Obstacle$`,
		Heartbeat{}, proposeResponse{}, SavesRequest{}, SaveBatch{})
}
