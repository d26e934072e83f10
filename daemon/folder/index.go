package folder

import (
	"io"
	"math"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// watcherIndex presents the synced tree and the head by path. It implements the watcher's interfaces.
type watcherIndex struct {
	ws    *workspace.Workspace
	only  func() *ignore.Only // Engine.Selection
	board *board
	// receiveOnly is true if the planner leaves directories unchecked.
	receiveOnly bool
}

func (x watcherIndex) Children(dir id.Path, after string, limit int) (map[string]vfs.Stat, error) {
	stats := map[string]vfs.Stat{}
	parent, ok, err := x.ws.Local.Dir(x.ws.ID, dir)
	if !ok {
		return stats, err
	}
	tree := x.ws.Local.Tree(x.ws.ID)
	only := x.only()
	for r := range tree.ChildrenAfter(parent, after) {
		p := dir.Join(r.Name)
		if !only.Includes(p, r.Kind == entry.Dir) {
			continue
		}
		stats[r.Name] = x.stat(p, r)
		if len(stats) == limit {
			break
		}
	}
	return stats, tree.Err()
}

func (x watcherIndex) Lookup(p id.Path) (vfs.Stat, bool, error) {
	r, ok, err := x.ws.Local.Get(x.ws.ID, p)
	if !ok || !x.only().Includes(p, r.Kind == entry.Dir) {
		return vfs.Stat{}, false, err
	}
	return x.stat(p, r), true, nil
}

// stat returns a row's stat. It is invalidated if p has become a sidecar or its log has changed.
// It matches no directory if the planner has yet to check p.
func (x watcherIndex) stat(p id.Path, r reconcile.Record) vfs.Stat {
	if r.Unchecked && !x.receiveOnly {
		r.Stat.Mode = ^r.Stat.Mode // The times of directories are not compared.
	}
	if r.Stat.Kind != vfs.File {
		return r.Stat
	}
	involvesDatabase := r.HasOverlay() || x.ws.Databases.Has(p) || sqlite.HasSidecarName(p)
	if !involvesDatabase {
		return r.Stat
	}
	if f, err := x.ws.Open(); err == nil { // The watcher reports a missing root.
		defer f.Close()
		if workspace.LogChanged(f, p, r.Overlay) || sqlite.Owner(f, p) != "" {
			r.Stat.Invalidate()
		}
	}
	return r.Stat
}

func (x watcherIndex) Owner(f vfs.FS, p id.Path) id.Path { return x.ws.Databases.Owner(f, p) }

func (x watcherIndex) Recognize(size int64, content io.ReaderAt) bool {
	return sqlite.IsValidSize(size) && sqlite.IsDatabase(content)
}

func (x watcherIndex) Live(paths []id.Path) (map[id.Path]vfs.Stat, error) {
	v := x.ws.Machine.View()
	defer v.Close()
	live := map[id.Path]vfs.Stat{}
	for _, p := range paths {
		head, _, err := v.In(x.ws.ID).At(p, math.MaxUint64)
		if err != nil {
			return nil, err
		}
		if head.Entry.Kind == entry.Absent || !x.only().Includes(p, head.Entry.Kind == entry.Dir) {
			continue
		}
		st := workspace.StatOf(head.Entry)
		if x.ws.Guest {
			// No ignored file may resemble the owner's. It would be read, and the owner could then ask for it.
			st.Size = -1
		}
		live[p] = st
	}
	return live, nil
}

func (x watcherIndex) AwaitingPull(p id.Path) bool { return x.board.get().pulls.AwaitedRules[p] }
