package access

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/daemon/web/appgate"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// This file recognizes echoes: what a desktop client uploads only because it has a new data fingerprint, and has yet to
// take someone else's deletion or edit. See package appgate.

const (
	// maxOccupants limits the entries that are examined for one path, and maxVersions the versions of each. Beyond these,
	// an echo is saved.
	maxOccupants = 16
	maxVersions  = 1000
)

var (
	errAppRestored = &publicError{
		http.StatusServiceUnavailable,
		"The server was restored from an older copy, so this app is paused to protect your newer files. " +
			"Copy them out of this folder, remove the account from the app, and connect again.",
	}
	errAppRenewed = &publicError{http.StatusServiceUnavailable, "The server's files have changed. The next sync continues here."}
)

// AdmitDesktop makes n the view of a desktop app that has returned the given cookie. Call it before any other method.
func (n *Namespace) AdmitDesktop(engine appgate.Engine, cookie string) (_ *appgate.Visit, err error) {
	n.visit, err = n.shares.opts.Apps.Admit(n.credential, engine, cookie)
	return n.visit, err
}

// explainGate translates the failures of package appgate. It returns other errors unchanged.
func explainGate(err error) error {
	switch {
	case errors.Is(err, appgate.ErrPaused):
		return errAppRestored
	case errors.Is(err, appgate.ErrRenewed):
		return errAppRenewed
	}
	return err
}

// Upload is the data of a save that has passed Namespace.Sift. The caller must close it.
type Upload struct {
	// Data replaces the argument of Sift.
	Data io.Reader
	// IsEcho is true if the data must not be saved. Hash is then that of its content.
	IsEcho bool
	Hash   id.Digest

	spooled *spool.File
}

// Close deletes what Sift has put on the disk.
func (u *Upload) Close() {
	if u.spooled != nil {
		u.spooled.Remove()
	}
}

// Sift finds out whether the data of a new file is an echo of what was at p, or of one of its conflict copies. It reads
// the data only if one of those has the same size. It is only for a desktop app.
func (n *Namespace) Sift(p id.Path, data io.Reader, size int64) (*Upload, error) {
	u := &Upload{Data: data}
	held, err := n.heldAt(p, func(x history.Record) bool { return x.Kind == entry.File && x.Size == size })
	if err != nil || len(held) == 0 {
		return u, err
	}
	content, err := u.complete(n.shares.opts.Spool, size)
	if err != nil {
		return u, err
	}
	hash := blake3.New()
	if _, err := io.Copy(hash, io.NewSectionReader(content, 0, size)); err != nil {
		return u, err
	}
	u.Hash = id.Digest(hash.Sum(nil))
	u.IsEcho = slices.ContainsFunc(held, func(x history.Record) bool { return size == 0 || x.Hash == u.Hash })
	return u, nil
}

// complete returns all of the data, and leaves u.Data at its start.
func (u *Upload) complete(dir spool.Dir, size int64) (_ *io.SectionReader, err error) {
	if complete, ok := u.Data.(spool.Complete); ok && complete.Spooled() != nil {
		return complete.Spooled(), nil
	}
	if err = dir.Admit(size); err == nil {
		u.spooled, err = dir.Create()
	}
	if err == nil {
		_, err = io.Copy(u.spooled, u.Data)
	}
	if errors.Is(err, spool.ErrNoSpace) {
		return nil, keepFailure(err)
	}
	if err != nil {
		return nil, err
	}
	u.Data = u.spooled.Content()
	return u.spooled.Content(), nil
}

// EchoedDirectory returns the directory that a desktop app still has at p, although someone else has deleted or moved
// it. The result is nil if there is none. Nothing must be at p now.
func (n *Namespace) EchoedDirectory(p id.Path) (*api.DriveEntry, error) {
	held, err := n.heldAt(p, func(x history.Record) bool { return x.Kind == entry.Dir })
	if err != nil || len(held) == 0 {
		return nil, err
	}
	return new(drive.EntryOf(held[0].Version)), nil
}

// heldAt returns the versions that match, among those that a desktop app may still have at p.
func (n *Namespace) heldAt(p id.Path, matches func(history.Record) bool) (held []history.Record, err error) {
	at := n.resolve(p)
	if at.path == "" || at.path.Check() != nil {
		return nil, nil
	}
	taken := n.visit.Taken(at.access.share.Folder)
	err = at.access.look(func(s *sight) error {
		b := backlog{sight: s, app: n.credential, taken: taken}
		for _, i := range b.occupants(at.path) {
			held = append(held, b.versions(i)...)
		}
		return nil
	})
	return slices.DeleteFunc(held, func(x history.Record) bool { return !matches(x) }), err
}

// backlog is the part of a folder's history that a desktop app has not applied to its disk.
type backlog struct {
	*sight
	app   meta.Share
	taken id.Revision
}

// has reports whether the app has yet to apply a revision.
func (b backlog) has(r id.Revision) bool {
	if r <= b.taken {
		return false
	}
	c, _, err := b.view.In(b.share.Folder).Commit(r)
	b.tree.Fail(err)
	// A removal of lost files asks for the very uploads that would otherwise be echoes.
	return c.Node != b.app.Guest && c.Time.After(b.app.Created) && !c.IsRemovalForApps()
}

// occupants returns the entries that the app may know at p, and the conflict copies that were made of those.
func (b backlog) occupants(p id.Path) []entry.ID {
	head, err := b.view.In(b.share.Folder).Head()
	b.tree.Fail(err)
	found := []entry.ID{b.root.ID}
	for name := range strings.SplitSeq(string(p), "/") {
		var children []entry.ID
		for _, dir := range found {
			children = b.appendOccupants(children, entry.Location{Parent: dir, Name: name}, head.Revision)
		}
		found = children
	}
	if len(found) == 0 {
		return nil
	}
	all := slices.Clone(found)
	b.tree.Fail(b.view.In(b.share.Folder).Conflicts(func(c meta.Conflict) error {
		if c.CopyID != entry.Root && slices.Contains(found, c.ID) {
			all = append(all, c.CopyID)
		}
		return nil
	}))
	return all
}

// appendOccupants appends the entry that is at l, and those that have left l in the backlog.
func (b backlog) appendOccupants(found []entry.ID, l entry.Location, head id.Revision) []entry.ID {
	for before := head + 1; len(found) < maxOccupants; {
		i, left := b.tree.PreviousChild(l, before)
		isGoneForApp := left <= head && !b.has(left)
		if left == 0 || isGoneForApp {
			break
		}
		found = append(found, i)
		before = b.arrivalOf(i, l, left)
	}
	return found
}

// arrivalOf returns the revision in which an entry came to l, where it was until the revision left.
func (b backlog) arrivalOf(i entry.ID, l entry.Location, left id.Revision) id.Revision {
	arrival := left - 1
	for x := range b.tree.Records(i, left-1) {
		if !x.IsLive() || x.Location != l {
			break
		}
		arrival = x.Revision
		if arrival <= b.taken {
			break
		}
	}
	return arrival
}

// versions returns the newest version of an entry, and those that were replaced in the backlog. It leaves out deletions.
func (b backlog) versions(i entry.ID) (held []history.Record) {
	for x := range b.tree.Records(i, b.tree.Revision(i)) {
		if x.IsLive() || x.State == entry.Hidden {
			held = append(held, x)
		}
		if !b.has(x.Revision) || len(held) == maxVersions {
			break
		}
	}
	return held
}
