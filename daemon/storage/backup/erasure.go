package backup

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// maxHolds limits the length of erasure.Holds. Further purges are merged into the last hold, which then ends later.
const maxHolds = 16

// purgeCounts has the values of meta.Folder.Purges that are not zero. It is never modified.
type purgeCounts map[id.Folder]uint64

func countPurges(v *meta.View) (purgeCounts, error) {
	all, err := v.Folders()
	counts := purgeCounts{}
	for _, f := range all {
		if f.Purges > 0 {
			counts[f.ID] = f.Purges
		}
	}
	return counts, err
}

// total returns the number of purges in all folders, which is comparable with summary.Purges.
func (c purgeCounts) total() (n uint64) {
	for _, count := range c {
		n += count
	}
	return n
}

// erasure records which purges have taken effect in a backup. It is used only to report that to the user and to
// schedule collections. Package repository decides on its own what may be deleted.
type erasure struct {
	// Erased counts the purges of which nothing is left in the repository. Holds has the later purges, oldest
	// first.
	Erased purgeCounts
	Holds  []hold
}

// hold stands for purges whose content is still in the repository, because snapshots from before them have not
// expired yet.
type hold struct {
	Purges purgeCounts
	// Snapshot is the value of repository.Collected.Snapshot in the first collection after these purges.
	Snapshot uint64
	// Since is when the erase delay began.
	Since time.Time
}

// known returns the purges that a collection has seen.
func (e erasure) known() purgeCounts {
	if len(e.Holds) == 0 {
		return e.Erased
	}
	return e.Holds[len(e.Holds)-1].Purges
}

// nextDue returns when the first hold ends, if there is one.
func (e erasure) nextDue(delay time.Duration) (time.Time, bool) {
	if len(e.Holds) == 0 {
		return time.Time{}, false
	}
	return e.Holds[0].Since.Add(delay), true
}

// after returns the state after an exhaustive collection that saw the given purges.
func (e erasure) after(res repository.Collected, purges purgeCounts) erasure {
	holds := slices.Clone(e.Holds)
	if purges.total() != e.known().total() {
		holds = append(holds[:min(len(holds), maxHolds-1)], hold{Purges: purges, Snapshot: res.Snapshot})
	}
	next := erasure{Erased: e.Erased}
	for _, h := range holds {
		since, held := res.Holds(h.Snapshot)
		if !held {
			next = erasure{Erased: h.Purges}
			continue
		}
		h.Since = since
		next.Holds = append(next.Holds, h)
	}
	return next
}

// report describes e for the heartbeat.
func (e erasure) report(delay time.Duration) peers.Erasure {
	folders := map[id.Folder]peers.FolderErasure{}
	for f, known := range e.known() {
		state := peers.FolderErasure{Known: known, Erased: e.Erased[f]}
		first := slices.IndexFunc(e.Holds, func(h hold) bool { return h.Purges[f] >= known })
		if state.Erased < known && first >= 0 {
			state.Held = true
			state.Until = e.Holds[first].Since.Add(delay)
		}
		folders[f] = state
	}
	return peers.Erasure{Delay: delay, Folders: folders}
}
