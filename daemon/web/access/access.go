package access

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/history/linkroot"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// listPage is how many entries List examines in one view.
const listPage = 1024

// Access is an admitted login or link, or one folder of a device or a person. Paths are relative to its root, which is "" and
// may be a file. What it may not see does not exist for it. Every call fails with ErrEnded once the share has ended.
// It is safe for concurrent use.
type Access struct {
	shares *Shares
	share  meta.Share
	memory *memory
	folder string
	title  string
	// revision, if not zero, is the earlier state that a device reads.
	revision id.Revision
	// exactNames is set for an app that syncs. It deletes a file that the next listing has under another name, so a name
	// must not stand for its other Unicode form.
	exactNames bool
}

// Share returns the record as it was at admission.
func (a *Access) Share() meta.Share { return a.share }

// HasEnded reports whether the share has expired, or was revoked or suspended, since its admission.
func (a *Access) HasEnded() bool {
	return errors.Is(a.newGuard().check(), ErrEnded)
}

// Title returns the name of the root, or of the folder if that is the root. It is empty if the root is gone.
func (a *Access) Title() string { return a.title }

func (a *Access) findTitle(v *meta.View, folder meta.Folder) (title string, err error) {
	if a.share.Root == entry.Root {
		return cmp.Or(spelling.Title(folder.Name, folder.Directory()), folder.Name), nil
	}
	err = a.lookIn(v, func(s *sight) error {
		title = s.root.Name
		return nil
	})
	if isNotFound(err) {
		return "", nil
	}
	return title, err
}

func isNotFound(err error) bool { return codeOf(err) == reason.DriveNotFound.Code() }

// Stat describes a file or a directory.
func (a *Access) Stat(_ context.Context, p id.Path) (e api.DriveEntry, err error) {
	err = a.look(func(s *sight) error {
		x, err := s.find(p)
		if err == nil {
			e = s.describe(x)
		}
		return err
	})
	return e, err
}

// List calls fn for the entries of a directory, in the order of their names' bytes. fn may be slow.
func (a *Access) List(ctx context.Context, p id.Path, fn func(api.DriveEntry) error) error {
	return a.ListAfter(ctx, p, "", fn)
}

// ListAfter is like List, but leaves out the names up to and including after.
func (a *Access) ListAfter(ctx context.Context, p id.Path, after string, fn func(api.DriveEntry) error) error {
	from := *a
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		var page []api.DriveEntry
		err := from.look(func(s *sight) (err error) {
			page, after, err = s.list(p, after)
			// A person's listing stays at the revision of its first page. It could otherwise miss a file that is renamed
			// between two pages, and their apps delete what a listing leaves out.
			if after != "" && from.revision == 0 && s.share.Kind == command.SharePerson {
				head, err := s.view.In(s.share.Folder).Head()
				from.revision = head.Revision
				return err
			}
			return err
		})
		if from.revision != a.revision && isNotFound(err) { // That revision has been pruned.
			return ErrUnavailable
		}
		if err != nil {
			return err
		}
		for _, e := range page {
			if err := fn(e); err != nil {
				return err
			}
		}
		if after == "" {
			return nil
		}
	}
}

// sight is what an active share sees in one view.
type sight struct {
	access  *Access
	view    *meta.View
	tree    *history.Tree // also collects read errors
	share   meta.Share
	root    history.Record
	uploads *uploads
	// mounts is nil until isReserved needs it.
	mounts []meta.Share
}

// look calls fn with the current state, unless the share has ended or its root is gone.
func (a *Access) look(fn func(*sight) error) error {
	v := a.shares.opts.Machine.View()
	defer v.Close()
	return a.lookIn(v, fn)
}

func (a *Access) lookIn(v *meta.View, fn func(*sight) error) error {
	share, err := a.shares.activeFor(v, a.share.ID, a.share.Guest)
	if err != nil {
		return err
	}
	if a.revision != 0 {
		share.Revision = a.revision
	}
	s := &sight{access: a, view: v, tree: linkroot.Open(v, share), share: share, uploads: &a.memory.uploads}
	if a.memory.findRoot(s) {
		err = fn(s)
	} else {
		err = pathError(reason.DriveNotFound, "")
	}
	if readErr := s.tree.Close(); readErr != nil {
		return readErr
	}
	return err
}

// findRoot sets s.root, and reports whether it exists.
func (m *memory) findRoot(s *sight) (ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s.root, ok = linkroot.Find(s.view, s.tree, s.share, m.root)
	if ok {
		m.root = s.root.ID
	}
	return ok
}

func checkPath(p id.Path) error {
	if p != "" && p.Check() != nil {
		return invalidPath(p)
	}
	return nil
}

// find returns the entry at p, if the share sees it.
func (s *sight) find(p id.Path) (history.Record, error) {
	if err := checkPath(p); err != nil {
		return history.Record{}, err
	}
	x := s.root
	if p == "" {
		return x, nil
	}
	for name := range strings.SplitSeq(string(p), "/") {
		x = s.child(x, name)
		if !s.sees(x) {
			return history.Record{}, pathError(reason.DriveNotFound, p)
		}
	}
	return x, nil
}

// child returns the live entry with a name in dir, whether or not the share sees it. It is zero if there is none.
func (s *sight) child(dir history.Record, name string) history.Record {
	at := entry.Location{Parent: dir.ID, Name: name}
	i, ok := s.tree.Child(at)
	if !ok && !s.access.exactNames {
		i, ok = drive.ChildInAnySpelling(s.tree, at)
	}
	if !ok {
		return history.Record{}
	}
	return s.current(i)
}

func (s *sight) current(i entry.ID) history.Record { return s.tree.At(i, ^id.Revision(0)) }

// contains reports whether an entry is below the share's root, or was when it was deleted.
func (s *sight) contains(i entry.ID) bool {
	return s.share.Contains(s.tree.Head(i).Parent, s.tree.Head)
}

// sees reports whether the share sees an entry below its root.
func (s *sight) sees(x history.Record) bool {
	switch {
	case !x.IsLive(), x.Purged, x.Kind == entry.Symlink:
		return false
	case s.share.Kind == command.ShareLink && strings.HasPrefix(x.Name, "."): // Senders overlook .git and .env.
		return false
	case !s.share.UploadOnly:
		return true
	case s.share.Kind == command.ShareLink:
		return false
	case x.Kind == entry.Dir:
		return s.uploads.shows(s, x.ID)
	}
	return s.owns(x)
}

// owns reports whether x is a live file whose version the share wrote.
func (s *sight) owns(x history.Record) bool {
	if !x.IsLive() || x.Kind != entry.File {
		return false
	}
	own, err := s.view.Shares().Authored(s.share, x)
	s.tree.Fail(err)
	return own
}

func (s *sight) describe(x history.Record) api.DriveEntry {
	if x.ID == entry.Root {
		return api.DriveEntry{Kind: api.DriveDirectory, Mode: rootMode, ModTime: s.share.Created}
	}
	e := drive.EntryOf(x.Version)
	if s.share.UploadOnly && x.Kind == entry.Dir {
		e.ModTime = s.share.Created // The real one shows when others add files.
	}
	return e
}

// rootMode stands in for the mode of a folder's root, which history lacks.
const rootMode = 0o755

// list returns a page of a directory, and the name after which the next one starts, or "" at the end.
func (s *sight) list(p id.Path, after string) (page []api.DriveEntry, next string, err error) {
	dir, err := s.find(p)
	if err != nil {
		return nil, "", err
	}
	if dir.Kind != entry.Dir {
		return nil, "", pathError(reason.DriveNotDirectory, p)
	}
	if s.share.UploadOnly && s.share.Kind == command.ShareLink {
		return nil, "", nil
	}
	children := s.tree.Children(dir.ID)
	if after != "" {
		children = s.tree.ChildrenAfter(dir.ID, after)
	}
	examined := 0
	for i := range children {
		x := s.current(i)
		if s.sees(x) {
			page = append(page, s.describe(x))
		}
		examined++
		if examined == listPage {
			return page, x.Name, nil
		}
	}
	return page, "", nil
}
