// Package workspace gives the components of a folder access to its directory and to the node's stores.
package workspace

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	mathrand "math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/trace"
	"github.com/lockstep-sync/lockstep/internal/attrs"
	"github.com/lockstep-sync/lockstep/internal/diskfull"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
)

// Workspace is one folder on this node. It is safe for concurrent use once its fields are set.
type Workspace struct {
	ID      id.Folder
	Root    string // absolute path
	Self    id.Node
	Machine *meta.StateMachine
	Local   *local.DB
	Chunks  *chunks.Store
	Log     *slog.Logger
	Trace   *trace.Log // may be nil
	// OpenRoot opens a directory without checking its marker.
	OpenRoot func(root string) (vfs.FS, error)
	// Room fails if the home's disk is too full even for metadata.
	Room func() error
	// Reserve is the free space that incoming files leave on the folder's disk.
	Reserve vfs.Reserve
	// CacheRoom returns how many more bytes fit in the node's cache, and Online reports whether a peer
	// is connected. If CacheRoom is nil, everything is packed as on a keeper.
	CacheRoom func() int64
	Online    func(id.Node) bool
	// IsKeeper, if set, reports whether this node stores the folder's whole history.
	IsKeeper func() bool
	// HeldBack, if set, reports whether a checkpoint keeps the folder's history on this node.
	HeldBack func() bool
	// SharedAttrs has the optional attributes that the folder syncs. Privileged is true if this node
	// applies those that need root.
	SharedAttrs attrs.Scope
	Privileged  bool
	// LocalPermissions is true if this node neither sends nor applies modes.
	LocalPermissions bool
	// Guest is true if the folder is another person's. Trusted is true if that person may then install
	// symlinks, Git directories and executable files.
	Guest, Trusted bool
	// CheckDatabase examines each snapshot of a database. It is required if the folder can contain one.
	CheckDatabase sqlite.Checker
	// Databases has the databases that were seen in use since the folder started.
	Databases sqlite.Known
	damageMu  sync.Mutex
	// Installs tells whether the install journals may have changed.
	Installs Installs
	// AsideNoted has a value after NoteAside. It may be nil.
	AsideNoted chan struct{}

	capabilities atomic.Pointer[vfs.Capabilities]
	probed       atomic.Bool
	reflinks     atomic.Pointer[bool] // nil until CanReflink knows
	growth       growth
	syncer       attrs.Syncer
}

// Do runs fn with exclusive access to the synced tree and the outbox, and returns its error. Syncing
// stops meanwhile, so fn must be brief. It must not call Do.
type Do func(ctx context.Context, fn func() error) error

// Open opens the root and checks its marker, so that an unmounted disk never looks like a deletion.
// Close it promptly, or the disk cannot be unmounted.
func (w *Workspace) Open() (vfs.FS, error) {
	f, err := w.OpenRoot(w.Root)
	if err != nil {
		return nil, err
	}
	if err := watcher.CheckOpened(f, w.ID); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if known, ok := f.(selfDescribing); ok && w.probed.Load() && w.withSettings(known.Capabilities()) != w.Capabilities() {
		return nil, errors.Join(ErrOtherFilesystem, f.Close())
	}
	return vfs.Adapt(f, w.Capabilities()), nil
}

// selfDescribing is a root that cannot be probed, because it is read-only.
type selfDescribing interface{ Capabilities() vfs.Capabilities }

// ErrOtherFilesystem means that a read-only root has moved to another kind of filesystem since Probe.
var ErrOtherFilesystem = fmt.Errorf("%w: another kind of filesystem was mounted", watcher.ErrRootMissing)

// OpenFile opens a file for reading.
func (w *Workspace) OpenFile(p id.Path) (vfs.Handle, error) {
	f, err := w.Open()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Open(p)
}

// CheckRoot returns an error that wraps watcher.ErrRootMissing if the root or its marker is gone.
func (w *Workspace) CheckRoot() error {
	return watcher.CheckRoot(func() (vfs.FS, error) { return w.OpenRoot(w.Root) }, w.ID)
}

// Probe measures the filesystem's capabilities. If the disk is full or read-only, they stay as they were.
func (w *Workspace) Probe() {
	w.reflinks.Store(nil)
	f, err := w.OpenRoot(w.Root)
	if err != nil {
		return
	}
	defer f.Close()
	tmp := id.Path(id.ReservedName).Join("tmp")
	_ = f.Mkdir(tmp, 0o700)
	if known, ok := f.(selfDescribing); ok {
		w.SetCapabilities(known.Capabilities())
		w.probed.Store(true)
		return
	}
	if c, err := vfs.Probe(f, tmp.Join("probe")); err == nil {
		w.SetCapabilities(c)
	} else {
		w.Log.Info("cannot test the filesystem; assuming that it has not changed", "error", err)
	}
}

// Capabilities describes the folder's filesystem. It does not change while the folder's loop runs.
func (w *Workspace) Capabilities() vfs.Capabilities {
	if c := w.capabilities.Load(); c != nil {
		return w.withSettings(*c)
	}
	return w.withSettings(vfs.Capabilities{})
}

// withSettings returns c with the part that the user chooses.
func (w *Workspace) withSettings(c vfs.Capabilities) vfs.Capabilities {
	c.LocalPermissions = w.LocalPermissions
	return c
}

// SetCapabilities sets the result of Capabilities.
func (w *Workspace) SetCapabilities(c vfs.Capabilities) { w.capabilities.Store(&c) }

// FoldsNames reports whether the filesystem ignores case or Unicode normalization.
func (w *Workspace) FoldsNames() bool { return w.Capabilities().FoldsNames() }

// coarseTick exceeds the lag of a kernel's coarse clock, which is two ticks at 100 Hz.
const coarseTick = 24 * time.Millisecond

// AwaitTimestamp waits until another write to a file would change its ctime. Call it before hashing.
func (w *Workspace) AwaitTimestamp(st vfs.Stat) { awaitTimestamp(w.Capabilities(), st, time.Now()) }

// awaitTimestamp is AwaitTimestamp for a stat that was taken by the given time. The ctime is at least
// as old as the stat, even if a wrong clock puts it in the future.
func awaitTimestamp(c vfs.Capabilities, st vfs.Stat, taken time.Time) {
	age := time.Since(time.Unix(0, st.CTime))
	tick := coarseTick + c.Precision
	// Without a real ctime, a time in the future was set by a program, and the next write replaces it.
	setByProgram := c.NoCTime && age <= -tick
	if !c.FineClock && age < tick && !setByProgram {
		time.Sleep(tick - max(age, time.Since(taken)))
	}
}

// AwaitTick is like AwaitTimestamp for all the stats that were taken by the given time. It waits only
// if timestamps are coarse, and does not depend on a file server's clock.
func (w *Workspace) AwaitTick(taken time.Time) {
	if c := w.Capabilities(); c.CoarseTimes() {
		time.Sleep(coarseTick + c.Precision - time.Since(taken))
	}
}

// IsRacy reports whether a write at about this time could leave a file with the stat st. Such a file
// must be read again. The margin allows for a slow install and for a file server's clock.
func (w *Workspace) IsRacy(st vfs.Stat) bool {
	return st.Kind == vfs.File && w.Capabilities().CoarseTimes() && time.Since(st.MTime.Time()).Abs() < 5*time.Minute
}

// DropFile forgets that a numbered file holds chunks. It does nothing if file is 0.
func (w *Workspace) DropFile(b *local.Batch, file uint64) {
	if file == 0 {
		return
	}
	b.DropFile(file)
	if err := w.Chunks.Files().Drop(file); err != nil {
		// A stale location fails verification when it is read, and is dropped then.
		w.Log.Debug("failed to remove chunk locations", "file", file, "error", err)
	}
}

// Store durably stores content that is not in the folder. The caller must hold a lease on the chunk
// store until it has queued a command that refers to the content.
func (w *Workspace) Store(ctx context.Context, r io.ReaderAt, size int64) (chunks.File, error) {
	if err := w.Room(); err != nil {
		return chunks.File{}, err
	}
	f, err := w.Chunks.Ingest(ctx, r, size, chunks.Pack)
	if err != nil {
		return chunks.File{}, err
	}
	return f, w.Chunks.Sync(ctx)
}

// Every returns a reader that calls fn before the first read and every 4 MiB, and fails if fn does.
func Every(r io.ReaderAt, fn func() error) io.ReaderAt { return &intervalReader{source: r, fn: fn} }

type intervalReader struct {
	source io.ReaderAt
	fn     func() error
	read   atomic.Int64
}

// ReadAt implements io.ReaderAt.
func (r *intervalReader) ReadAt(b []byte, off int64) (int, error) {
	const interval = 4 << 20
	n := int64(len(b))
	if total := r.read.Add(n); total == n || total%interval < n {
		if err := r.fn(); err != nil {
			return 0, err
		}
	}
	return r.source.ReadAt(b, off)
}

// HasStat reports whether an open file still has the given stat.
func HasStat(h vfs.Handle, want vfs.Stat) bool {
	st, err := h.Stat()
	return err == nil && st.Same(want)
}

// NewIDs returns a generator of entry IDs and version names, for use by one goroutine and for one folder.
// The first half counts up from a random value, so that entries that are created together are stored
// together. The second half is random, so that the other party of a share cannot take an ID first.
func NewIDs() func() [16]byte {
	var seed [32]byte
	_, _ = rand.Read(seed[:]) // never fails
	random := mathrand.NewChaCha8(seed)
	counter := random.Uint64()
	return func() (next [16]byte) {
		counter++
		binary.BigEndian.PutUint64(next[:8], counter)
		binary.BigEndian.PutUint64(next[8:], random.Uint64())
		return next
	}
}

// FileOf converts content to the chunk store's form.
func FileOf(c entry.Content) chunks.File {
	return chunks.File{Size: c.Size, Content: c.Hash, Manifest: c.Manifest}
}

// ContentOf is the inverse of FileOf.
func ContentOf(f chunks.File) entry.Content {
	return entry.Content{Size: f.Size, Hash: f.Content, Manifest: f.Manifest}
}

// StatOf returns the kind, size and mtime that an entry has on disk.
func StatOf(e entry.Entry) vfs.Stat {
	st := vfs.Stat{Size: e.Size, MTime: e.ModTime}
	switch e.Kind {
	case entry.File:
		st.Kind = vfs.File
	case entry.Dir:
		st.Kind = vfs.Dir
	case entry.Symlink:
		st.Kind = vfs.Symlink
	}
	return st
}

// Lstat is like f.Lstat, but treats a path below a symlink as absent.
func Lstat(f vfs.DirCache, p id.Path) (vfs.Stat, error) {
	st, err := f.Lstat(p)
	if IsGone(err) {
		return vfs.Stat{}, nil
	}
	return st, err
}

// Readlink returns the target of the symlink at p whose stat st was taken by the given time. ok is false if
// it cannot be read, which err explains, or if it no longer has the path afterwards. A record that paired
// st with another link's target would never be corrected, because a scan compares only stats.
func (w *Workspace) Readlink(f vfs.FS, p id.Path, st vfs.Stat, taken time.Time) (target string, ok bool, err error) {
	// A replacement in the same tick could reuse the inode, and so have the same stat.
	awaitTimestamp(w.Capabilities(), st, taken)
	target, readErr := f.Readlink(p)
	after, err := f.Lstat(p)
	switch {
	case IsGone(err):
		return "", false, nil
	case err != nil:
		return "", false, err
	case !after.Same(st):
		return "", false, nil
	case readErr != nil:
		return "", false, readErr
	}
	return target, true, nil
}

// IsGone reports whether err means that a path or one of its directories no longer exists.
func IsGone(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, vfs.ErrEscape)
}

// Flush makes the content of one of the user's files durable. Filesystems that cannot be written,
// such as ISO 9660, have no such operation and need none.
func Flush(h vfs.Handle) error {
	if err := h.Sync(); !errors.Is(err, syscall.EINVAL) {
		return err
	}
	return nil
}

// IsDiskFull reports whether err means that space, inodes or a quota ran out.
func IsDiskFull(err error) bool {
	return diskfull.Is(err)
}

// IOReason describes err with the given code, or with DiskFull if that applies.
func IOReason(code reason.Code, err error) *reason.Reason {
	if IsDiskFull(err) {
		code = reason.DiskFull.Code()
	}
	r := &reason.Reason{Code: code, Detail: err.Error()}
	if errors.Is(err, fs.ErrPermission) {
		r.Cause = reason.PermissionDenied()
	}
	return r
}
