package transport

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/golden"
)

// TestSchema pins the protocols, streams and announcements between machines.
func TestSchema(t *testing.T) {
	t.Parallel()
	golden.Schema(t, `\.(Proto|purpose|Domain)$`, announcement{})
}
