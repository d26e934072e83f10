package meta

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// saying is where something is said of a path: in an earlier outcome, or, without one, in that of the commit under way.
type saying struct {
	path id.Path
	of   *ownOutcome
	i    int32 // into its changes
	age  int32 // the oldest is 0
}

// sayings find what is said below a directory, in memory that does not grow with the depth of paths. They are runs that are
// sorted by path, each over twice as long as the next (the logarithmic method of Bentley and Saxe, 1980).
type sayings struct {
	runs [][]saying
	n    int32
}

// add notes the changes of an outcome from one on.
func (s *sayings) add(of *ownOutcome, changes []ChangeOutcome, from int) {
	if from == len(changes) {
		return
	}
	run := make([]saying, 0, len(changes)-from)
	for i := from; i < len(changes); i++ {
		run = append(run, saying{changes[i].Proposed, of, int32(i), s.n})
		s.n++
	}
	for n := len(s.runs) - 1; n >= 0 && len(s.runs[n]) <= 2*len(run); n-- {
		run, s.runs = append(s.runs[n], run...), slices.Delete(s.runs, n, n+1)
	}
	slices.SortFunc(run, func(a, b saying) int { return cmp.Compare(a.path, b.path) })
	s.runs = append(s.runs, run)
}

// below returns what is said of paths strictly below d, oldest first.
func (s *sayings) below(d id.Path) (out []saying) {
	first := d + "/"
	for _, run := range s.runs {
		i, _ := slices.BinarySearchFunc(run, first, func(x saying, p id.Path) int { return cmp.Compare(x.path, p) })
		for ; i < len(run) && run[i].path.Below(d); i++ {
			out = append(out, run[i])
		}
	}
	slices.SortFunc(out, func(a, b saying) int { return cmp.Compare(a.age, b.age) })
	return out
}

// saidBelow returns what the author's proposals, whose outcomes he may not have heard of, and this one say of paths below
// d, oldest first. It is asked for each move that stays: thousands, where two have renamed the same.
func (c *commit) saidBelow(d id.Path) ([]saying, error) {
	if c.said == nil {
		earlier, err := c.unheard()
		if err != nil {
			return nil, err
		}
		c.said = new(sayings)
		for _, o := range earlier {
			c.said.add(o, o.Changes, 0)
		}
	}
	c.said.add(nil, c.outcomes, c.saidOf)
	c.saidOf = len(c.outcomes)
	return c.said.below(d), nil
}

// around returns the changes of the outcome in which s is said.
func (c *commit) around(s saying) []ChangeOutcome {
	if s.of != nil {
		return s.of.Changes
	}
	return c.outcomes
}
