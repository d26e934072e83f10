package alerts

import (
	"maps"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

const (
	// minRewritten is the smallest number of files that counts as a mass rewrite.
	minRewritten = 20
	// maxPause ends a burst that has reached no further file. Saving the same files again does not
	// prolong it.
	maxPause = 2 * time.Minute
	// maxBurst ends a burst that has not become a mass rewrite.
	maxBurst = 30 * time.Minute
)

// burst is a run of changes by one machine. It compares files with their state at Base, so it
// counts each file once without having to remember which it has seen.
type burst struct {
	// Base is the revision before the burst, and Files is the number of files that it had.
	Base  id.Revision `json:"base"`
	Files int         `json:"files"`
	// Start is when the burst began, and Last is when it last reached another file.
	Start time.Time `json:"start"`
	Last  time.Time `json:"last"`
	// Rewritten counts the files of Base that have another content or name.
	Rewritten int `json:"rewritten,omitempty"`
	Deleted   int `json:"deleted,omitempty"`
	Created   int `json:"created,omitempty"`
	// ByGuest is true if the author is a guest, whose own machine cannot be relied on to hold deletions.
	ByGuest bool `json:"by_guest,omitempty"`
	// Reported is true once the burst has caused an alert.
	Reported bool `json:"reported,omitempty"`
}

// count returns the number of files that were rewritten or renamed. A deleted file counts if a new
// one may have taken its place. A member's plain mass deletions are left to package deleteguard.
func (b burst) count() int {
	if b.ByGuest {
		return b.Rewritten + b.Deleted
	}
	return b.Rewritten + min(b.Deleted, b.Created)
}

// code returns the alert for a mass rewrite.
func (b burst) code() reason.Code {
	if b.ByGuest && b.Deleted > b.Created {
		return reason.GuestDeletedFiles
	}
	return reason.FilesRewritten
}

func (b burst) isMassRewrite() bool { return b.count() >= minRewritten && 2*b.count() > b.Files }

// harmless reports whether all files of Base are intact.
func (b burst) harmless() bool { return b.Rewritten+b.Deleted == 0 }

func (b burst) endedBy(now time.Time) bool {
	if now.Sub(b.Last).Abs() > maxPause {
		return true
	}
	return !b.Reported && now.Sub(b.Start) > maxBurst
}

// tally adds n to the counter for a file's fate.
func (b *burst) tally(f fate, n int) {
	switch f {
	case rewritten:
		b.Rewritten += n
	case deleted:
		b.Deleted += n
	case created:
		b.Created += n
	case intact:
	}
}

// fate is what became of a file between two of its versions.
type fate int

const (
	intact fate = iota // also if only its attributes or its directory changed
	created
	rewritten
	deleted
)

func (f fate) isHarm() bool { return f == rewritten || f == deleted }

func fateOf(before, after history.Record) fate {
	switch {
	case !isFile(before) && !isFile(after):
		return intact
	case !isFile(before):
		return created
	case !isFile(after):
		return deleted
	case before.Content != after.Content, before.Name != after.Name:
		return rewritten
	}
	return intact
}

func isFile(x history.Record) bool { return x.IsLive() && x.Kind == entry.File }

// cursor is how far a folder's history has been searched for mass rewrites.
type cursor struct {
	// Revision, Hash and Time identify the last revision that was read. Files is its number of files.
	Revision id.Revision `json:"revision"`
	Hash     id.Digest   `json:"hash"`
	Time     time.Time   `json:"time"`
	Files    int         `json:"files"`
	// Bursts holds the current burst of each author.
	Bursts map[id.Node]burst `json:"bursts,omitempty"`
}

// cursorAtHead returns a cursor that skips all that has happened to a folder so far.
func cursorAtHead(v *meta.View, f id.Folder) (cursor, error) {
	head, err := v.Head(f)
	if err != nil {
		return cursor{}, err
	}
	totals, err := v.Totals(f)
	if err != nil {
		return cursor{}, err
	}
	return cursor{Revision: head.Revision, Hash: head.Hash, Time: head.Time, Files: int(totals.Files)}, nil
}

// advance reads the revision after the cursor, and returns its author's burst. It takes time in
// proportion to the number of changes in that revision. The caller must check t.Err.
func (c *cursor) advance(t *history.Tree, commit meta.Commit) burst {
	now := commit.SavedAt() // A week of offline edits may be committed at once.
	fresh := burst{Base: c.Revision, Files: c.Files, Start: now, Last: now}
	b, ok := c.Bursts[commit.Node]
	if !ok || b.endedBy(now) {
		b = fresh
	}
	isEdit := !commit.Origin.Restores() && commit.Origin != meta.OriginForget
	for p := range t.Between(commit.Revision, commit.Revision) {
		current := t.Get(p)
		previous := t.At(p.ID, c.Revision)
		step := fateOf(previous, current)
		switch step {
		case intact:
			continue
		case created:
			c.Files++
			fresh.Created++
		case deleted:
			c.Files--
		case rewritten:
		}
		if !isEdit {
			continue
		}
		// Files that were added earlier belong to the burst only if they replace older ones.
		if b.harmless() && step.isHarm() && fateOf(t.At(p.ID, b.Base), current) != deleted {
			b = fresh
		}
		original := t.At(p.ID, b.Base)
		was := fateOf(original, previous)
		is := fateOf(original, current)
		b.tally(was, -1)
		b.tally(is, +1)
		reachedAnother := is.isHarm() && !was.isHarm()
		if reachedAnother || b.harmless() {
			b.Last = now
		}
	}
	c.Revision = commit.Revision
	c.Hash = commit.Hash
	c.Time = commit.Time
	return b
}

// clone returns a copy of c whose Bursts can be modified.
func (c cursor) clone() cursor {
	bursts := make(map[id.Node]burst)
	maps.Copy(bursts, c.Bursts)
	c.Bursts = bursts
	return c
}

// restoredBy counts the files to which a revision gave back the content and name that they had at base.
func restoredBy(t *history.Tree, revision, base id.Revision) (n int) {
	for p := range t.Between(revision, revision) {
		current := t.Get(p)
		if isFile(current) && fateOf(t.At(p.ID, base), current) == intact {
			n++
		}
	}
	return n
}
