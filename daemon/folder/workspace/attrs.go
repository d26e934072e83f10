package workspace

import (
	"errors"
	"os"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/attrs"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// ValuesOf returns the optional attributes of e.
func ValuesOf(e entry.Entry) attrs.Values {
	return attrs.Values{User: e.User, Group: e.Group, Xattrs: e.Xattrs, Content: e.Hash}
}

// WithValues returns a with other optional attributes.
func WithValues(a entry.Attributes, v attrs.Values) entry.Attributes {
	a.User = v.User
	a.Group = v.Group
	a.Xattrs = v.Xattrs
	return a
}

func (w *Workspace) storableAttrs() attrs.Scope {
	s, c := w.SharedAttrs, w.Capabilities()
	if c.NoOwners {
		s &^= attrs.Owners
	}
	if c.NoXattrs {
		s &^= attrs.Xattrs
	}
	return s
}

// AppliedAttrs returns the optional attributes that this node applies, and whose changes it reports.
func (w *Workspace) AppliedAttrs() attrs.Scope {
	if w.Privileged {
		return w.storableAttrs()
	}
	return w.storableAttrs() & attrs.UserXattrs
}

// ObserveAttrs returns the attributes of r with the optional ones that this node reports taken from the
// disk. For a new entry, those are all that the folder syncs. After an error they are unchanged.
func (w *Workspace) ObserveAttrs(f vfs.FS, p id.Path, r local.Row, isNew bool) entry.Attributes {
	scope := w.AppliedAttrs() &^ r.Unapplied
	if isNew {
		scope = w.storableAttrs()
	}
	if r.Kind != entry.File { // A file has waited before it was read.
		w.AwaitTimestamp(r.Stat)
	}
	err := attrs.WithSame(f, p, r.Stat, func(n vfs.Inode) error {
		// What was received without an owner belongs to the daemon, which says nothing about the original.
		if st, _ := n.Stat(); !isNew && r.User == "" && int(st.UID) == os.Geteuid() {
			scope &^= attrs.Owners
		}
		v, err := w.syncer.Read(n, scope, ValuesOf(r.Entry))
		if len(v.Xattrs) > entry.MaxXattrs || max(len(v.User), len(v.Group)) > entry.MaxOwner {
			return errors.New("the attributes are too large")
		}
		r.Attributes = WithValues(r.Attributes, v)
		return err
	})
	if err != nil && !IsGone(err) && !errors.Is(err, vfs.ErrChanged) {
		w.Log.Warn("cannot sync the owner or extended attributes", "path", p, "error", err)
	}
	return r.Attributes
}

// ApplyAttrs changes the optional attributes of n from those of old to those of want. It logs an error,
// and returns the attributes that it could not apply.
func (w *Workspace) ApplyAttrs(n vfs.Inode, p id.Path, old, want entry.Entry) attrs.Scope {
	failed, err := w.syncer.Apply(n, w.AppliedAttrs(), ValuesOf(old), ValuesOf(want))
	if err != nil {
		w.Log.Warn("cannot apply the owner or extended attributes; the next start tries again", "path", p, "error", err)
	}
	return failed
}

// Observer adapts ObserveAttrs to reconcile.State.Observe. It returns nil if there is nothing to observe.
func (w *Workspace) Observer(f vfs.FS) func(id.Path, local.Row, bool) entry.Attributes {
	if w.SharedAttrs == 0 {
		return nil
	}
	return func(p id.Path, r local.Row, isNew bool) entry.Attributes { return w.ObserveAttrs(f, p, r, isNew) }
}

// ResetAttrs gives the file or directory that has the stat st the time and the optional attributes of its row.
func (w *Workspace) ResetAttrs(f vfs.FS, p id.Path, st vfs.Stat, r local.Row) (err error) {
	if w.AppliedAttrs() != 0 && st.CTime != r.Stat.CTime {
		have := r
		have.Stat = st
		have.Attributes = w.ObserveAttrs(f, p, have, false)
		err = attrs.WithSame(f, p, st, func(n vfs.Inode) error {
			_, err := w.syncer.Apply(n, w.AppliedAttrs()&^r.Unapplied, ValuesOf(have.Entry), ValuesOf(r.Entry))
			return err
		})
	}
	if st.MTime != r.Stat.MTime && !r.OffDisk() && !errors.Is(err, vfs.ErrChanged) {
		err = errors.Join(err, vfs.UnlessUnstorable(f.SetMTime(p, r.Stat.MTime)))
	}
	return err
}
