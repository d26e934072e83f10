package drive

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive/ondemand"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/home/readcache"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// maxUnpurged limits the versions that a Reader remembers not to be purged.
const maxUnpurged = 256

// ReaderOptions holds the dependencies of a Reader.
type ReaderOptions struct {
	Machine *meta.StateMachine
	Chunks  *chunks.Store
	Cache   *readcache.Cache
	// Puller supplies what neither of those has.
	Puller fetch.Puller
	// Folder returns the folder that a request names.
	Folder func(name string) (meta.Folder, error)
	// Pause returns the pause that keeps a folder's content from being pulled, or nil.
	Pause func(id.Folder) *reason.Reason
}

// Reader reads ranges of files, whether or not this machine has their content. It takes no lease, so a version
// may become unavailable while a client has it open. It is safe for concurrent use.
type Reader struct {
	opts    ReaderOptions
	fetcher *ondemand.Fetcher
	// background is the fetcher for reads that nobody waits for. It reads no backups.
	background *ondemand.Fetcher
	photos     *thumbnail.Cache

	mu       sync.Mutex
	unpurged map[versionInEpoch]bool
}

type versionInEpoch struct {
	epoch   readcache.Epoch
	entry   entry.ID
	version entry.VersionID
}

// NewReader returns a Reader, which must be closed before the stores are.
func NewReader(o ReaderOptions) *Reader {
	return &Reader{
		opts: o, fetcher: ondemand.New(o.Chunks, o.Cache, o.Puller),
		background: ondemand.New(o.Chunks, o.Cache, withoutBackups{o.Puller}),
		photos:     thumbnail.NewCache(), unpurged: make(map[versionInEpoch]bool),
	}
}

// Close stops reading ahead, and waits until that is done.
func (r *Reader) Close() {
	r.fetcher.Close()
	r.background.Close()
}

// Read handles api.OpDriveRead. It calls start only when it has the first byte.
func (r *Reader) Read(ctx context.Context, req api.DriveReadRequest, start func(api.CatInfo) io.Writer) error {
	f, err := r.opts.Folder(req.Folder)
	if err != nil {
		return err
	}
	info := api.CatInfo{Size: lengthWithin(req.File, req.Offset, req.Length)}
	w := lateWriter(sync.OnceValue(func() io.Writer { return start(info) }))
	path := req.Path
	if path == "" {
		path = req.File.Name
	}
	if err := r.read(ctx, f.ID, req.File, string(path), req.Offset, req.Length, w); err != nil {
		return err
	}
	w() // Nothing has been written if the range is empty.
	return nil
}

// A lateWriter gets its destination when it is needed.
type lateWriter func() io.Writer

func (w lateWriter) Write(b []byte) (int, error) { return w().Write(b) }

// ReadTo writes length bytes of a file from offset, or fewer if the file ends first. All of them are verified.
// It fails with reason.DriveUnavailable or reason.DrivePaused if content cannot be fetched, and with
// reason.DrivePurged.
func (r *Reader) ReadTo(ctx context.Context, f id.Folder, file api.DriveEntry, offset, length int64, w io.Writer) error {
	return r.read(ctx, f, file, string(file.Name), offset, length, w)
}

func lengthWithin(file api.DriveEntry, offset, length int64) int64 {
	if offset >= file.Size {
		return 0
	}
	return min(length, file.Size-offset)
}

func (r *Reader) read(ctx context.Context, f id.Folder, file api.DriveEntry, path string, offset, length int64, w io.Writer) error {
	if offset < 0 || length < 0 {
		return api.Usagef("the offset and length of a read must not be negative")
	}
	content, err := r.contentOf(f, file, path)
	if err != nil {
		return err
	}
	return r.fetch(ctx, content, path, offset, lengthWithin(file, offset, length), w)
}

// fetch writes a range that is within the file.
func (r *Reader) fetch(ctx context.Context, file ondemand.File, path string, offset, length int64, w io.Writer) error {
	err := r.fetcher.Read(ctx, file, offset, offset+length, w)
	if errors.Is(err, ondemand.ErrUnavailable) {
		if pause := r.opts.Pause(file.Epoch.Folder); pause != nil {
			return reason.Because(reason.DrivePaused(path), pause)
		}
		return reason.Errorf(reason.DriveUnavailable(path), "cannot read %q: %w", path, err)
	}
	return err
}

// contentOf refuses a version that has been purged since it was opened. Checkpoints may still hold its chunks,
// which must not come back into the cache.
func (r *Reader) contentOf(f id.Folder, file api.DriveEntry, path string) (ondemand.File, error) {
	switch {
	case file.Kind == api.DriveDirectory:
		return ondemand.File{}, reason.Errorf(reason.DriveIsDirectory(path), "%q is a directory", path)
	case file.Kind != api.DriveFile:
		return ondemand.File{}, api.Usagef("%q is not a file", path)
	}
	e, version, err := ParseIDs(file)
	if err != nil {
		return ondemand.File{}, err
	}
	v := r.opts.Machine.View()
	defer v.Close()
	folder, exists, err := v.Folder(f)
	if err != nil {
		return ondemand.File{}, err
	}
	if !exists || folder.Removed {
		return ondemand.File{}, reason.Errorf(reason.UnknownFolder(), "the folder of %q has been removed", path)
	}
	copies, err := v.Keepers(f).Replication()
	if err != nil {
		return ondemand.File{}, err
	}
	content := ondemand.File{
		File:  chunks.File{Size: file.Size, Content: file.Hash, Manifest: file.Manifest},
		Epoch: readcache.Epoch{Folder: f, Purges: folder.Purges},
		Entry: e, IsInBackup: !copies.SoleBackup.IsZero(),
	}
	key := versionInEpoch{content.Epoch, e, version}
	if folder.Purges == 0 || r.knowsUnpurged(key) {
		return content, nil
	}
	entries := v.In(f).Entries()
	for x := range entries.Records(e, entries.Revision(e)) {
		if x.Version.Version != version {
			continue
		}
		if x.Purged {
			return content, reason.Errorf(reason.DrivePurged(path), "the content of %q was purged", path)
		}
		r.noteUnpurged(key)
		return content, nil
	}
	content.Uncached = true // It is queued, or it was pruned and a purge may have been meant for it.
	return content, entries.Err()
}

func (r *Reader) knowsUnpurged(key versionInEpoch) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unpurged[key]
}

func (r *Reader) noteUnpurged(key versionInEpoch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unpurged) == maxUnpurged {
		clear(r.unpurged)
	}
	r.unpurged[key] = true
}
