package recovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall"
	"time"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// tornDir holds damaged files, by date and path. Only the user deletes them.
const tornDir = id.ReservedName + "/torn"

// moveToTorn moves the file at from to tornDir, under the path name. It leaves a file that is open
// for writing or no longer has the stat st.
func moveToTorn(ws *workspace.Workspace, f vfs.FS, from, name id.Path, st vfs.Stat) (moved bool, err error) {
	if err := failpoint.Hit("folder/before-torn"); err != nil {
		return false, err
	}
	var lease vfs.Lease
	if h, err := f.Open(from); err == nil {
		defer h.Close()
		if l, err := h.Lease(); err == nil {
			lease = l
			defer l.Release()
		} else if errors.Is(err, vfs.ErrBusy) {
			return false, nil
		}
	}
	before, _ := f.Lstat(from)
	// Moving one name of a file changes the ctime of the others.
	isSameLink := st.Nlink > 1 && before.SameIgnoringCTime(st)
	if !before.Same(st) && !isSameLink {
		return false, nil
	}
	to, err := renameToTorn(f, from, name)
	if err != nil {
		ws.Log.Warn("failed to move aside a file that a power loss damaged", "path", name, "error", err)
		return false, nil
	}
	now, _ := f.Lstat(to)
	wasOpened := lease != nil && !lease.Held()
	if !now.SameIgnoringCTime(st) || wasOpened {
		if f.Rename(to, from, vfs.NoReplace) == nil {
			return false, nil
		}
	}
	ws.Log.Warn("a power loss damaged a file; restoring its committed version", "path", name, "damaged_copy", to)
	// The old directory goes first. Otherwise another power loss could keep both names, and the new ctime
	// would make the damage look like the user's edit.
	for _, dir := range []id.Path{from.Dir(), to.Dir()} {
		if err := f.SyncDir(dir); err != nil {
			return true, fmt.Errorf("move %q aside: %w", name, err)
		}
	}
	return true, nil
}

// renameToTorn adds a number to the date if the name is taken.
func renameToTorn(f vfs.FS, from, name id.Path) (to id.Path, err error) {
	today := tornDir + "/" + time.Now().UTC().Format(time.DateOnly)
	for dir, n := today, 2; ; dir, n = fmt.Sprintf("%s-%d", today, n), n+1 {
		to = id.Path(dir) + "/" + name
		if err = vfs.Mkdirs(f, to.Dir()); err == nil {
			err = f.Rename(from, to, vfs.NoReplace)
		}
		nameTaken := errors.Is(err, fs.ErrExist) || errors.Is(err, syscall.ENOTDIR)
		if !nameTaken || n > 1000 {
			return to, err
		}
	}
}

// Damaged implements pull.Options.Damaged. It moves a displaced file to tornDir if it has not been
// touched since a power loss, and is no newer than the version that it should contain.
func (g *Guard) Damaged(_ context.Context, file materialize.DisplacedFile, _ vfs.Handle) (bool, error) {
	g.mu.Lock()
	state := g.state
	g.mu.Unlock()
	if file.Stat.Kind != vfs.File || state.Boot == "" || changeTime(file.Stat) > state.Checked {
		return false, nil
	}
	view := g.ws.Machine.View()
	defer view.Close()
	head := view.In(g.ws.ID).Entries()
	modTime := reconcile.AttributesOf(file.Stat).ModTime
	known := file.Stat.MTime == file.Was.ModTime
	for v := range head.Versions(file.WasVersion.ID) {
		known = known || modTime == v.ModTime
	}
	if !known {
		return false, head.Err()
	}
	f, err := g.ws.Open()
	if err != nil {
		return false, err
	}
	defer f.Close()
	return moveToTorn(g.ws, f, file.File, file.Path, file.Stat)
}

// sectorSize is the smallest unit that a disk writes, in bytes. An unwritten sector reads as zeros.
const sectorSize = 512

// pageSize is the unit in which a system writes a file back to the disk, in bytes, or a divisor of it. A file whose
// last pages were not written ends at a multiple of it.
const pageSize = 4096

// looksDamaged reports whether a file is empty, ends with a whole page or ends in zeros, unlike its recorded version.
// Zeros count if they fill the last sector, or are all that was added to the recorded version.
func looksDamaged(ctx context.Context, ws *workspace.Workspace, f vfs.FS, s sighting, r local.Row) bool {
	if r.Kind != entry.File || s.stat.Size == 0 {
		return r.Size > 0
	}
	if s.stat.Size%pageSize == 0 && r.Size%pageSize != 0 {
		return true
	}
	if !fileEndsInZeros(f, s) && !grewByZeros(f, s, r) {
		return false
	}
	var last chunks.Row
	for row, err := range ws.Chunks.Rows(ctx, workspace.FileOf(r.Content), nil) {
		if err != nil {
			return true
		}
		last = row
	}
	tail, err := ws.Chunks.Get(ctx, last.ID, chunks.Chunk, nil)
	return err != nil || !endsInZeros(tail, r.Size)
}

// looksIncomplete is like looksDamaged and hasNewGap for a file that has no recorded version.
func looksIncomplete(f vfs.FS, s sighting) bool {
	return s.stat.Size%pageSize == 0 || fileEndsInZeros(f, s) || fileHasGap(f, s)
}

// gapWindow is how many bytes at the end of a file are searched for a gap. That bounds the delay of a start. The end is
// what most saves write last.
const gapWindow = 1 << 20

// hasNewGap reports whether a file has a gap, although its recorded version is not known to have one.
func hasNewGap(ctx context.Context, ws *workspace.Workspace, f vfs.FS, s sighting, r local.Row) bool {
	if !fileHasGap(f, s) {
		return false
	}
	for row, err := range ws.Chunks.Rows(ctx, workspace.FileOf(r.Content), nil) {
		if err != nil {
			return true
		}
		if row.Offset+int64(row.Len) <= r.Size-gapWindow {
			continue
		}
		data, err := ws.Chunks.Get(ctx, row.ID, chunks.Chunk, nil)
		if err == nil && hasGap(data, row.Offset) {
			return false
		}
	}
	return true
}

// fileHasGap is false if the file cannot be read.
func fileHasGap(f vfs.FS, s sighting) bool {
	tail, ok := readTail(f, s, gapWindow)
	return ok && hasGap(tail, s.stat.Size-int64(len(tail)))
}

// hasGap reports whether data, which starts at offset in its file, has a gap: a page whose last sector has only zeros.
// A system may write pages in any order, so a power loss can leave one unwritten in the middle of a file. Such a page
// starts with the old content, if the save has appended to the file.
func hasGap(data []byte, offset int64) bool {
	var zeros [sectorSize]byte
	firstEnd := pageSize - int(offset%pageSize)
	for end := firstEnd; end <= len(data); end += pageSize {
		if bytes.HasSuffix(data[:end], zeros[:]) {
			return true
		}
	}
	return false
}

// fileEndsInZeros is false if the file cannot be read.
func fileEndsInZeros(f vfs.FS, s sighting) bool {
	tail, ok := readTail(f, s, sectorSize)
	return ok && endsInZeros(tail, s.stat.Size)
}

// grewByZeros reports whether a file consists of its recorded version and a few zeros. That is what remains of a short
// append if the disk got the new size, but not the new last sector. fileEndsInZeros misses it, because that sector still
// starts with the old content. The result is false if the file cannot be read.
func grewByZeros(f vfs.FS, s sighting, r local.Row) bool {
	added := s.stat.Size - r.Size
	if added <= 0 || added >= sectorSize {
		return false
	}
	tail, ok := readTail(f, s, added)
	if !ok || !bytes.Equal(tail, make([]byte, added)) {
		return false
	}
	// The zeros alone prove nothing: an intact zip file, and so an Office document, always ends in a few.
	h, err := f.Open(s.path)
	if err != nil {
		return false
	}
	defer h.Close()
	hash := blake3.New()
	if _, err := io.CopyN(hash, h, r.Size); err != nil {
		return false
	}
	return id.Digest(hash.Sum(nil)) == r.Hash
}

// readTail returns at most size bytes from the end of a file, and reports whether it could read them.
func readTail(f vfs.FS, s sighting, size int64) (tail []byte, ok bool) {
	h, err := f.Open(s.path)
	if err != nil {
		return nil, false
	}
	defer h.Close()
	tail = make([]byte, min(s.stat.Size, size))
	n, _ := h.ReadAt(tail, s.stat.Size-int64(len(tail)))
	return tail, n == len(tail)
}

// endsInZeros reports whether the last sector of a file with the given tail and size has only zeros.
func endsInZeros(tail []byte, size int64) bool {
	zeros := len(tail) - len(bytes.TrimRight(tail, "\x00"))
	inLastSector := int((size-1)%sectorSize + 1)
	return zeros >= min(len(tail), inLastSector)
}

// readContent returns the content of a file or symlink, without its manifest.
func readContent(ctx context.Context, f vfs.FS, p id.Path, st vfs.Stat) (c entry.Content, err error) {
	if st.Kind == vfs.Symlink {
		c.Target, err = f.Readlink(p)
		return c, err
	}
	h, err := f.Open(p)
	if err != nil {
		return c, err
	}
	defer h.Close()
	hash := blake3.New()
	for ctx.Err() == nil {
		if _, err := io.CopyN(hash, h, 4<<20); errors.Is(err, io.EOF) {
			return entry.Content{Size: st.Size, Hash: id.Digest(hash.Sum(nil))}, nil
		} else if err != nil {
			return c, err
		}
	}
	return c, ctx.Err()
}

func sameContent(a, b entry.Content) bool { return a.Hash == b.Hash && a.Target == b.Target }

// diskTime returns the time in Unix nanoseconds, by the filesystem's clock if it can be written to.
func diskTime(f vfs.FS) int64 {
	p := tmpDir.Join("now")
	_ = f.Unlink(p)
	if h, err := f.Create(p, 0o600); err == nil {
		defer func() {
			_ = h.Close()
			_ = f.Unlink(p)
		}()
		if st, err := h.Stat(); err == nil {
			return changeTime(st)
		}
	}
	return time.Now().UnixNano()
}
