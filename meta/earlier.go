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

// ownOutcome is an earlier outcome of the author's lane, by proposed path.
type ownOutcome struct {
	outcome
	byPath map[id.Path]int // into Changes; the last one wins
	called called
	freed  freed
	names  bool // freed is not empty, or saysMade may be true
	weight int  // of what was read of it
}

// ownOutcome returns what became of the author's earlier proposal s, nil if it is not stored, or withheld.
func (c *commit) ownOutcome(s id.Sequence) (*ownOutcome, error) {
	if o, ok := c.earlier[s]; ok {
		return o, nil
	}
	o, err := c.outcomeUpTo(s, maxNamedWeight-c.namedWeight)
	if o != nil {
		c.namedWeight += o.weight
	} else if err == nil && c.withheld(s) {
		_, err = c.unheard() // it may be one of those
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
	out := &ownOutcome{outcome: o, weight: weight, byPath: make(map[id.Path]int, len(o.Changes))}
	for i, ch := range o.Changes {
		out.byPath[ch.Proposed] = i
		out.called.add(ch, o.Changes[max(i-1, 0)])
		if ch.stays() {
			out.freed.add(ch.Proposed)
		}
		out.names = out.names || ch.stays() || ch.Kind == Accepted
	}
	for _, x := range o.dirs.has {
		out.called.addDir(x, o.dirs)
	}
	c.earlier[s] = out
	return out, nil
}

// find returns the change outcome of p or of its nearest ancestor.
func (o *ownOutcome) find(p id.Path) (ChangeOutcome, bool) {
	if len(o.byPath) == 0 {
		return ChangeOutcome{}, false
	}
	for q := p; q != ""; q = q.Dir() {
		if i, ok := o.byPath[q]; ok {
			return o.Changes[i], true
		}
	}
	return ChangeOutcome{}, false
}

// stayed reports whether ch is of a move that did not go as its author said.
func (o *ownOutcome) stayed(ch ChangeOutcome) bool {
	i := o.byPath[ch.Proposed]
	return i > 0 && o.Changes[i-1].stays()
}

// looksBackTo reports whether a search goes on to the author's proposal s.
func (c *commit) looksBackTo(s id.Sequence) bool { return s > c.acked && s+maxLookback > c.seq }

// lookBack finds the outcomes of unheard by read. The list is not nil.
func (c *commit) lookBack(read func(s id.Sequence, room int) (*ownOutcome, error)) ([]*ownOutcome, error) {
	later := []*ownOutcome{}
	for s, room := c.seq-1, maxLookbackWeight; c.looksBackTo(s); s-- {
		o, err := read(s, room)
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
		later = append(later, o)
	}
	slices.Reverse(later)
	return later, nil
}
