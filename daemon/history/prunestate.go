package history

import (
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// PruneState describes how far a folder has been pruned. It is comparable and changes whenever
// a version is deleted.
type PruneState struct {
	Revisions uint64        // number of pruned revisions
	next      meta.Position // sweep position, or zero if nothing is left to sweep
}

// PruneStateOf returns the prune state of folder f.
func PruneStateOf(folder *meta.FolderView) (PruneState, error) {
	dropped, err := folder.PrunedRanges()
	if err != nil {
		return PruneState{}, err
	}
	next, _, err := folder.Unswept(1)
	return PruneState{CountRevisions(dropped), next}, err
}

// SweepPending reports whether versions of pruned revisions remain to be deleted.
func (t PruneState) SweepPending() bool { return t.next != meta.Position{} }

// CountRevisions returns the total length of the ranges.
func CountRevisions(list []command.RevisionRange) (n uint64) {
	for _, x := range list {
		n += uint64(x.Last - x.First + 1)
	}
	return n
}
