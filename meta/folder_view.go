package meta

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// FolderView reads the revisions, entries, conflicts and tags of one folder. It is valid until its View is closed,
// and is safe for concurrent use. A folder that does not exist reads as an empty one.
//
// Methods that read the state at a revision treat a revision beyond the head as the head. Callbacks may use the
// view. If a callback returns an error, iteration stops and the error is returned.
type FolderView struct {
	d      reader
	folder id.Folder
	queued []Commit
	// Nearly every read needs head and pruned, so they are cached.
	head   func() (id.Revision, error)
	pruned func() (prunedSet, error)

	mu    sync.Mutex
	trees []*history.Tree // returned by Entries
}

func newFolderView(d reader, f id.Folder, queued []Commit) *FolderView {
	head := func() (id.Revision, error) {
		s, err := d.state(f)
		return id.Revision(s.Revision), err
	}
	pruned := func() (prunedSet, error) {
		_, withPending, err := d.pruned(f)
		return withPending, err
	}
	return &FolderView{d: d, folder: f, queued: queued, head: cached(head), pruned: cached(pruned)}
}

// cached is like sync.OnceValues, but calls load again after an error.
func cached[T any](load func() (T, error)) func() (T, error) {
	var known atomic.Pointer[T]
	return func() (T, error) {
		if p := known.Load(); p != nil {
			return *p, nil
		}
		value, err := load()
		if err == nil {
			known.Store(&value)
		}
		return value, err
	}
}

// ID returns the folder's ID.
func (v *FolderView) ID() id.Folder { return v.folder }

// HeadRevision returns the Revision of Head, and costs less.
func (v *FolderView) HeadRevision() (id.Revision, error) { return v.head() }

// Head returns the folder's newest commit. Its Revision is 0 if the folder has no commits.
func (v *FolderView) Head() (Commit, error) {
	head, err := v.head()
	if err != nil || head == 0 {
		return Commit{Folder: v.folder}, err
	}
	c, ok, err := v.d.commit(v.folder, head)
	if err == nil && !ok {
		err = fmt.Errorf("%w: header of revision %s is missing", ErrCorrupt, head)
	}
	return c, err
}

// Commit returns the header of revision r and reports whether it exists.
func (v *FolderView) Commit(r id.Revision) (Commit, bool, error) {
	head, err := v.head()
	if err != nil || r > head || r == 0 {
		return Commit{}, false, err
	}
	return v.d.commit(v.folder, r)
}

// Commits calls fn for each commit from newest down to oldest, inclusive.
func (v *FolderView) Commits(newest, oldest id.Revision, fn func(Commit) error) error {
	head, err := v.head()
	if err != nil {
		return err
	}
	for r := min(newest, head); r >= max(oldest, 1); r-- {
		c, ok, err := v.d.commit(v.folder, r)
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("%w: header of revision %s is missing", ErrCorrupt, r)
		}
		if err := fn(c); err != nil {
			return err
		}
	}
	return nil
}

// Totals returns the folder's entry counts and size at its head.
func (v *FolderView) Totals() (Totals, error) {
	s, err := v.d.state(v.folder)
	return Totals{Files: s.Files, Dirs: s.Dirs, Symlinks: s.Symlinks, Bytes: s.Bytes}, err
}

// OpenConflicts returns the number of unresolved conflicts in the folder.
func (v *FolderView) OpenConflicts() (int, error) {
	s, err := v.d.state(v.folder)
	return int(s.Open), err
}

// Tags returns the folder's tags, sorted by name.
func (v *FolderView) Tags() (out []Tag, err error) {
	prefix := folderKey(keyTag, v.folder)
	err = v.d.prefix(prefix, func(k, b []byte) error {
		t, err := decodeTag(v.folder, string(k[len(prefix):]), b)
		out = append(out, t)
		return err
	})
	return out, err
}

func decodeTag(f id.Folder, name string, b []byte) (Tag, error) {
	w := new(rowTag)
	if err := unpackRow(b, w); err != nil {
		return Tag{}, err
	}
	n, err := wire.GetFixed[id.Node](w.Node)
	return Tag{Folder: f, Name: name, Revision: id.Revision(w.Revision), Time: wire.FromNanos(w.Time), Node: n}, err
}

// Tag returns the named tag and reports whether it exists.
func (v *FolderView) Tag(name string) (Tag, bool, error) {
	b, ok, err := v.d.r.Get(tagKey(v.folder, name))
	if err != nil || !ok {
		return Tag{}, false, err
	}
	t, err := decodeTag(v.folder, name, b)
	return t, err == nil, err
}
