// Package attrs handles owners, ACLs and extended attributes.
//
// They normally belong to one machine. A file is built under a temporary name, so [Preserve] and
// [Defaults] give it what it would have if a program had written it in place. A [Syncer] converts
// the attributes that a folder syncs.
package attrs

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Setgid is the mode bit that makes a directory pass on its group.
const Setgid = 0o2000

// describesContent reports whether an extended attribute is only valid for the content that it was set on.
func describesContent(name string) bool {
	return slices.Contains([]string{"security.capability", "security.ima", "security.evm", "user.com.apple.decmpfs"}, name)
}

// With calls fn with the inode at p. It does nothing if the platform gives no access to it.
func With(f vfs.FS, p id.Path, fn func(vfs.Inode) error) error {
	n, err := f.OpenInode(p)
	if errors.Is(err, vfs.ErrNotSupported) {
		return nil
	} else if err != nil {
		return err
	}
	defer n.Close()
	return fn(n)
}

// WithSame is like With, but returns vfs.ErrChanged unless p has the kind and inode number of was.
func WithSame(f vfs.FS, p id.Path, was vfs.Stat, fn func(vfs.Inode) error) error {
	return With(f, p, func(n vfs.Inode) error {
		st, err := n.Stat()
		if err != nil {
			return fmt.Errorf("stat %q: %w", p, err)
		}
		otherInode := was.Ino != 0 && st.Ino != was.Ino
		if otherInode || st.Kind != was.Kind {
			return vfs.ErrChanged
		}
		return fn(n)
	})
}

func read(n vfs.Inode) (vfs.Stat, map[string]string, error) {
	st, err := n.Stat()
	if err != nil {
		return st, nil, fmt.Errorf("read the owner and mode: %w", err)
	}
	xattrs, err := n.Xattrs()
	if err != nil && !errors.Is(err, vfs.ErrNotSupported) {
		return st, nil, fmt.Errorf("read extended attributes: %w", err)
	}
	return st, xattrs, nil
}

// Preserve copies the owner, group, ACL and extended attributes of old to its replacement, as far as
// the process may. It fails if the ACL cannot be copied. The caller must then set the returned mode.
// That is the given one, unless the group had to change: then nobody gains access through the change.
func Preserve(old, replacement vfs.Inode, mode uint32) (uint32, error) {
	want, xattrs, err := read(old)
	if err != nil {
		return 0, err
	}
	maps.DeleteFunc(xattrs, func(name, _ string) bool { return describesContent(name) })
	hasGroup, err := write(replacement, int(want.UID), int(want.GID), xattrs)
	if !hasGroup {
		common := mode & (mode >> 3) & 0o7
		mode = mode&^0o77 | common<<3 | common
	}
	return mode, err
}

// write replaces the local metadata of a new inode, and reports whether it got the group.
func write(n vfs.Inode, uid, gid int, xattrs map[string]string) (hasGroup bool, err error) {
	st, have, err := read(n)
	if err != nil {
		return false, err
	}
	hasGroup = int(st.GID) == gid || n.Chown(-1, gid) == nil
	for _, name := range differing(have, xattrs) {
		if _, wanted := xattrs[name]; !wanted && isLabel(name) {
			continue
		}
		err := setXattr(n, name, xattrs)
		refused := errors.Is(err, fs.ErrPermission) || errors.Is(err, vfs.ErrNotSupported)
		ignorable := refused && !strings.HasPrefix(name, "system.")
		if err != nil && !ignorable {
			return false, err
		}
	}
	if int(st.UID) != uid {
		_ = n.Chown(uid, -1) // Only root can give a file away.
	}
	return hasGroup, nil
}

// isLabel reports whether the system gives new files an attribute by itself.
func isLabel(name string) bool {
	return scopeOf(name) == 0 && name != vfs.AccessACL && name != vfs.DefaultACL
}

// differing returns the names whose presence or value differs.
func differing(have, want map[string]string) (names []string) {
	for name := range have {
		if _, ok := want[name]; !ok {
			names = append(names, name) // Removals come first, to make room.
		}
	}
	for name, value := range want {
		if old, ok := have[name]; !ok || old != value {
			names = append(names, name)
		}
	}
	return names
}

// setXattr sets an attribute to its value in want, or removes it if it has none.
func setXattr(n vfs.Inode, name string, want map[string]string) error {
	set := func() error {
		if value, ok := want[name]; ok {
			return n.SetXattr(name, value)
		}
		return n.RemoveXattr(name)
	}
	err := set()
	if errors.Is(err, fs.ErrPermission) { // Even the owner needs write permission.
		if st, statErr := n.Stat(); statErr == nil && st.Mode&0o200 == 0 && n.Chmod(st.Mode|0o200) == nil {
			err = errors.Join(set(), n.Chmod(st.Mode))
		}
	}
	if err != nil {
		return fmt.Errorf("set extended attribute %q: %w", name, err)
	}
	return nil
}

// Defaults is what a directory passes on to new entries. It is comparable with ==.
type Defaults struct {
	// DirMode has the mode bits that subdirectories inherit.
	DirMode uint32
	gid     int
	acl     string
}

// DefaultsOf reads the defaults of a directory.
func DefaultsOf(f vfs.FS, dir id.Path) (Defaults, error) {
	d := Defaults{gid: os.Getegid()}
	err := With(f, dir, func(n vfs.Inode) error {
		st, xattrs, err := read(n)
		d.DirMode = st.Mode & Setgid
		d.acl = xattrs[vfs.DefaultACL]
		if d.DirMode != 0 || runtime.GOOS != "linux" { // BSD systems always pass on the group.
			d.gid = int(st.GID)
		}
		return err
	})
	return d, err
}

// Apply makes a new inode look as if it had been created in the directory. It gets the group only if
// the process is a member. The caller must then set its mode.
func (d Defaults) Apply(n vfs.Inode) error {
	st, err := n.Stat()
	if err != nil {
		return err
	}
	xattrs := map[string]string{}
	if d.acl != "" && st.Kind != vfs.Symlink {
		xattrs[vfs.AccessACL] = d.acl
		if st.Kind == vfs.Dir {
			xattrs[vfs.DefaultACL] = d.acl
		}
	}
	_, err = write(n, os.Geteuid(), d.gid, xattrs)
	return err
}
