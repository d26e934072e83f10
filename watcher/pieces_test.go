package watcher

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// TestDirectoryInPieces: wherever the pieces of a directory end, each name that is new, changed or gone is found once.
func TestDirectoryInPieces(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		disk, index := memfs.New(memfs.Options{}), newIndex()
		var listed []string
		var dirty, gone, dirs []id.Path
		for _, name := range []string{"A", "a", "a b", "a.", "aa", "b", "c", "d", "e", "\xff"} {
			p, recorded := id.Path(name), vfs.Stat{Kind: vfs.File}
			state := rapid.SampledFrom([]string{"never", "new", "same", "changed", "gone"}).Draw(r, "state")
			if state != "never" && state != "gone" {
				if err := disk.Mkdir(p, 0o755); err != nil {
					r.Fatal(err)
				}
				listed, dirs = append(listed, name), append(dirs, p)
			}
			switch state {
			case "same":
				recorded, _ = disk.Lstat(p)
			case "new", "changed":
				dirty = append(dirty, p)
			case "gone":
				gone = append(gone, p)
			}
			if state != "never" && state != "new" {
				index.record(Dirty{Path: p, Stat: recorded})
			}
		}
		p := newPool(New(Options{Known: index}), nil)
		p.piece = rapid.IntRange(1, 11).Draw(r, "piece")
		var got found
		below, err := p.compareNames(disk, "", listed, &got)
		slices.Sort(got.gone)
		if err != nil || !slices.Equal(got.dirty, dirty) || !slices.Equal(got.gone, gone) || !slices.Equal(below, dirs) {
			r.Fatalf("dirty %q, gone %q, directories %q, %v; want %q, %q, %q", got.dirty, got.gone, below, err, dirty, gone, dirs)
		}
	})
}
