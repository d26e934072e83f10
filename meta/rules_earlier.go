package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// An author decides how many outcomes he leaves unacknowledged, so what one commit holds of them is bounded.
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
	o, weight, ok, err := reader{c.t}.outcomeUpTo(c.node, c.folder, s, room)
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

// unheard is what the outcomes say of which the author may not have heard. They are read from the newest back, and only as far as they are
// asked for: else each commit of a long queue would read all those before it.
type unheard struct {
	last   map[id.Path]*ownOutcome // by names: the newest that speaks of one
	places places
	placed int // how many changes of the commit under way are in places

	read   id.Sequence // how many proposals
	weight int         // of their outcomes
	oldest *ownOutcome // of those that are commits
	done   bool
}

// readUnheard makes c.unheard complete.
func (c *commit) readUnheard() error { return c.readUnheardFrom(0, 0) }

// readUnheardFrom makes it complete for the proposals from s on after which the head was r or later. It may have older ones too.
func (c *commit) readUnheardFrom(s id.Sequence, r id.Revision) error {
	u := &c.unheard
	for ; u.placed < len(c.said.Changes); u.placed++ {
		u.places.add(c.said.Changes[u.placed])
	}
	for !u.done && c.seq-u.read > s && (u.oldest == nil || u.oldest.head.Revision >= r) {
		o, err := c.lookBack()
		if err != nil {
			return err
		}
		if o != nil {
			u.addOlder(o)
		}
	}
	return nil
}

// lookBack reads the next outcome for c.unheard. It is nil if that is of no commit, or the search is done.
func (c *commit) lookBack() (o *ownOutcome, err error) {
	u := &c.unheard
	u.read++
	if s := c.seq - u.read; c.looksBackTo(s) {
		o, err = c.outcomeUpTo(s, maxLookbackWeight-u.weight)
	}
	if u.done = o == nil; u.done {
		return nil, err
	}
	if u.weight += o.weight; o.Revision == 0 && o.head.IsNone() {
		return nil, nil // a tag, or what was refused
	}
	if u.done = !c.seen.IsNone() && max(o.Revision, o.head.Revision) <= c.seen.Revision; u.done {
		return nil, nil // the author's disk is what became of it
	}
	return o, nil
}

// addOlder adds what o says, and no newer outcome does.
func (u *unheard) addOlder(o *ownOutcome) {
	if u.oldest = o; u.last == nil {
		u.last = make(map[id.Path]*ownOutcome)
	}
	speaks := func(name id.Path) {
		if u.last[name] == nil {
			u.last[name] = o
		}
	}
	for _, x := range slices.Backward(o.Changes) {
		if x.role != carried {
			speaks(x.Proposed)
			u.places.addOlder(x)
		}
	}
	for name := range o.dirs {
		speaks(name)
	}
}
