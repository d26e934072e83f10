package recovery

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

const never = id.Revision(math.MaxUint64)

// EstimateRevision returns the revision of a restored directory whose generation names none. That is the
// newest one from which the restore has brought back a file, judging by sizes and times, or else 0.
// It errs on the old side, which makes conflicts instead of replacing versions that the user has not seen.
func EstimateRevision(ctx context.Context, ws *workspace.Workspace) (id.Revision, error) {
	f, err := ws.Open()
	if err != nil {
		return 0, err
	}
	defer f.Close()
	view := ws.Machine.View()
	defer view.Close()
	head := view.In(ws.ID).Entries()
	seen := map[id.Revision]bool{}
	firstMissed := never
	err = ws.Local.Below(ws.ID, "", func(p id.Path, r local.Row) error {
		if r.Kind != entry.File {
			return nil
		}
		st, err := workspace.Lstat(f, p)
		if err == nil && st.Kind == vfs.File && wasRewritten(r, st) {
			if from, until := lifetime(head, r.ID, st); from != 0 {
				seen[from] = true
				firstMissed = min(firstMissed, until)
			}
		}
		return ctx.Err()
	})
	if err := errors.Join(err, head.Err()); err != nil {
		return 0, fmt.Errorf("find the age of the backup in %q: %w", ws.Root, err)
	}
	var newest id.Revision
	for revision := range seen {
		if revision < firstMissed {
			newest = max(newest, revision)
		}
	}
	return newest, nil
}

// wasRewritten is false for a file that may have been there before a backup was copied over the folder.
func wasRewritten(r local.Row, st vfs.Stat) bool {
	if st.MTime != r.Stat.MTime {
		return true
	}
	return r.Stat.CTime != 0 && st.CTime != r.Stat.CTime
}

// lifetime returns the revision of the entry's first version that looks like st, or 0, and that of
// the next version that does not, or never.
func lifetime(head *history.Tree, e entry.ID, st vfs.Stat) (from, until id.Revision) {
	next := never
	for v := range head.Records(e, never) {
		sameTime := workspace.IsPreservedTime(st.MTime.UnixNano(), v.ModTime.UnixNano())
		if v.IsLive() && v.Size == st.Size && sameTime {
			from = v.Revision
			until = next
		} else {
			next = v.Revision
		}
	}
	return from, until
}
