package drive

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestMakeDirectoriesMakesOnlyWhatIsMissing(t *testing.T) {
	existing := []id.Path{"", "a"}
	commit := func(c api.DriveChange) error {
		p := id.Path(c.Path)
		if !slices.Contains(existing, p.Dir()) {
			return refusedAt(reason.DriveNotFound, p.Dir())
		}
		if slices.Contains(existing, p) {
			return refusedAt(reason.DriveExists, p)
		}
		existing = append(existing, p)
		return nil
	}
	for range 2 {
		err := MakeDirectories("a/b/c", commit)
		if err != nil || !slices.Equal(existing, []id.Path{"", "a", "a/b", "a/b/c"}) {
			t.Errorf("got %q, %v", existing, err)
		}
	}
	existing = nil // The directory at which the paths start is gone.
	if err := MakeDirectories("a/b", commit); !fails(err, reason.DriveNotFound) {
		t.Errorf("got %v, want a refusal", err)
	}
}
