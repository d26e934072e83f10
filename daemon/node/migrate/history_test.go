package migrate

import (
	"testing"

	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// The tests that use testdata are in cli/migrate_test.go.

func FuzzDecodeChange(f *testing.F) {
	f.Add([]byte("\x01\x14\x02\x00\x00\x00\x01a"))
	f.Add([]byte("\x02\x40\x00\x02\x01\x00\x01\x01a\x00\x00\x00\x01b"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if x, ok := decodeChange(b, &meta.Commit{Revision: 2}); ok && (x.state == entry.Deleted) != (x.Kind == meta.Absent) {
			t.Errorf("state %d with kind %s", x.state, x.Kind)
		}
	})
}
