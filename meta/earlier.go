package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// An author decides how many outcomes he leaves unacknowledged, so what one commit holds of them is bounded (decision 41).
// The bounds are part of the rules; weights are in bytes, see ChangeOutcome.weight.
const (
	// maxLookback and maxLookbackWeight bound the search through the author's newest outcomes.
	maxLookback       = 1 << 12
	maxLookbackWeight = 20 << 20
	// maxNamedWeight bounds the outcomes beside those, which are read by their number.
	maxNamedWeight = 20 << 20
)

// ownOutcome returns what became of the author's earlier proposal s, nil if it is not stored, or withheld.
func (c *commit) ownOutcome(s id.Sequence) (*ownOutcome, error) {
	if o, ok := c.earlier[s]; ok {
		return o, nil
	}
	o, err := c.outcomeUpTo(s, maxNamedWeight-c.namedWeight)
	if o != nil {
		c.namedWeight += o.weight
	} else if err == nil && c.withheld(s) {
		err = c.readUnheard() // it may be one of those
	}
	return c.earlier[s], err
}

// withheld reports whether the outcome of s is stored, and was too heavy to be read. Nothing may be assumed of it then,
// least of all that the author has heard of it.
func (c *commit) withheld(s id.Sequence) bool { return c.heavy[s] != 0 }

// outcomeUpTo is ownOutcome for an outcome of at most that weight.
func (c *commit) outcomeUpTo(s id.Sequence, room int) (*ownOutcome, error) {
	if o, ok := c.earlier[s]; o != nil && o.weight > room || c.heavy[s] > room {
		return nil, nil
	} else if ok {
		return o, nil
	}
	o, weight, ok, err := reads{c.t}.outcomeUpTo(c.node, c.folder, s, room)
	switch {
	case err != nil:
		return nil, err
	case !ok:
		c.earlier[s] = nil
		return nil, nil
	case weight > room:
		if c.heavy == nil {
			c.heavy = make(map[id.Sequence]int)
		}
		c.heavy[s] = weight
		return nil, nil
	}
	delete(c.heavy, s)
	o.Reason = "" // it has no weight
	out := &ownOutcome{outcome: o, weight: weight}
	for i := range o.Changes {
		out.index(i)
	}
	c.earlier[s] = out
	return out, nil
}

// looksBackTo reports whether a search goes on to the author's proposal s.
func (c *commit) looksBackTo(s id.Sequence) bool { return s > c.acked && s+maxLookback > c.seq }

// lookBack returns what became of those of the author's proposals that he may not have heard of, oldest first.
func (c *commit) lookBack() (all []*ownOutcome, _ error) {
	for s, room := c.seq-1, maxLookbackWeight; c.looksBackTo(s); s-- {
		o, err := c.outcomeUpTo(s, room)
		if err != nil {
			return nil, err
		}
		if o == nil {
			break
		}
		if room -= o.weight; o.Revision == 0 && o.head.IsNone() {
			continue // no commit: a tag, or what was refused
		}
		if !c.seen.IsNone() && max(o.Revision, o.head.Revision) <= c.seen.Revision {
			break // the author's disk is what became of it
		}
		all = append(all, o)
	}
	slices.Reverse(all)
	return all, nil
}
