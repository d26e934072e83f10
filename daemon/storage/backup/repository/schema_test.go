package repository

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/golden"
)

// TestSchema pins the documents in a backup.
func TestSchema(t *testing.T) {
	t.Parallel()
	golden.Schema(t, `^firstFormat |^ownerName `, document{})
}
