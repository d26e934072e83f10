package guestgate

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// suspects has the changes that may be why the owner has refused a save. The owner does not say which
// it was, so they are tried again in ever smaller groups and after ever longer pauses.
type suspects map[suspectID]suspect

// suspectID is the entry of a change, or its path if it creates one.
type suspectID struct {
	entry entry.ID
	path  id.Path
}

func suspectKey(existing entry.ID, p id.Path) suspectID {
	if existing != entry.Root {
		return suspectID{entry: existing}
	}
	return suspectID{path: p}
}

type suspect struct {
	// content is what was refused. Other content is tried at once.
	content entry.Content
	pause   time.Duration
	retryAt time.Time
	// group is the number of suspect uploads that one save may have.
	group int
}

const (
	minRefusalPause, maxRefusalPause = time.Second, time.Hour
	// refusalFactor is how much the pause grows and the group shrinks with each refusal.
	refusalFactor = 4
)

// isUpload reports whether a change only brings new content, so that it can be left out of its save.
func isUpload(old, next entry.Entry) bool {
	moves := old.Exists() && old.Location != next.Location
	return next.Kind == entry.File && old.Content != next.Content && !moves
}

// add notes a refused save. If it has uploads, only they are suspected.
func (s suspects) add(refusals []outbox.Refusal) {
	now := time.Now()
	for key, old := range s {
		if now.Sub(old.retryAt) > maxRefusalPause {
			delete(s, key)
		}
	}
	uploads := slices.DeleteFunc(slices.Clone(refusals), func(r outbox.Refusal) bool { return !isUpload(r.Old, r.New) })
	if len(uploads) > 0 {
		refusals = uploads
	}
	group := max(len(uploads)/refusalFactor, 1)
	for _, r := range refusals {
		key := suspectKey(entry.Root, r.Path)
		if r.Old.Exists() {
			key = suspectKey(r.ID, r.Path)
		}
		pause := min(max(refusalFactor*s[key].pause, minRefusalPause), maxRefusalPause)
		s[key] = suspect{content: r.New.Content, pause: pause, retryAt: now.Add(pause), group: group}
	}
}
