package join

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/golden"
)

// TestSchema pins the messages of the join protocol.
func TestSchema(t *testing.T) {
	t.Parallel()
	golden.Schema(t, `^code|^Max`, wireRequest{}, wireResponse{})
	var names []string
	for _, c := range codes {
		names = append(names, c.code)
	}
	golden.Lines(t, "codes.golden", names)
}
