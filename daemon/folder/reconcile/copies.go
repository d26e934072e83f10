package reconcile

import (
	"slices"

	"github.com/lockstep-sync/lockstep/meta/entry"
)

// If a file is edited and then renamed, and the edit loses a conflict, the rules give the new name to the
// conflict copy. The record under that name still has the ID of the original. Moving it away, to make room
// for the copy, would take along any later edit, and the name would go back to an older version. So the
// file stays where it is, and its record takes the ID of the copy.

// keepUnderName plans a file that would be moved or removed, if it is one side of such a case. It returns
// false otherwise.
func (p *remotePlanner) keepUnderName(have Record, want entry.Version) (outcome, bool) {
	if have.Kind == entry.Dir || have.OffDisk() || p.Receives != nil {
		return done, false
	}
	if heir, ok := p.Remote.Child(have.Location); ok && heir != have.ID {
		if p.mayBecome(have.ID, heir) {
			return p.wait(have.ID, Undecided), true
		}
		if p.hasBecome(have, heir) {
			return p.becomeCopy(have.ID, heir), true
		}
	}
	if p.Wants(want, p.remotePaths) && p.hasBecome(p.Synced.At(want.Location), have.ID) {
		return p.removeSuperseded(have), true
	}
	return done, false
}

// mayBecome reports whether e has queued changes that may end up in another entry.
func (p *remotePlanner) mayBecome(e, other entry.ID) bool {
	if p.Originals == nil || p.Queued(e) == QueuedNothing {
		return false
	}
	return slices.Contains(p.Originals(other), e)
}

// hasBecome reports whether the rules have put the version of r in another entry.
func (p *remotePlanner) hasBecome(r Record, other entry.ID) bool {
	if !r.Exists() || r.OffDisk() || r.ID == other || p.Queued(r.ID) != QueuedNothing {
		return false
	}
	alias, ok := p.Remote.Alias(r.Version)
	return ok && alias.ID == other
}

// becomeCopy gives the record of e the ID of its conflict copy, once no other record has that.
func (p *remotePlanner) becomeCopy(e, heir entry.ID) outcome {
	if p.Synced.Get(heir).Exists() {
		p.visit(heir)
		return p.waitFor(e, heir, waiting)
	}
	return p.rebind(e, heir)
}

// removeSuperseded removes a conflict copy that was installed before it got the name of its original's file.
func (p *remotePlanner) removeSuperseded(have Record) outcome {
	if p.Queued(have.ID) != QueuedNothing {
		return p.wait(have.ID, Undecided)
	}
	return p.add(Op{Kind: Remove, Update: Update{Path: p.syncedPaths.Of(have.Location), Old: have}, Partial: true})
}

// undecidedOriginal returns an entry that v is a conflict copy of, if that has queued changes. The disk may
// then have a later version of the copy's content, even under the name that the copy is about to take.
func (p *remotePlanner) undecidedOriginal(v entry.Version) (entry.ID, bool) {
	if p.Originals == nil || v.Kind == entry.Dir {
		return entry.ID{}, false
	}
	for _, original := range p.Originals(v.ID) {
		if p.Queued(original) != QueuedNothing {
			return original, true
		}
	}
	return entry.ID{}, false
}
