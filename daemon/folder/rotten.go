package folder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// A file is rotten when its bytes are others than those recorded though its stat says that nobody wrote
// to it: the disk has changed them. That is no edit, and must not travel as one when a later scan reads
// the file, because it was renamed, say. So Verify notes the content that it found. Where that turns up
// again the record is made to say it: known bytes, which are not the head's, and which the follower
// therefore replaces. That is also how one is mended.

// damagedName is the directory, in the folder's own, for what rotten files held. Nothing but the user
// removes anything from it.
const damagedName = id.ReservedName + "/damaged"

// whyRotten is why the head is brought to a path where it was.
var whyRotten = reason.New(reason.AwaitingRepair)

// loadRotten reads what is known of rotten files.
func (e *Engine) loadRotten() error {
	all, err := e.o.Local.Rotten(e.o.ID)
	if err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range all {
		e.rotten[r.Is] = r
	}
	return nil
}

// isRotten reports whether a record says what the disk has made of a version. mu is held.
func (e *Engine) isRotten(r local.Row) bool {
	_, ok := e.rotten[r.Entry.Content]
	return ok && r.Entry.Kind == meta.File
}

// healed forgets that a file was rotten: something else is in its place. mu is held.
func (e *Engine) healed(b *local.Batch, was local.Row) {
	if r, ok := e.rotten[was.Entry.Content]; ok && was.Entry.Kind == meta.File {
		delete(e.rotten, r.Is)
		b.DropRotten(e.o.ID, r.Path)
	}
}

// knowRotten makes the records of rotten files say what was read of them now.
func (e *Engine) knowRotten(f vfs.FS, all []*found) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.rotten) == 0 {
		return nil
	}
	for _, fd := range all {
		r, ok := e.rotten[fd.disk.Entry.Content]
		if !ok || !fd.disk.Hashed || fd.disk.Entry.Kind != meta.File || r.Mending {
			continue
		}
		row, had, err := e.o.Local.Get(e.o.ID, r.Path)
		if err != nil {
			return err
		}
		if !had || row.Entry.Content != r.Was {
			continue // history has gone on
		}
		h, err := f.Open(fd.path)
		if err != nil {
			continue // it comes again
		}
		_, err = e.copyDamaged(f, fd.path, h)
		if err = errors.Join(err, h.Close()); err != nil {
			return err
		}
		if fd.path != r.Path && fd.disk.Stat.Ino == row.Stat.Ino {
			// It was renamed, and is to be recognised even if its attributes are others too: as
			// something new it would take its bytes along.
			row.Entry.Mode, row.Entry.MTime = fd.disk.Entry.Mode, fd.disk.Entry.MTime
		}
		if err := e.recordRotten(row, r, fd.disk.Entry, fd.file); err != nil {
			return err
		}
		fd.used = fd.file != 0
		e.st.postpone(fd.path, postponed{why: whyRotten})
	}
	return nil
}

// recordRotten makes the record of a rotten file say what the disk has: is, the chunks of which are in
// the file with a number, or all in packs. mu is held.
func (e *Engine) recordRotten(row local.Row, r local.Rotten, is meta.Entry, file uint64) error {
	now := row
	now.Entry.Content, now.Entry.Manifest = is.Content, is.Manifest
	now.File, now.Unpacked = file, false
	r.Mending = true
	b := e.o.Local.NewBatch()
	e.putRow(b, r.Path, now, &row)
	b.SetRotten(e.o.ID, r)
	if err := b.Commit(true); err != nil {
		return fmt.Errorf("record corrupt file %q: %w", string(r.Path), err)
	}
	e.rotten[r.Is] = r
	return nil
}

// copyDamaged keeps what a rotten file holds, and returns where.
func (e *Engine) copyDamaged(f vfs.FS, p id.Path, h vfs.Handle) (to id.Path, err error) {
	var w vfs.Handle
	to, err = keepUnder(f, damagedName, p, func(to id.Path) error {
		w, err = f.Create(to, 0o600)
		return err
	})
	if err != nil {
		return to, fmt.Errorf("save a copy of corrupt file %q: %w", string(p), err)
	}
	if err = vfs.Clone(w, h); err != nil { // the filesystem cannot, or not of this file
		if err = w.Truncate(0); err == nil {
			_, err = io.Copy(w, io.NewSectionReader(patchy{h}, 0, 1<<62))
		}
	}
	if err = errors.Join(err, w.Sync(), w.Close()); err != nil {
		return to, fmt.Errorf("save a copy of corrupt file %q: %w", string(p), errors.Join(err, f.Unlink(to)))
	}
	for d := to.Dir(); d != ""; d = d.Dir() {
		if err := f.SyncDir(d); err != nil {
			return to, fmt.Errorf("save a copy of corrupt file %q: %w", string(p), err)
		}
	}
	return to, nil
}

// patchy reads a file of which some parts cannot be read: as zeros.
type patchy struct{ vfs.Handle }

// patch is the least that a disk reads as one, in bytes.
const patch = 4096

// ReadAt implements io.ReaderAt.
func (p patchy) ReadAt(b []byte, off int64) (n int, err error) {
	n, err = p.Handle.ReadAt(b, off)
	if !errors.Is(err, syscall.EIO) {
		return n, err
	}
	for n = 0; n < len(b); {
		part := b[n:min(len(b), n+patch-int(off+int64(n))%patch)]
		m, err := p.Handle.ReadAt(part, off+int64(n))
		if errors.Is(err, syscall.EIO) {
			clear(part)
			m, err = len(part), nil
		}
		n += m
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// replaceRotten has the head brought in place of a rotten file, and keeps what the file holds, in aside.
// False: it is another file by now.
func (e *Engine) replaceRotten(ctx context.Context, f vfs.FS, p id.Path, row local.Row) (aside id.Path, ok bool, err error) {
	h, err := f.Open(p)
	if err != nil {
		return "", false, err
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	if st, err := h.Stat(); err != nil || !st.Same(row.Stat) {
		return "", false, err
	}
	n := e.o.Local.NewFile()
	b := e.o.Local.NewBatch()
	b.SetFilePath(e.o.ID, p, n)
	if err := b.Commit(false); err != nil {
		return "", false, err
	}
	is, err := e.o.Chunks.Ingest(ctx, h, row.Stat.Size, chunks.Locate(n))
	if errors.Is(err, syscall.EIO) {
		is, err = e.o.Chunks.Ingest(ctx, patchy{h}, row.Stat.Size, chunks.Pack)
		e.dropNumber(n)
		n = 0
	}
	if err == nil {
		err = e.o.Chunks.Sync(ctx)
	}
	if errors.Is(err, chunks.ErrChanged) || err == nil && is.Content == row.Entry.Content {
		e.dropNumber(n)
		return "", false, nil
	}
	if err != nil {
		return "", false, fmt.Errorf("read corrupt file %q: %w", string(p), err)
	}
	if aside, err = e.copyDamaged(f, p, h); err != nil {
		return "", false, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	now, had, err := e.o.Local.Get(e.o.ID, p)
	if err != nil || !had || !sameRecord(now, row) {
		return aside, false, err
	}
	r := local.Rotten{Path: p, Was: row.Entry.Content, Manifest: row.Entry.Manifest, Is: is.Content, Found: time.Now()}
	if err := e.recordRotten(now, r, fileEntry(row.Stat, is), n); err != nil {
		return aside, false, err
	}
	e.st.postpone(p, postponed{why: whyRotten})
	e.lookAgain()
	return aside, true, nil
}

// sound returns a change of a rotten file's attributes with the content that history has: the state machine
// takes what it names, whatever the mask says. mu is held.
func (e *Engine) sound(c meta.Change) meta.Change {
	r, ok := e.rotten[c.Entry.Content]
	if ok && c.Entry.Kind == meta.File && c.Mask&meta.FieldContent == 0 {
		c.Entry.Content, c.Entry.Manifest = r.Was, r.Manifest
	}
	return c
}

// sameRecord reports whether two records are of one version and one stat: what a change of this node
// became may have been learnt in between.
func sameRecord(a, b local.Row) bool { return a.Entry == b.Entry && a.Stat == b.Stat }

// dropNumber forgets a file number that no record names.
func (e *Engine) dropNumber(n uint64) {
	if n == 0 {
		return
	}
	b := e.o.Local.NewBatch()
	e.dropFile(b, n)
	if err := b.Commit(false); err != nil {
		e.log.Warn("failed to remove unused chunk locations", "error", err)
	}
}
