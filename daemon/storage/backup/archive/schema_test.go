package archive

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/golden"
)

// TestSchema pins the frames and documents of a backup.
func TestSchema(t *testing.T) {
	t.Parallel()
	golden.Schema(t, `^floorVersion |Magic |\.Kind$`, Info{}, Trailer{})
}
