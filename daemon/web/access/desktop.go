package access

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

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

// AdmitDesktop makes n the view of a desktop app that has returned the given cookies. Call it before any other method.
func (n *Namespace) AdmitDesktop(engine appgate.Engine, returned appgate.Cookies) (_ *appgate.Visit, err error) {
	if n.visit, err = n.shares.opts.Apps.Admit(n.credential, engine, returned); err != nil {
		return n.visit, err
	}
	n.storedMounts = n.mounts
	n.arrangeMounts()
	return n.visit, nil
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
	// IsEcho is true if the data must not be saved. Hash is that of the data, if Sift has read it.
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

// Sift finds out whether the data of a new file is an echo of what was at p. If the file is the app's conflicted copy of p, it
// may also repeat what p has now, or one of p's conflict copies. Sift reads the data of such a copy, and other data only if a
// version has the same size. It is only for a desktop app.
func (n *Namespace) Sift(p id.Path, isCopy bool, data io.Reader, size int64) (*Upload, error) {
	u := &Upload{Data: data}
	held, err := n.heldAt(p, entry.File, isCopy)
	held = slices.DeleteFunc(held, func(x history.Record) bool { return x.Size != size })
	mustRead := isCopy || len(held) > 0
	if err != nil || !mustRead || size < 0 {
		return u, err
	}
	if err := u.hash(n.shares.opts.Spool, size); err != nil {
		u.Close()
		return nil, err
	}
	u.IsEcho = slices.ContainsFunc(held, func(x history.Record) bool { return size == 0 || x.Hash == u.Hash })
	return u, nil
}

// hash sets u.Hash.
func (u *Upload) hash(dir spool.Dir, size int64) error {
	content, err := u.complete(dir, size)
	if err != nil {
		return err
	}
	hash := blake3.New()
	_, err = io.Copy(hash, io.NewSectionReader(content, 0, size))
	u.Hash = id.Digest(hash.Sum(nil))
	return err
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

// ConflictedCopy is what a desktop app says about the version of a file that it has set aside.
type ConflictedCopy struct {
	// BaseHash is the start of the hash of the content that it had last synced. It may be empty.
	BaseHash []byte
	ModTime  time.Time
}

// minBaseHash is the shortest ConflictedCopy.BaseHash that is believed.
const minBaseHash = 16

// BaseOfCopy returns the version of the file at p that the upload of a conflicted copy is an edit of, or nil if that is not
// known. An earlier version lets the conflict be merged. The current one is the result if the server has forgotten the
// copy's content in a restore, and nobody else has changed the file since. The newer text then keeps the file's name.
func (n *Namespace) BaseOfCopy(p id.Path, u *Upload, c ConflictedCopy) (base *api.DriveEntry, err error) {
	if len(c.BaseHash) < minBaseHash {
		return nil, nil
	}
	at := n.resolve(p)
	taken := n.visit.Taken(at.access.share.Folder, at.path, entry.File)
	err = at.access.look(func(s *sight) error {
		current, err := s.find(at.path)
		if err != nil || current.Kind != entry.File || bytes.HasPrefix(current.Hash[:], c.BaseHash) {
			return err
		}
		examined := 0
		for x := range s.tree.Records(current.ID, current.Revision) {
			if x.IsLive() && !x.Purged && bytes.HasPrefix(x.Hash[:], c.BaseHash) {
				base = new(drive.EntryOf(x.Version))
				return nil
			}
			examined++
			if examined == maxVersions {
				return nil
			}
		}
		wasSynced := bytes.HasPrefix(u.Hash[:], c.BaseHash)
		isNewer := c.ModTime.Unix() > current.ModTime.Seconds
		if wasSynced && isNewer && !(backlog{sight: s, app: n.credential, taken: taken}).has(current.Revision) {
			base = new(drive.EntryOf(current.Version))
		}
		return nil
	})
	return base, err
}

// IsEchoedDirectory reports whether a desktop app still has a directory at p, although someone else has deleted or moved
// it. Nothing must be at p now.
func (n *Namespace) IsEchoedDirectory(p id.Path) (bool, error) {
	held, err := n.heldAt(p, entry.Dir, false)
	return len(held) > 0, err
}

// NoteEcho is like appgate.Visit.NoteEcho, for an upload at p.
func (n *Namespace) NoteEcho(p id.Path) error {
	at := n.resolve(p)
	dir := at.path.Dir()
	err := at.access.look(func(s *sight) error {
		for ; dir != ""; dir = dir.Dir() {
			if x, err := s.find(dir); err == nil && x.Kind == entry.Dir {
				break
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return n.visit.NoteEcho(at.access.share.Folder, dir)
}

// heldAt returns the versions of a kind that a desktop app may still have at p. withCopies adds the conflict copies
// of those, and versions that the app has never been shown.
func (n *Namespace) heldAt(p id.Path, kind entry.Kind, withCopies bool) (held []history.Record, err error) {
	at := n.resolve(p)
	if at.path == "" || at.path.Check() != nil {
		return nil, nil
	}
	taken := n.visit.Taken(at.access.share.Folder, at.path, kind)
	shown, isShownKnown := n.visit.Shown(at.access.share.Folder)
	err = at.access.lookAtBacklog(func(s *sight) error {
		b := backlog{sight: s, app: n.credential, taken: taken, includesOwn: withCopies}
		entries := b.occupants(at.path)
		if withCopies && len(entries) > 0 {
			entries = append(entries, b.conflictCopies(entries)...)
		}
		for _, i := range entries {
			held = append(held, b.versions(i)...)
		}
		if isShownKnown && !withCopies { // The app's user has come by such a file in another way, and means to add it.
			held = slices.DeleteFunc(held, func(x history.Record) bool { return x.Revision > shown && b.has(x.Revision) })
		}
		return nil
	})
	return slices.DeleteFunc(held, func(x history.Record) bool { return x.Kind != kind }), err
}

// backlog is the part of a folder's history that a desktop app has not applied to its disk.
type backlog struct {
	*sight
	app   meta.Share
	taken id.Revision
	// includesOwn counts the app's own saves too. It has yet to download one that BaseOfCopy has made the current version.
	includesOwn bool
}

// lookAtBacklog is like look, but includes what is withdrawn. An app that has such entries on its disk would otherwise upload
// them again, or delete unsent work together with a directory. fn must tell the app of nothing that it was never shown.
func (a *Access) lookAtBacklog(fn func(*sight) error) error {
	v := a.shares.opts.Machine.StateMachine.View()
	defer v.Close()
	return a.lookIn(v, fn)
}

// has reports whether the app has yet to apply a revision.
func (b backlog) has(r id.Revision) bool {
	if r <= b.taken {
		return false
	}
	c, _, err := b.view.In(b.share.Folder).Commit(r)
	b.tree.Fail(err)
	// A removal of lost files asks for the very uploads that would otherwise be echoes.
	counts := b.includesOwn || c.Node != b.app.Guest
	return counts && c.Time.After(b.app.Created) && !c.IsRemovalForApps()
}

func (b backlog) head() id.Revision {
	c, err := b.view.In(b.share.Folder).Head()
	b.tree.Fail(err)
	return c.Revision
}

// occupants returns the entries that the app may know at p.
func (b backlog) occupants(p id.Path) []entry.ID {
	found := []entry.ID{b.root.ID}
	if p == "" {
		return found
	}
	head := b.head()
	for name := range strings.SplitSeq(string(p), "/") {
		var children []entry.ID
		for _, dir := range found {
			children = b.appendOccupants(children, entry.Location{Parent: dir, Name: name}, head)
		}
		found = children
	}
	return found
}

// conflictCopies returns the copies that were made of some entries.
func (b backlog) conflictCopies(originals []entry.ID) (copies []entry.ID) {
	b.tree.Fail(b.view.In(b.share.Folder).Conflicts(func(c meta.Conflict) error {
		if c.CopyID != entry.Root && slices.Contains(originals, c.ID) {
			copies = append(copies, c.CopyID)
		}
		return nil
	}))
	return copies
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
