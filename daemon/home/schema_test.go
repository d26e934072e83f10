package home

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/golden"
)

// TestSchema pins node.json. Older programs refuse one with an unknown key.
func TestSchema(t *testing.T) {
	t.Parallel()
	golden.Schema(t, `^unnumberedFormat `, storedConfig{})
}
