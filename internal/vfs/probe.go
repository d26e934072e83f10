package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Probe measures the capabilities of f, which must not be adapted. It creates and removes the
// directory dir, which nothing else may use. It fails if the filesystem is full or read-only.
func Probe(f FS, dir id.Path) (Capabilities, error) {
	p := &prober{Capabilities: CapabilitiesOf(f), fs: f, dir: dir, file: dir.Join("Name-\u00c9")}
	p.clean() // after a crash
	defer p.clean()
	if err := f.Mkdir(dir, 0o700); !errors.Is(err, fs.ErrExist) {
		p.check(err)
	}
	// Names come last, because their listing shows that the disk was still there.
	for _, step := range []func(){p.content, p.exchange, p.metadata, p.attributes, p.links, p.names} {
		if p.err == nil {
			step()
		}
	}
	if p.err != nil {
		return Capabilities{}, fmt.Errorf("probe filesystem: %w", p.err)
	}
	return p.Capabilities, nil
}

type prober struct {
	Capabilities
	fs        FS
	dir, file id.Path
	err       error // the first error that makes the result unreliable
}

func (p *prober) clean() {
	names, _ := p.fs.ReadDir(p.dir)
	for _, name := range names {
		_ = p.fs.Unlink(p.dir.Join(name))
	}
	_ = p.fs.Rmdir(p.dir)
}

// check reports whether an operation that every filesystem supports has succeeded.
func (p *prober) check(err error) bool {
	if p.err == nil {
		p.err = err
	}
	return err == nil
}

// refused reports whether an optional operation has failed. Drivers use all kinds of error for that.
func (p *prober) refused(err error) bool {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EMFILE) {
		p.check(err)
	}
	return err != nil
}

func (p *prober) stat(path id.Path) Stat {
	st, err := p.fs.Lstat(path)
	p.check(err)
	return st
}

// create creates a file and calls use, if set, while it is open.
func (p *prober) create(path id.Path, use func(Handle)) error {
	h, err := p.fs.Create(path, 0o600)
	if err != nil {
		return err
	}
	if use != nil {
		use(h)
	}
	return h.Close()
}

func (p *prober) content() {
	other := p.dir.Join("other")
	p.check(p.create(p.file, func(h Handle) {
		p.FineClock = true
		for i, last := 0, int64(0); i < 8 && p.FineClock; i++ {
			_, writeErr := h.WriteAt([]byte{1}, 0)
			st, statErr := h.Stat()
			p.FineClock = p.check(writeErr) && p.check(statErr) && st.CTime != last
			last = st.CTime
		}
		p.check(p.create(other, func(to Handle) { p.Reflinks = Clone(to, h) == nil }))
	}))
	if h, err := p.fs.Open(other); p.check(err) {
		_, err = h.Lease()
		p.NoLeases = errors.Is(err, ErrNotSupported)
		p.check(h.Close())
	}
}

// exchange has files of its own, because a driver that takes the exchange for a plain rename destroys one.
func (p *prober) exchange() {
	left, right := p.dir.Join("left"), p.dir.Join("right")
	p.check(p.create(left, nil))
	p.check(p.create(right, nil))
	refused := p.refused(p.fs.Rename(left, right, Exchange))
	names, err := p.fs.ReadDir(p.dir) // Lstat would find both in the kernel's cache.
	p.check(err)
	bothRemain := slices.Contains(names, left.Base()) && slices.Contains(names, right.Base())
	p.NoExchange = refused || !bothRemain
}

func (p *prober) metadata() {
	n, err := p.fs.OpenInode(p.file)
	if p.refused(err) {
		p.NoOwners = true
		p.NoXattrs = true
		return
	}
	defer n.Close()
	p.NoXattrs = p.refused(n.SetXattr("user.lockstep", "1"))
	if os.Geteuid() == 0 { // Other users cannot give a file away on any filesystem.
		const other = 12345
		owner := p.stat(p.file).UID
		p.NoOwners = p.refused(n.Chown(other, -1)) || p.stat(p.file).UID != other
		p.refused(n.Chown(int(owner), -1))
	}
}

func (p *prober) attributes() {
	for _, mode := range []uint32{0o755, 0o600} {
		if p.refused(p.fs.Chmod(p.file, mode)) || p.stat(p.file).Mode != mode {
			p.NoPermissions = true
			p.NoOwners = true
		}
	}
	const past int64 = 1_000_000_001_123_456_789 // No precision divides it.
	p.refused(p.fs.SetMTime(p.file, filetime.Unix(0, past)))
	st := p.stat(p.file)
	mtime := st.MTime.UnixNano()
	p.NoModTimes = time.Duration(mtime-past).Abs() > 2*time.Second
	p.NoCTime = st.CTime == 0 || st.CTime == mtime
	for _, d := range []time.Duration{100, time.Microsecond, time.Millisecond, 10 * time.Millisecond, time.Second, 2 * time.Second} {
		if mtime%int64(d) == 0 || p.NoModTimes { // Assume the worst if it cannot be measured.
			p.Precision = d
		}
	}
}

func (p *prober) links() {
	symlink, link := p.dir.Join("symlink"), p.dir.Join("link")
	p.NoSymlinks = p.refused(p.fs.Symlink("other", symlink)) || p.stat(symlink).Kind != Symlink
	// Whether numbers survive a remount cannot be tested. But a driver that invents them either has no
	// hard links, or gives each link its own number. Nor does it have an inode to keep a ctime in.
	p.NoInodes = p.stat(p.file).Ino == 0
	if l, ok := p.fs.(interface{ probeLink(from, to id.Path) error }); ok && !p.NoInodes {
		p.NoInodes = p.refused(l.probeLink(p.file, link)) || p.stat(link).Ino != p.stat(p.file).Ino
	}
	if p.NoInodes {
		p.NoCTime = true
		p.NoExchange = true // After a crash, only inode numbers tell whether an exchange took place.
	}
	p.FineClock = p.FineClock && !p.NoCTime
}

func (p *prober) names() {
	exists := func(name string) bool { return p.stat(p.dir.Join(name)).Kind != Absent }
	p.IgnoresCase = exists("name-\u00c9") || exists("Name-\u00e9")
	p.IgnoresNormalization = exists("Name-E\u0301")
	p.refused(p.create(p.dir.Join("what?"), nil))
	p.refused(p.create(p.dir.Join("dot."), nil))
	names, err := p.fs.ReadDir(p.dir)
	p.check(err)
	p.RewritesNames = !slices.Contains(names, p.file.Base())
	p.RestrictsCharacters = !slices.Contains(names, "what?")
	p.RestrictsEndings = !slices.Contains(names, "dot.")
}
