package meta

import (
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Limits on the work that one commit may cause. MaxWeight bounds only the input: a single
// change to a directory affects its whole subtree, and a short path can be redirected to a long
// one. Changing these limits requires a new RulesVersion.
const (
	// maxOutcomeWeight (in bytes) and maxWalked (paths visited below directories) are soft
	// limits; see budget.full.
	maxOutcomeWeight = 32 << 20
	maxWalked        = 1 << 22
	// maxLongNames limits the bytes of path names in an outcome, not counting the first
	// shortNames bytes of each change. The names in a proposal within MaxWeight cannot reach it
	// by themselves.
	maxLongNames = 32 << 20
	shortNames   = 512
	// maxOpenedAtPath limits the conflicts that one commit may open at a single path. Each one
	// rewrites the path's whole index row.
	maxOpenedAtPath = 1 << 10
	// maxScanned limits the old versions that one commit may read. A seek counts as seekCost
	// reads.
	maxScanned = 1 << 28
	seekCost   = 8
)

// errOverBudget aborts a commit that exceeds a hard limit. The whole commit is refused.
var errOverBudget = errors.New("commit exceeds the resource limits: it involves too many long paths, or too many conflicts or versions of one path")

// budget tracks the resources that a commit has used.
type budget struct {
	outcomeWeight, walked, scanned, longNames int

	opened           map[id.Path]int // conflicts opened per path
	tooManyConflicts bool            // some path has exceeded maxOpenedAtPath
}

// full reports whether a soft limit has been reached. The current change still completes and
// later changes to files apply normally, but later changes leave directories in place.
func (b *budget) full() bool { return b.outcomeWeight >= maxOutcomeWeight || b.walked >= maxWalked }

// checkBudget returns errOverBudget if a hard limit has been exceeded. Every loop that adds
// outcomes must call it.
func (b *budget) checkBudget() error {
	if b.longNames > maxLongNames || b.tooManyConflicts || b.scanned > maxScanned {
		return errOverBudget
	}
	return nil
}

// countOutcome charges o to the budget if n is 1, and refunds it if n is -1.
func (b *budget) countOutcome(o ChangeOutcome, n int) {
	b.outcomeWeight += n * o.weight()
	b.longNames += n * max(0, len(o.Proposed)+len(o.Path)+len(o.BasePath)-shortNames)
}

// countConflict records that a conflict was opened at p.
func (b *budget) countConflict(p id.Path) {
	if b.opened == nil {
		b.opened = make(map[id.Path]int)
	}
	b.opened[p]++
	b.tooManyConflicts = b.tooManyConflicts || b.opened[p] > maxOpenedAtPath
}

// walk is like reader.below but charges each path to the commit's budget.
func (c *commit) walk(d reader, dir id.Path, r id.Revision, fn func(version) error) error {
	return d.below(c.folder, dir, r, func(v version) error {
		c.walked++
		if err := c.checkBudget(); err != nil {
			return err
		}
		return fn(v)
	})
}

// scan is like reader.versions but charges each version to the commit's budget.
func (c *commit) scan(p id.Path, newest, oldest id.Revision, fn func(version) (bool, error)) error {
	if c.scanned += seekCost; c.scanned > maxScanned {
		return errOverBudget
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

// abandon deletes the rows that the commit has spilled to the store.
func (c *commit) abandon() error {
	if err := c.t.flush(); err != nil {
		return err
	}
	return errors.Join(dropUnfinished(c.t.db, c.folder), c.t.dropIters())
}
