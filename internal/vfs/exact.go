package vfs

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/text/unicode/norm"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// listingTTL is the minimum time for which a directory listing is cached. After a case-only
	// rename, the old name appears to exist until the listing expires.
	listingTTL = 50 * time.Millisecond
	// listingTTLFactor extends the TTL of a slow listing to this multiple of the time it took.
	listingTTLFactor = 10
	// maxListings limits the number of cached listings.
	maxListings = 64
)

// ExactNames wraps a filesystem that folds names so that lookups match byte for byte. If
// "README" exists, "readme" appears absent, although creating it still fails with fs.ErrExist.
// Without the wrapper, one file would look like two and case-only renames would go unnoticed.
// Closing the wrapper closes f.
func ExactNames(f FS) FS { return &exactFS{f: f, dirs: make(map[id.Path]listing)} }

type exactFS struct {
	f    FS
	mu   sync.Mutex // guards dirs
	dirs map[id.Path]listing
}

func (x *exactFS) capabilities() Capabilities { return CapabilitiesOf(x.f) }

type listing struct {
	names   map[string]struct{}
	expires time.Time
}

// AliasOf returns the path of the differently spelled entry that p collides with. It returns ""
// if there is none or if f was not created by ExactNames.
func AliasOf(f FS, p id.Path) (id.Path, error) {
	x, ok := f.(*exactFS)
	if !ok || p == "" {
		return "", nil
	}
	if dir := p.Dir(); dir != "" {
		if st, err := x.Lstat(dir); err != nil || st.Kind != Dir {
			return "", err
		}
	}
	st, err := x.f.Lstat(p)
	if err != nil || st.Kind == Absent {
		return "", err
	}
	names, err := x.f.ReadDir(p.Dir())
	if err != nil {
		return "", err
	}
	alias := id.Path("")
	for _, n := range names {
		if n == p.Base() {
			return "", nil
		}
		if alias == "" && equalFold(n, p.Base()) {
			if same, err := x.f.Lstat(p.Dir().Join(n)); err == nil && same.Kind == st.Kind && same.Ino == st.Ino {
				alias = p.Dir().Join(n)
			}
		}
	}
	return alias, nil
}

func equalFold(a, b string) bool { return strings.EqualFold(norm.NFC.String(a), norm.NFC.String(b)) }

// matches reports whether every component of p appears verbatim in its parent's listing.
// Unreadable directories are assumed to match.
func (x *exactFS) matches(p id.Path) bool {
	for ; p != ""; p = p.Dir() {
		if !x.listed(p.Dir(), p.Base()) {
			return false
		}
	}
	return true
}

func (x *exactFS) listed(dir id.Path, name string) bool {
	x.mu.Lock()
	l := x.dirs[dir]
	_, has := l.names[name]
	x.mu.Unlock()
	if has && time.Now().Before(l.expires) {
		return true
	}
	names, err := x.list(dir)
	if err != nil {
		return true
	}
	return slices.Contains(names, name)
}

func (x *exactFS) list(dir id.Path) ([]string, error) {
	start := time.Now()
	names, err := x.f.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	l := listing{names: make(map[string]struct{}, len(names))}
	for _, n := range names {
		l.names[n] = struct{}{}
	}
	now := time.Now()
	l.expires = now.Add(max(listingTTL, listingTTLFactor*now.Sub(start)))
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.dirs) >= maxListings {
		clear(x.dirs)
	}
	x.dirs[dir] = l
	return names, nil
}

// cacheAdd adds p to its parent's cached listing if err is nil. It returns err.
func (x *exactFS) cacheAdd(p id.Path, err error) error {
	if err == nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		if l, ok := x.dirs[p.Dir()]; ok {
			l.names[p.Base()] = struct{}{}
		}
	}
	return err
}

// cacheRemove removes p and its descendants from the cache if err is nil. It returns err.
func (x *exactFS) cacheRemove(p id.Path, err error) error {
	if err == nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		if l, ok := x.dirs[p.Dir()]; ok {
			delete(l.names, p.Base())
		}
		for d := range x.dirs {
			if d.Within(p) {
				delete(x.dirs, d)
			}
		}
	}
	return err
}

// isAlias reports whether p exists only under a different spelling. It ignores errors, which
// the actual operation will report.
func (x *exactFS) isAlias(p id.Path) bool {
	if x.matches(p) {
		return false
	}
	st, err := x.f.Lstat(p)
	return err == nil && st.Kind != Absent
}

func notExistError(op string, p id.Path) error {
	return &fs.PathError{Op: op, Path: string(p), Err: fs.ErrNotExist}
}

// unlessAlias calls do, or returns fs.ErrNotExist if p is an alias.
func (x *exactFS) unlessAlias(op string, p id.Path, do func() error) error {
	if x.isAlias(p) {
		return notExistError(op, p)
	}
	return do()
}

// Lstat implements FS.
func (x *exactFS) Lstat(p id.Path) (Stat, error) {
	st, err := x.f.Lstat(p)
	if err != nil || st.Kind == Absent || x.matches(p) {
		return st, err
	}
	return Stat{}, nil
}

// ReadDir implements FS.
func (x *exactFS) ReadDir(p id.Path) ([]string, error) {
	if x.isAlias(p) {
		return nil, notExistError("readdir", p)
	}
	return x.list(p)
}

// Open implements FS.
func (x *exactFS) Open(p id.Path) (h Handle, err error) {
	h, err = x.f.Open(p)
	if err == nil && !x.matches(p) {
		return nil, errors.Join(notExistError("open", p), h.Close())
	}
	return h, err
}

// Reopen implements FS.
func (x *exactFS) Reopen(p id.Path) (h Handle, err error) {
	h, err = x.f.Reopen(p)
	if err == nil && !x.matches(p) {
		return nil, errors.Join(notExistError("open", p), h.Close())
	}
	return h, err
}

// Create implements FS.
func (x *exactFS) Create(p id.Path, mode uint32) (h Handle, err error) {
	err = x.unlessAlias("create", p.Dir(), func() (err error) {
		h, err = x.f.Create(p, mode)
		return x.cacheAdd(p, err)
	})
	return h, err
}

// Mkdir implements FS.
func (x *exactFS) Mkdir(p id.Path, mode uint32) error {
	return x.unlessAlias("mkdir", p.Dir(), func() error { return x.cacheAdd(p, x.f.Mkdir(p, mode)) })
}

// Symlink implements FS.
func (x *exactFS) Symlink(target string, p id.Path) error {
	return x.unlessAlias("symlink", p.Dir(), func() error { return x.cacheAdd(p, x.f.Symlink(target, p)) })
}

// Readlink implements FS.
func (x *exactFS) Readlink(p id.Path) (target string, err error) {
	err = x.unlessAlias("readlink", p, func() (err error) { target, err = x.f.Readlink(p); return err })
	return target, err
}

// Unlink implements FS.
func (x *exactFS) Unlink(p id.Path) error {
	return x.unlessAlias("unlink", p, func() error { return x.cacheRemove(p, x.f.Unlink(p)) })
}

// Rmdir implements FS.
func (x *exactFS) Rmdir(p id.Path) error {
	return x.unlessAlias("rmdir", p, func() error { return x.cacheRemove(p, x.f.Rmdir(p)) })
}

// Rename implements FS. It never replaces an entry whose name merely folds to the target.
func (x *exactFS) Rename(from, to id.Path, m RenameMode) error {
	if x.isAlias(from) || x.isAlias(to.Dir()) {
		return notExistError("rename", from)
	}
	if m == Exchange && x.isAlias(to) {
		return notExistError("rename", from)
	}
	if m == Replace && x.isAlias(to) && !equalFold(string(from), string(to)) {
		m = NoReplace
	}
	err := x.f.Rename(from, to, m)
	if m == Exchange {
		x.mu.Lock()
		defer x.mu.Unlock()
		clear(x.dirs)
		return err
	}
	return x.cacheAdd(to, x.cacheRemove(from, err))
}

// Chmod implements FS.
func (x *exactFS) Chmod(p id.Path, mode uint32) error {
	return x.unlessAlias("chmod", p, func() error { return x.f.Chmod(p, mode) })
}

// ChmodSame implements FS.
func (x *exactFS) ChmodSame(p id.Path, was Stat, mode uint32) error {
	return x.unlessAlias("chmod", p, func() error { return x.f.ChmodSame(p, was, mode) })
}

// SetMTime implements FS.
func (x *exactFS) SetMTime(p id.Path, t filetime.Time) error {
	return x.unlessAlias("utimes", p, func() error { return x.f.SetMTime(p, t) })
}

// OpenInode implements FS.
func (x *exactFS) OpenInode(p id.Path) (n Inode, err error) {
	err = x.unlessAlias("open", p, func() (err error) { n, err = x.f.OpenInode(p); return err })
	return n, err
}

// SyncDir implements FS.
func (x *exactFS) SyncDir(p id.Path) error {
	return x.unlessAlias("sync", p, func() error { return x.f.SyncDir(p) })
}

// SyncAll implements FS.
func (x *exactFS) SyncAll() error { return x.f.SyncAll() }

// Space implements FS.
func (x *exactFS) Space() (free, total uint64, err error) { return x.f.Space() }

// Close implements FS.
func (x *exactFS) Close() error { return x.f.Close() }
