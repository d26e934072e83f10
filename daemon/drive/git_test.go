package drive

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestPlanMakesNoConflictCopyInARepository(t *testing.T) {
	fx := newPlanFixture(t)
	for _, dir := range []api.RawPath{".git", ".git/objects", ".git/refs"} {
		fx.must(api.DriveChange{Action: api.DriveMakeDirectory, Path: dir})
	}
	fx.save(".git/HEAD", nil, 1)
	first := fx.save(".git/refs/main", nil, 1)
	fx.save(".git/refs/main", first, 2)
	lost := fx.save(".git/refs/main", first, 3)
	fx.save(".git/refs/main", lost, 4)

	for p, x := range fx.tree.Paths() {
		isWinner := p == ".git/refs/main" && x.Size == 2
		if p.Below(".git/refs") && !isWinner {
			t.Errorf("%s has the content %d", p, x.Size)
		}
	}
}

func FuzzDecodeUnmerged(f *testing.F) {
	seed, _ := json.Marshal([]unmergedRepository{{Dir: entry.ID{1}, Base: 7}})
	f.Add(seed)
	f.Fuzz(func(t *testing.T, note []byte) {
		all := decodeUnmerged(note)
		again, err := json.Marshal(all)
		if err != nil || !slices.Equal(decodeUnmerged(again), all) {
			t.Errorf("%+v is stored as %s, %v", all, again, err)
		}
	})
}
