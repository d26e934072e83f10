package notify

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// conflictLister asks a node for the conflicts of the folders that have changed.
type conflictLister struct {
	node   api.Service
	log    *slog.Logger
	listed map[string]folderVersion // by folder ID; the state in which its conflicts were last listed
}

type folderVersion struct {
	historyHash string
	conflicts   int
}

func newConflictLister(node api.Service, log *slog.Logger) *conflictLister {
	return &conflictLister{node: node, log: log, listed: make(map[string]folderVersion)}
}

// listAgain forgets which folders have been listed, so that the next call of newConflicts asks about all of them. Call
// it if the last result could not be shown, or those conflicts would not be found again until their folder changes.
func (l *conflictLister) listAgain() { clear(l.listed) }

// newConflicts returns the unreported open conflicts in the folders that this node syncs, and advances marks.
func (l *conflictLister) newConflicts(ctx context.Context, st api.Status, marks map[string]conflictMark) (out []event) {
	for _, f := range st.Folders {
		version := folderVersion{f.HistoryHash, f.ConflictsOpen}
		if f.ConflictsOpen == 0 || l.listed[f.ID] == version {
			continue
		}
		var open []api.Conflict
		err := api.OpConflicts.Call(ctx, l.node, api.ConflictsRequest{Folder: f.Name}, func(c api.Conflict) error {
			open = append(open, c)
			return nil
		})
		if err != nil { // the next check tries again
			l.log.Debug("cannot list conflicts for notifications", "folder", f.Name, "error", err)
			continue
		}
		events, mark := marks[f.ID].advance(cmp.Or(f.Title, f.Name), open)
		marks[f.ID] = mark
		l.listed[f.ID] = version
		out = append(out, events...)
	}
	return out
}
