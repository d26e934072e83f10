package adopt

import (
	"context"
	"fmt"
	"io"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/aside"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// PreferMine makes the differing files edits of the head. A difference in kind remains a conflict.
func (a *Adopter) PreferMine() error {
	for _, it := range a.differing {
		a.adoptAsEdit(it, it.head)
	}
	return a.flush()
}

// KeepBoth makes the differing files edits of their bases, so that their conflicts can be merged. A file
// without a base is proposed as new, which is a conflict too.
func (a *Adopter) KeepBoth() error {
	for _, it := range a.differing {
		a.adoptAsEdit(it, it.base)
	}
	return a.flush()
}

// adoptAsEdit records an item as a change to base, unless base is zero or of another kind.
func (a *Adopter) adoptAsEdit(it *item, base entry.Version) {
	if base.Kind == it.row.Kind {
		// The row gets a stat that the file does not have, so that the file is read and proposed.
		it.row.Entry = base.Entry
		it.row.Stat = vfs.Stat{Kind: it.row.Stat.Kind, Mode: base.Mode, Size: base.Size, MTime: entry.Time{Seconds: it.row.Stat.MTime.Seconds + 1}}
		a.adopt(it, base.ID, base.Version)
	}
}

// Archive durably stores the differing files. It returns the commits that set them aside, and the number of
// files. A file that cannot be read remains a conflict.
func (a *Adopter) Archive(ctx context.Context) (commits []*aside.Commit, files int, err error) {
	for _, it := range a.differing {
		if it.row.Kind == entry.File && sqlite.IsValidSize(it.row.Stat.Size) {
			if isDatabase, err := workspace.Consolidate(a.fs, it.path); err != nil {
				continue // The main file alone may be inconsistent.
			} else if isDatabase {
				it.row.Stat, _ = a.fs.Lstat(it.path) // After an error, the read fails.
			}
		}
		ok, err := a.read(ctx, it, a.pack)
		if err != nil {
			return nil, 0, err
		}
		if !ok {
			continue
		}
		if len(commits) == 0 || commits[len(commits)-1].IsFull() {
			commits = append(commits, aside.NewCommit())
		}
		if it.archived, err = commits[len(commits)-1].Add(it.path, it.row.Entry, it.ancestor); err != nil {
			return nil, 0, fmt.Errorf("set %q aside: %w", string(it.path), err)
		}
		if it.row.Kind != entry.Dir {
			files++
		}
	}
	return commits, files, a.ws.Chunks.Sync(ctx)
}

// ancestor describes the directory p, which must be above the item.
func (it *item) ancestor(p id.Path) (entry.Entry, error) {
	for it.path != p {
		it = it.parent
	}
	return it.row.Entry, nil
}

func (a *Adopter) pack(ctx context.Context, it *item, r io.ReaderAt) (chunks.File, error) {
	return a.ws.Chunks.Ingest(ctx, r, it.row.Stat.Size, chunks.Pack)
}

// PreferCluster lets the head replace the archived files. The commits from Archive must be in history first.
func (a *Adopter) PreferCluster() error {
	for _, it := range a.differing {
		switch {
		case it.archived == entry.ID{}:
		case it.head.Kind == it.row.Kind:
			a.adopt(it, it.head.ID, entry.VersionID{})
		default:
			a.adopt(it, it.archived, entry.VersionID{}) // That entry is only in history, so this one is removed.
		}
	}
	return a.flush()
}
