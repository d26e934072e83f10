package gc

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// sightingsPrefix, followed by a folder's ID, names the local note that holds the folder's sightings.
	sightingsPrefix = "sightings/"
	// sightingInterval is how often the heads of the folders are noted.
	sightingInterval = 5 * time.Minute
	// A sighting is dropped if that makes no revision look younger by more than 1/sightingPrecision of its age. Ten
	// years of history then need only a few hundred sightings.
	sightingPrecision = 32
)

// sighting says that this machine had a folder's history up to Revision at the steady time At.
type sighting struct {
	Revision id.Revision `json:"revision"`
	// Hash is the commit's hash. After a recovery, a different commit can have the same revision number, and must
	// not inherit this age.
	Hash id.Digest     `json:"hash"`
	At   time.Duration `json:"at"`
}

// sightings tells how long this machine has had each revision of one folder. Unlike Clock.Ages, it needs no record
// per revision: a revision counts as seen at the first sighting of itself or of a later revision. The sightings are
// ordered by revision.
type sightings []sighting

// age returns how long this machine has had revision r at the steady time now. It may underestimate, which only
// keeps history longer.
func (all sightings) age(r id.Revision, now time.Duration) time.Duration {
	i, _ := slices.BinarySearchFunc(all, r, func(s sighting, r id.Revision) int { return cmp.Compare(s.Revision, r) })
	if i == len(all) {
		return 0
	}
	return max(0, now-all[i].At)
}

// with returns all with newest appended. It drops the older sightings whose neighbors are now close enough together
// to stand in for them; see areClose.
func (all sightings) with(newest sighting) (kept sightings) {
	all = append(slices.Clip(all), newest)
	for i, s := range all {
		isInner := i > 0 && i < len(all)-1
		if isInner && areClose(kept[len(kept)-1].At, all[i+1].At, newest.At) {
			continue
		}
		kept = append(kept, s)
	}
	return kept
}

// areClose reports whether, at the steady time now, no sighting is needed between two others.
func areClose(earlier, later, now time.Duration) bool {
	return later-earlier <= (now-later)/sightingPrecision
}

// within returns the sightings of revisions that the folder's history still contains.
func (all sightings) within(folder *meta.FolderView) (sightings, error) {
	for i, s := range slices.Backward(all) {
		commit, found, err := folder.Commit(s.Revision)
		if err != nil {
			return nil, err
		}
		if found && commit.Hash == s.Hash { // The hash covers all earlier revisions.
			return all[:i+1], nil
		}
	}
	return nil, nil
}

// revisionAges notes the head of f, and returns a function that says how long this machine has had a revision.
func (c *Clock) revisionAges(f id.Folder) (func(id.Revision) time.Duration, error) {
	c.noting.Lock()
	defer c.noting.Unlock()
	v := c.machine.View() // Open the view under the lock. A stale view would make within discard recent sightings.
	defer v.Close()
	folder := v.In(f)
	head, err := folder.Head()
	if err != nil {
		return nil, err
	}
	var old sightings
	if _, err := c.local.ReadNote(sightingsPrefix+f.String(), &old); err != nil {
		old = nil // The ages start again, which only keeps history longer.
	}
	all, err := old.within(folder)
	if err != nil {
		return nil, err
	}
	now := c.counted(c.now())
	headIsNoted := len(all) > 0 && all[len(all)-1].Revision == head.Revision
	if head.Revision > 0 && !headIsNoted {
		all = all.with(sighting{Revision: head.Revision, Hash: head.Hash, At: now})
		c.note(sightingsPrefix+f.String(), all)
	}
	return func(r id.Revision) time.Duration { return all.age(r, now) }, nil
}

// noteHeads starts the ages of the revisions that have arrived since it was last called.
func (c *Clock) noteHeads() error {
	folders, err := presentFolders(c.machine)
	if err != nil {
		return err
	}
	for _, f := range folders {
		if _, err := c.revisionAges(f.ID); err != nil {
			return err
		}
	}
	return nil
}

// inheritAges runs once, after an upgrade from a release that recorded no sightings. It gives the existing
// revisions the ages that their timestamps imply. Otherwise they would all count as new, and pruning would stop for
// as long as the policy's rules last. It assumes that the steady time is zero at c.state.Time.
func (c *Clock) inheritAges() error {
	v := c.machine.View()
	defer v.Close()
	folders, err := v.Folders()
	if err != nil {
		return err
	}
	for _, f := range folders {
		if f.Destroyed() {
			continue
		}
		all, err := impliedSightings(v.In(f.ID), c.state.Time)
		if err != nil {
			return err
		}
		if err := c.writeNote(sightingsPrefix+f.ID.String(), all, false); err != nil {
			return err
		}
	}
	return nil
}

// impliedSightings derives sightings from the commit times, for a steady time that is zero at start.
func impliedSightings(folder *meta.FolderView, start time.Time) (all sightings, err error) {
	head, err := folder.Head()
	if err != nil || head.Revision == 0 {
		return nil, err
	}
	err = folder.Commits(head.Revision, 1, func(commit meta.Commit) error {
		at := min(0, commit.Time.Sub(start))
		if len(all) == 0 || !areClose(at, all[len(all)-1].At, 0) {
			all = append(all, sighting{Revision: commit.Revision, Hash: commit.Hash, At: at})
		}
		return nil
	})
	slices.Reverse(all)
	return all, err
}
