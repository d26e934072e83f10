package meta

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// ChainCheck is the result of verifying one revision.
type ChainCheck struct {
	Revision id.Revision
	// Fault describes the problem, or is empty if the revision is intact.
	Fault string
	// HeaderOnly is true if only the header could be verified because some of the revision's
	// versions have been pruned.
	Partly bool
}

// CheckChain recomputes the folder's hash chain from revision from to the head and calls fn
// with the result for each revision.
func (v *View) CheckChain(f id.Folder, from id.Revision, fn func(ChainCheck) error) error {
	head, err := v.head(f)
	if err != nil {
		return err
	}
	var previous id.Digest
	if from = max(from, 1); from > 1 {
		c, ok, err := v.d.commit(f, from-1)
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("%w: header of revision %s is missing", ErrDamaged, from-1)
		}
		previous = c.Hash
	}
	for r := from; r <= head; r++ {
		c, ok, err := v.d.commit(f, r)
		if err != nil {
			return err
		}
		out := ChainCheck{Revision: r}
		switch {
		case !ok:
			out.Fault = "its header is missing"
		case chainHash(previous, c) != c.Hash:
			out.Fault = "its header does not match its hash"
		default:
			if out.Fault, out.Partly, err = v.checkEffects(c); err != nil {
				return err
			}
		}
		previous = c.Hash
		if err := fn(out); err != nil {
			return err
		}
	}
	return nil
}

// checkEffects verifies the versions created by c against c.Effects.
func (v *View) checkEffects(c Commit) (fault string, headerOnly bool, err error) {
	e := newEffectsHasher()
	err = v.d.changes(c.Folder, c.Revision, func(x version) error {
		e.add(&x)
		return nil
	})
	sum, count := e.sum()
	switch {
	case err != nil:
		return "", false, err
	case count < c.Changes:
		if retained, _, _, err := v.Kept(c.Folder, c.Revision); err != nil || !retained {
			return "", true, err
		}
		return "some of its file versions are missing", false, nil
	case count > c.Changes || sum != c.Effects:
		return "its file versions do not match its hash", false, nil
	}
	return "", false, nil
}
