package alerts

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

const (
	// minRewritten is the smallest number of files that counts as a mass rewrite.
	minRewritten = 20
	// maxPause ends a burst that has gone this long without affecting another file. Saving the same files again does
	// not prolong a burst.
	maxPause = 2 * time.Minute
	// maxBurst ends a burst that has not become a mass rewrite.
	maxBurst = 30 * time.Minute
)

// burst is a run of changes that one machine makes to a folder without a long pause. It becomes a mass rewrite if it
// harms, that is rewrites or deletes, most of the folder's files.
//
// Harm is measured against a base revision, at first the one just before the burst. That revision lacks the files which
// arrive during the burst, so harm to those would go unnoticed. A burst is therefore also measured against two later
// bases, in AfterOthers and AfterOwn. Each of them moves forward when the files that it lacks outnumber the harmed
// files that it has.
type burst struct {
	// span starts at the revision before the burst.
	span
	// AfterOthers has a base that follows changes by other machines. Missed counts the files that other machines have
	// created or rewritten since that base.
	AfterOthers span `json:"after_others,omitzero"`
	Missed      int  `json:"missed,omitempty"`
	// AfterOwn has a base that follows the addition of files by the burst's own author.
	AfterOwn span `json:"after_own,omitzero"`
	// Start is when the burst began, and Last is when it last affected a file that it had not affected before.
	Start time.Time `json:"start"`
	Last  time.Time `json:"last"`
	// ByGuest is true if the author is a guest. A member asks its user before it commits a mass deletion, but a guest's
	// machine cannot be trusted to do that.
	ByGuest bool `json:"by_guest,omitempty"`
	// ByMount is true once the burst has deleted a file through a mount. A mount commits deletions at once, without
	// asking the user to confirm a mass deletion.
	ByMount bool `json:"by_mount,omitempty"`
	// Reported is true once the burst has caused an alert.
	Reported bool `json:"reported,omitempty"`
}

// fill initializes AfterOthers and AfterOwn from the main span if they are unset. They are unset in a new burst, and in
// one that an older version of Lockstep saved.
func (b *burst) fill() {
	if b.AfterOthers.Base < b.Base {
		b.AfterOthers = b.span
	}
	if b.AfterOwn.Base < b.Base {
		b.AfterOwn = b.span
	}
}

// worst returns the span to report, whose base is the revision that the alert tells the user to roll back to. It
// prefers spans that show a mass rewrite. Among those, it picks the one whose base brings back the most files, and then
// the newest.
//
// A base older than that of AfterOthers is the last resort, because a rollback to it would lose more of the other
// machines' work than it brings back.
func (b burst) worst() span {
	rank := func(s span) int {
		switch {
		case !s.isMassRewrite(b.isUnguarded()):
			return 0
		case s.Base < b.AfterOthers.Base:
			return 1
		}
		return s.count(b.isUnguarded())
	}
	return slices.MaxFunc([]span{b.span, b.AfterOthers, b.AfterOwn}, func(x, y span) int {
		return cmp.Or(cmp.Compare(rank(x), rank(y)), cmp.Compare(x.harmed(), y.harmed()), cmp.Compare(x.Base, y.Base))
	})
}

// code returns the reason code for a burst that is a mass rewrite. The burst is reported as a deletion if a guest or a
// mount has deleted more files than it has created.
func (b burst) code() reason.Code {
	s := b.worst()
	switch {
	case !b.isUnguarded(), s.Deleted <= s.Created:
		return reason.FilesRewritten.Code()
	case b.ByGuest:
		return reason.GuestDeletedFiles.Code()
	}
	return reason.MountDeletedFiles.Code()
}

// isUnguarded reports whether the burst's deletions may have bypassed package deleteguard, which holds a mass deletion
// until the user confirms it.
func (b burst) isUnguarded() bool { return b.ByGuest || b.ByMount }

// needsAlert reports whether the burst is a mass rewrite that this machine's user must be told of. isAuthor is true if
// this machine made the burst. Its own changes need an alert only if they are a mass deletion through a mount, because
// the same deletion in a synced directory would have asked this user for confirmation.
func (b burst) needsAlert(isAuthor bool) bool {
	if !b.worst().isMassRewrite(b.isUnguarded()) {
		return false
	}
	return !isAuthor || b.code() == reason.MountDeletedFiles.Code()
}

// harmless reports whether the burst has only added files.
func (b burst) harmless() bool { return b.harmed()+b.AfterOthers.harmed()+b.AfterOwn.harmed() == 0 }

func (b burst) endedBy(now time.Time) bool {
	if now.Sub(b.Last).Abs() > maxPause {
		return true
	}
	return !b.Reported && now.Sub(b.Start) > maxBurst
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

// version is the part of a history.Record that fateOf needs. It is kept small because three versions are in memory for
// each file that a revision changes.
type version struct {
	revision id.Revision
	isFile   bool
	name     string
	content  entry.Content
}

func versionOf(x history.Record) version {
	return version{revision: x.Revision, isFile: x.IsLive() && x.Kind == entry.File, name: x.Name, content: x.Content}
}

func fateOf(before, after version) fate {
	switch {
	case !before.isFile && !after.isFile:
		return intact
	case !before.isFile:
		return created
	case !after.isFile:
		return deleted
	case before.content != after.content, before.name != after.name:
		return rewritten
	}
	return intact
}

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
func cursorAtHead(folder *meta.FolderView) (cursor, error) {
	head, err := folder.Head()
	if err != nil {
		return cursor{}, err
	}
	totals, err := folder.Totals()
	if err != nil {
		return cursor{}, err
	}
	return cursor{Revision: head.Revision, Hash: head.Hash, Time: head.Time, Files: int(totals.Files)}, nil
}

// advance moves the cursor over commit, which must be the next revision. It returns the burst of the commit's author
// with the commit's changes added, and the caller must store that in c.Bursts. It updates the bursts of other authors
// in place.
//
// It reads only the history of the files that the commit changes. The caller must check t.Err.
func (c *cursor) advance(t *history.Tree, commit meta.Commit, authorOf func(id.Revision) id.Node, moves *moveJudge) burst {
	// Use the time of the save, not of the commit. A week of offline edits may be committed at once, and must not look
	// like one burst.
	now := commit.SavedAt()
	b, ok := c.Bursts[commit.Node]
	if !ok || b.endedBy(now) {
		b = burst{span: span{Base: c.Revision, Files: c.Files}, Start: now, Last: now}
	}
	b.fill()
	before := span{Base: c.Revision, Files: c.Files, Own: b.Created}
	lacksOwnFiles := b.AfterOwn.Created > b.AfterOwn.harmed()
	isEdit := !commit.Origin.Restores() && commit.Origin != command.OriginForget
	isAuthor := func(r id.Revision) bool { return authorOf(r) == commit.Node }

	var changes []change
	if isEdit {
		changes = make([]change, 0, min(commit.Changes, command.MaxChanges))
	}
	harms := false
	for p := range t.Between(commit.Revision, commit.Revision) {
		// History is stored newest first, and is much faster to read in that order.
		x := change{id: p.ID, current: versionOf(t.Get(p))}
		x.previous = versionOf(t.At(p.ID, c.Revision))
		step := fateOf(x.previous, x.current)
		switch step {
		case intact:
			continue
		case created:
			c.Files++
		case deleted:
			c.Files--
			if moves.hasMoved(p.ID, commit.Revision) {
				continue
			}
			b.ByMount = b.ByMount || commit.Message == api.ThroughMount
		case rewritten:
		}
		if isEdit {
			x.trace(t, b.Base, isAuthor, moves)
			changes = append(changes, x)
			harms = harms || step.isHarm()
		}
	}
	if harms && b.harmless() {
		b.Start = now
	}
	if harms && lacksOwnFiles {
		b.AfterOwn = before
	}
	for _, x := range changes {
		for _, s := range []*span{&b.span, &b.AfterOthers, &b.AfterOwn} {
			if s.add(t, x) || b.harmless() {
				b.Last = now
			}
		}
	}
	c.Revision = commit.Revision
	c.Hash = commit.Hash
	c.Time = commit.Time
	c.tellOthers(commit.Node, changes)
	return b
}

// trace walks back through the file's versions after base, the revision before the burst, to find out what the burst's
// author has already done to the file. It records the answer in c.counted and c.own.
func (c *change) trace(t *history.Tree, base id.Revision, isAuthor func(id.Revision) bool, moves *moveJudge) {
	if c.previous.revision <= base {
		return
	}
	needsCreator := c.previous.isFile != c.current.isFile && !versionOf(t.At(c.id, base)).isFile
	for x := c.previous; x.revision > base; x = versionOf(t.At(c.id, x.revision-1)) {
		if !x.isFile && moves.hasMoved(c.id, x.revision) {
			continue // No span has counted it.
		}
		byAuthor := isAuthor(x.revision)
		if byAuthor && c.counted.revision == 0 {
			c.counted = x
		}
		if needsCreator {
			// The loop goes back in time, so this ends up as the author of the oldest version, who created the file.
			// A file that was moved here is no temporary file, and its departure has raised no alert.
			c.own = byAuthor && !moves.hasArrived(x.revision)
		} else if byAuthor {
			return
		}
	}
}

// tellOthers updates the bursts of all machines except author with the changes that author made in the cursor's
// revision. It counts the files that each burst's AfterOthers base now lacks, and moves that base forward when they
// outnumber the harmed files.
func (c *cursor) tellOthers(author id.Node, changes []change) {
	for node, b := range c.Bursts {
		if node == author {
			continue
		}
		b.fill()
		for _, x := range changes {
			if x.current.isFile && x.previous.revision <= b.AfterOthers.Base {
				b.Missed++
			}
		}
		if b.Missed > b.AfterOthers.harmed() {
			b.AfterOthers = span{Base: c.Revision, Files: c.Files, Own: b.Created}
			b.Missed = 0
		}
		c.Bursts[node] = b
	}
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
		current := versionOf(t.Get(p))
		if current.isFile && fateOf(versionOf(t.At(p.ID, base)), current) == intact {
			n++
		}
	}
	return n
}
