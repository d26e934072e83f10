package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// An author decides how many outcomes he leaves unacknowledged, so what one commit holds of them is bounded (decision 41). The
// bounds are part of the rules. What is beyond them counts as not stored: a change that is built on that has no base.
const (
	// maxLookback and maxLookbackWeight bound the search through the author's newest outcomes, by number and in bytes.
	maxLookback       = 1 << 12
	maxLookbackWeight = 16 << 20
	// maxEarlier is the weight of all outcomes that were read, from which on only those up to lightOutcome are.
	maxEarlier   = 40 << 20
	lightOutcome = 1 << 10
)

// ownOutcome is an earlier outcome of the author's lane, by proposed path.
type ownOutcome struct {
	outcome
	byPath map[id.Path]int // into Changes; the last one wins
	called called
	freed  freed
	names  bool // freed is not empty, or saysMade may be true

	refusals refusals
	weight   int // of what was read of it
}

// ownOutcome returns what became of the author's earlier proposal s, nil if it is
// not stored, or beyond maxEarlier.
func (c *commit) ownOutcome(s id.Sequence) (*ownOutcome, error) {
	if o, ok := c.earlier[s]; ok {
		return o, nil
	}
	o, ok, err := reads{c.t}.outcome(c.node, c.folder, s)
	if err != nil {
		return nil, err
	}
	weight := o.dirs.weight()
	for _, ch := range o.Changes {
		weight += ch.weight()
	}
	if !ok || c.earlierWeight >= maxEarlier && weight > lightOutcome {
		c.earlier[s] = nil
		return nil, nil
	}
	out := &ownOutcome{outcome: o, weight: weight, byPath: make(map[id.Path]int, len(o.Changes))}
	for i, ch := range o.Changes {
		out.byPath[ch.Proposed] = i
		out.called.add(ch, o.Changes[max(i-1, 0)])
		out.refusals.add(ch)
		if ch.stays() {
			out.freed.add(ch.Proposed)
		}
		out.names = out.names || ch.stays() || ch.Kind == Accepted
	}
	for _, x := range o.dirs.has {
		out.called.addDir(x, o.dirs)
	}
	c.earlier[s], c.earlierWeight = out, c.earlierWeight+weight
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

// looksBackTo reports whether a search goes on to the author's proposal s, after outcomes of that weight.
func (c *commit) looksBackTo(s id.Sequence, weight int) bool {
	return s > c.acked && s+maxLookback > c.seq && weight < maxLookbackWeight
}

// lookBack finds the outcomes of unheard by read. The list is not nil.
func (c *commit) lookBack(read func(id.Sequence) (*ownOutcome, error)) ([]*ownOutcome, error) {
	later := []*ownOutcome{}
	for s, weight := c.seq-1, 0; c.looksBackTo(s, weight); s-- {
		o, err := read(s)
		if err != nil {
			return nil, err
		}
		if o != nil && o.Revision == 0 && o.head.IsNone() {
			continue // no commit: a tag, or what was refused
		}
		if o == nil || !c.seen.IsNone() && max(o.Revision, o.head.Revision) <= c.seen.Revision {
			break // the author's disk is what became of it
		}
		later, weight = append(later, o), weight+o.weight
	}
	slices.Reverse(later)
	return later, nil
}
