package meta

import (
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// The weight of a commit bounds what it says, not what comes of that: one change of a directory concerns all that is in it, and
// a short name may stand for a long one. These bounds are part of the rules (decision 41).
const (
	// maxOutcomeWeight and maxWalked are where a commit is full: by the weight of its outcome in bytes, and by how many paths
	// it has met below directories.
	maxOutcomeWeight = 32 << 20
	maxWalked        = 1 << 22
	// maxLongNames is how many bytes the names in an outcome may have beyond shortNames a change. It is more than MaxWeight
	// lets a commit say itself.
	maxLongNames = 32 << 20
	shortNames   = 512
	// maxOpenedAtPath is how many records one commit may open at one path: each writes the list of all anew.
	maxOpenedAtPath = 1 << 10
	// maxScanned is how many versions one commit may read in going back over paths' pasts; to find the first counts as seekCost.
	maxScanned = 1 << 28
	seekCost   = 8
)

// errBurst ends a commit that has passed a bound in the middle of a change. It is refused as a whole.
var errBurst = errors.New("too much comes of this commit: long paths, or conflicts or versions of one path, by the thousand")

// burden is what has come of a commit so far.
type burden struct {
	outcomeWeight, walked, scanned, longNames int

	opened  map[id.Path]int // records, by their paths
	crowded bool            // one of them has over maxOpenedAtPath
}

// full reports whether the commit has no room for another change of a directory. Such a directory stays as it is; the change
// under way is done to its end, and files are judged as ever.
func (b *burden) full() bool { return b.outcomeWeight >= maxOutcomeWeight || b.walked >= maxWalked }

// burst returns errBurst once the commit cannot be. Every loop that reports asks.
func (b *burden) burst() error {
	if b.longNames > maxLongNames || b.crowded || b.scanned > maxScanned {
		return errBurst
	}
	return nil
}

// weigh counts a change's outcome n times; n is 1, or minus 1 for one that is replaced.
func (b *burden) weigh(o ChangeOutcome, n int) {
	b.outcomeWeight += n * o.weight()
	b.longNames += n * max(0, len(o.Proposed)+len(o.Path)+len(o.BasePath)-shortNames)
}

// open counts an open record.
func (b *burden) open(p id.Path) {
	if b.opened == nil {
		b.opened = make(map[id.Path]int)
	}
	b.opened[p]++
	b.crowded = b.crowded || b.opened[p] > maxOpenedAtPath
}

// walk is d.below for the commit's folder, as a part of its burden.
func (c *commit) walk(d reads, dir id.Path, r id.Revision, fn func(version) error) error {
	return d.below(c.folder, dir, r, func(v version) error {
		c.walked++
		if err := c.burst(); err != nil {
			return err
		}
		return fn(v)
	})
}

// scan is reads.versions for the commit's folder up to its head, as a part of its burden.
func (c *commit) scan(p id.Path, newest, oldest id.Revision, fn func(version) (bool, error)) error {
	if c.scanned += seekCost; c.scanned > maxScanned {
		return errBurst
	}
	d, err := c.past()
	if err != nil {
		return err
	}
	return d.versions(c.folder, p, newest, oldest, func(v version) (bool, error) {
		c.scanned++
		return fn(v)
	})
}

// abandon takes back what the commit has spilled.
func (c *commit) abandon() error {
	if err := c.t.flush(); err != nil {
		return err
	}
	return errors.Join(dropUnfinished(c.t.db, c.folder), c.t.dropIters())
}
