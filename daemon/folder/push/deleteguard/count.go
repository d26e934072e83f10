package deleteguard

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
)

// Missing describes the rows whose files are not on disk, and the deletions that led up to that.
type Missing struct {
	// Roots lists the topmost paths, and Files has the files and symlinks at or below them.
	Roots []id.Path
	Files IDs
	// Deletes is the number of Files, without the objects that Git has packed.
	Deletes int
	// Sent counts, in the same way, the files whose deletion has already been queued or committed.
	Sent int
}

// IDs is a set of entries in ascending order, which takes less than half the memory of a map.
type IDs []entry.ID

func compareIDs(a, b entry.ID) int { return bytes.Compare(a[:], b[:]) }

func (s IDs) has(e entry.ID) bool {
	_, ok := slices.BinarySearchFunc(s, e, compareIDs)
	return ok
}

// fingerprint shortens a content hash. A collision would only miscount one file.
func fingerprint(d id.Digest) uint64 { return binary.LittleEndian.Uint64(d[:]) }

// unmatched counts the elements of a that remain if each element of b cancels an equal one. It sorts both.
func unmatched(a, b []uint64) (n int) {
	slices.Sort(a)
	slices.Sort(b)
	for _, x := range a {
		for len(b) > 0 && b[0] < x {
			b = b[1:]
		}
		if len(b) > 0 && b[0] == x {
			b = b[1:]
		} else {
			n++
		}
	}
	return n
}

// census is a comparison of the synced tree with the disk. gone and total include recent deletions.
// gone excludes files whose content was just written under another name, as by a branch switch.
type census struct {
	Missing
	gone, total int
}

// count takes a census as if the plan's moves had been applied. Files written after start are recent.
func (g *Guard) count(f vfs.FS, plan reconcile.LocalPlan, start time.Time) (census, error) {
	disk := vfs.NewDirCache(f)
	defer disk.Close()
	packs := gitrepo.NewPacks(f)
	defer packs.Close()
	var c census
	var missing, written []uint64 // fingerprints of the content
	moved := map[entry.ID]id.Path{}
	for _, u := range plan.Updates {
		if u.New.Exists() {
			moved[u.New.ID] = u.Path
		}
	}
	dirs := map[entry.ID]id.Path{entry.Root: ""} // those that are on disk
	err := g.ws.Local.Below(g.ws.ID, "", func(recorded id.Path, r local.Row) error {
		p, present := moved[r.ID]
		if dir, ok := dirs[r.Parent]; ok && !present {
			p = dir.Join(r.Name)
			present = exists(disk, p, r.Kind)
			if !present {
				c.Roots = append(c.Roots, p)
			}
		}
		switch {
		case r.Kind == entry.Dir && present:
			dirs[r.ID] = p
		case r.Kind == entry.Dir, r.OffDisk():
		case present:
			c.total++
			if r.Stat.CTime > start.UnixNano() {
				written = append(written, fingerprint(r.Hash))
			}
		case !g.isTemporary(r, start):
			c.Files = append(c.Files, r.ID)
			c.total++
			if !packs.Has(recorded) {
				c.Deletes++
				missing = append(missing, fingerprint(r.Hash))
			}
		}
		return nil
	})
	if err != nil {
		return census{}, err
	}
	for p, hash := range g.stillDeleted(disk) {
		c.total++
		if !packs.Has(p) {
			c.Sent++
			missing = append(missing, hash)
		}
	}
	slices.SortFunc(c.Files, compareIDs)
	c.gone = unmatched(missing, written)
	return c, watcher.CheckOpened(f, g.ws.ID)
}

// stillDeleted returns the fingerprints of the recent deletions whose paths have not been used again.
func (g *Guard) stillDeleted(disk vfs.DirCache) map[id.Path]uint64 {
	out := map[id.Path]uint64{}
	for _, d := range g.recent {
		if _, tracked, _ := g.ws.Local.Get(g.ws.ID, d.path); !tracked && !exists(disk, d.path, entry.File) {
			out[d.path] = d.hash
		}
	}
	return out
}

// deletedAt returns when the first of the directories that have lost the given paths was last changed,
// or zero if the disk does not tell.
func deletedAt(f vfs.FS, missing []id.Path) (first time.Time) {
	seen := map[id.Path]bool{}
	for _, p := range missing {
		if seen[p.Dir()] {
			continue
		}
		seen[p.Dir()] = true
		st, err := f.Lstat(p.Dir())
		if err != nil || st.CTime == 0 {
			continue
		}
		if changed := time.Unix(0, st.CTime); first.IsZero() || changed.Before(first) {
			first = changed
		}
	}
	return first
}

// exists reports whether a path is on disk or cannot be examined. A directory must still be one.
func exists(disk vfs.DirCache, p id.Path, kind entry.Kind) bool {
	st, err := workspace.Lstat(disk, p)
	switch {
	case err != nil:
		return true
	case kind == entry.Dir:
		return st.Kind == vfs.Dir
	}
	return st.Kind != vfs.Absent
}
