package workspace

import (
	"math"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Coverage says which of a folder's versions a node may leave to other keepers. It is valid while
// its view is open, and is not safe for concurrent use.
// The zero value, which is that of an active keeper, covers nothing.
type Coverage struct {
	tree        *history.Tree
	replication meta.Replication
}

// CoverageOf returns the coverage of folder f for node self. If the view cannot be read, nothing is covered.
func CoverageOf(v *meta.View, f id.Folder, self id.Node) Coverage {
	// This runs for each file that is removed or replaced, and the node's own record is much cheaper to read than all.
	own, err := v.Keepers(f).Get(self)
	if err != nil || own.Active {
		return Coverage{}
	}
	r, err := v.Keepers(f).Replication()
	if err != nil {
		return Coverage{}
	}
	if !r.SoleBackup.IsZero() { // The user counts on that backup, and not on a laptop that happens to be quicker.
		r.Keepers = []command.Keeper{r.Keeper(r.SoleBackup)}
	}
	return Coverage{v.In(f).Entries(), r}
}

// IsCache reports whether the node is not a keeper.
func (c Coverage) IsCache() bool { return c.tree != nil }

// Watermark returns the highest revision that enough keepers have reached, and whether that is the
// head. Single versions below it may be missing.
func (c Coverage) Watermark() (reached id.Revision, atHead bool) {
	r := meta.Replication{Head: c.replication.Head}
	for _, k := range c.replication.Keepers {
		r.Keepers = append(r.Keepers, command.Keeper{Watermark: k.Watermark, Gone: k.Gone})
	}
	reached = r.Durable(c.replication.Copies)
	return reached, reached == r.Head
}

// Covers reports whether enough keepers hold the version at p.
func (c Coverage) Covers(p meta.Position) bool {
	return c.IsCache() && c.replication.Covered(p, c.replication.Copies)
}

// HeldElsewhere is like Covers, but one keeper is enough.
func (c Coverage) HeldElsewhere(p meta.Position) bool {
	return c.IsCache() && c.replication.Covered(p, 1)
}

// CoversContent is like Covers for the newest version of entry e that has the given hash.
func (c Coverage) CoversContent(e entry.ID, hash id.Digest) bool {
	if !c.IsCache() {
		return false
	}
	for x := range c.tree.Records(e, c.replication.Head) {
		if x.IsLive() && x.Hash == hash {
			return !x.Purged && c.Covers(meta.Position{Revision: x.Revision, ID: e})
		}
	}
	return false
}

// WithCoverage calls fn with the folder's current coverage.
func (w *Workspace) WithCoverage(fn func(Coverage)) {
	if w.CacheRoom == nil {
		fn(Coverage{})
		return
	}
	v := w.Machine.View()
	defer v.Close()
	fn(CoverageOf(v, w.ID, w.Self))
}

// Covered is Coverage.CoversContent for the current coverage. Nothing is covered while a checkpoint
// keeps the folder, because that may need content which is only in the folder's files.
func (w *Workspace) Covered(e entry.ID, hash id.Digest) (covered bool) {
	w.WithCoverage(func(c Coverage) { covered = c.CoversContent(e, hash) })
	// This is checked last, because a checkpoint is taken before the coverage changes.
	held := w.HeldBack != nil && w.HeldBack()
	return covered && !held
}

// PacksOnArrival reports whether received files with the given total size are packed while they are
// downloaded. A keeper has to pack them anyway, and this saves reading, verifying and compressing them
// again. There must be room for both copies, because the packs may share a disk with the files.
func (w *Workspace) PacksOnArrival(bytes int64) bool {
	if w.AwaitsImport() || w.IsKeeper == nil || !w.IsKeeper() {
		return false
	}
	// Such an import is judged when it has arrived, because more may be on its way than is committed yet.
	if w.isRoomInDoubt(w.Chunks.Imports().Incoming()) {
		return false
	}
	if !w.Chunks.Imports().Admit(bytes) {
		return false
	}
	return bytes <= w.Chunks.Space().Spare/2 && failpoint.Hit("keeper/arrival") == nil
}

// IsEdited reports whether the file had other content before version c. If earlier versions were
// pruned, it assumes so.
func IsEdited(tree *history.Tree, c meta.Content) bool {
	for x := range tree.Records(c.ID, c.Revision) {
		differs := x.Size > 0 && x.Hash != c.Hash // Many programs create a file before they fill it.
		if differs || x.Gap != 0 {
			return true
		}
	}
	return false
}

// PackBudget returns how many bytes of new files to pack. It is limited only if this node is not a
// keeper and enough keepers are online to fetch the rest from the files themselves.
func (w *Workspace) PackBudget() int64 {
	budget := int64(math.MaxInt64)
	w.WithCoverage(func(c Coverage) {
		ready := 0
		for _, k := range c.replication.Keepers {
			takesContent := k.Active && k.Willing() && !k.NoRoom && !k.Gone
			if takesContent && w.isReachable(k.Writer) {
				ready++
			}
		}
		if c.IsCache() && ready >= c.replication.Copies {
			budget = w.CacheRoom()
		}
	})
	return budget
}

func (w *Workspace) isReachable(n id.Node) bool { return n == w.Self || w.Online(n) }
