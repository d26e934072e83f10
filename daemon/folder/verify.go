package folder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control/render"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// verifyPage is how many records are looked at between two notes of how far it is.
	verifyPage = 256
	// verifyWorkers is how many files are read at once: while one is hashed the disk has work.
	verifyWorkers = 2
	// verifyPiece is how many bytes are read at once.
	verifyPiece = 1 << 20
	// mendTime bounds the waiting for one file to be replaced, beyond what it takes to receive it.
	mendTime = time.Minute
)

// VerifyOptions of Verify. Pace, Page and Found are required.
type VerifyOptions struct {
	After  id.Path // it goes on behind this path; "" is the beginning
	Repair bool    // replace what is damaged
	Pace   chunks.Pace
	// Page is told how far it is.
	Page func(VerifiedPage) error
	// Found is told of each damaged file, one at a time.
	Found func(DamagedFile) error
}

// VerifiedPage counts some files in a row.
type VerifiedPage struct {
	Last  id.Path // the last one
	Files int     // that were read, and are what was recorded, or damaged
	Bytes int64
	// Changed are files that somebody is changing, or has changed and this node has not read yet: they
	// are work in progress.
	Changed int
}

// DamagedFile is a file whose bytes are not what was recorded, though nobody wrote to it.
type DamagedFile struct {
	Path   id.Path
	Reason string
	// Mended: the head is in its place; Aside is where what it held is, "" if that was not kept.
	Mended bool
	Aside  id.Path
	Why    string // it is not mended
}

// Verify reads every file of the disk and compares it with what was recorded of it. What the user
// changes meanwhile is left alone.
func (e *Engine) Verify(ctx context.Context, o VerifyOptions) (err error) {
	if err := e.running(ctx); err != nil && !errors.Is(err, ErrPaused) {
		return err
	}
	if o.After == "" {
		if err := e.forgetHealed(); err != nil {
			return err
		}
	}
	f, err := e.openFS()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for at := o.After; ; {
		v := &verifying{e: e, o: o, fs: f}
		err := e.o.Local.From(e.o.ID, at, func(p id.Path, r local.Row) error {
			if len(v.rows) == verifyPage {
				return errStop
			}
			v.rows = append(v.rows, recorded{p, r})
			return nil
		})
		if err != nil && !errors.Is(err, errStop) {
			return err
		}
		if len(v.rows) == 0 {
			return nil
		}
		if err := v.run(ctx); err != nil {
			return err
		}
		at = v.page.Last
	}
}

// recorded is a path with its record.
type recorded struct {
	path id.Path
	row  local.Row
}

// verifying is the look at one page of records.
type verifying struct {
	e    *Engine
	o    VerifyOptions
	fs   vfs.FS
	rows []recorded
	next atomic.Int64

	mu   sync.Mutex // guards what follows
	page VerifiedPage
	bad  []DamagedFile
	err  error
}

func (v *verifying) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var g sync.WaitGroup
	for range min(verifyWorkers, len(v.rows)) {
		g.Go(func() {
			vfs.WithLowIOPriority(func() {
				for n := v.next.Add(1); n <= int64(len(v.rows)) && ctx.Err() == nil; n = v.next.Add(1) {
					if err := v.one(ctx, v.rows[n-1]); err != nil {
						v.mu.Lock()
						v.err = errors.Join(v.err, err)
						v.mu.Unlock()
						cancel()
					}
				}
			})
		})
	}
	g.Wait()
	if v.err != nil {
		return v.err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	for _, d := range v.bad {
		if v.o.Repair && d.Why == "" {
			var err error
			if d.Mended, d.Why, err = v.e.mended(ctx, d.Path); err != nil {
				return err
			}
		}
		if err := v.o.Found(d); err != nil {
			return err
		}
	}
	v.page.Last = v.rows[len(v.rows)-1].path
	return v.o.Page(v.page)
}

func (v *verifying) one(ctx context.Context, x recorded) error {
	if x.row.Entry.Kind != meta.File || x.row.Stat.Kind != vfs.File {
		return nil
	}
	state, reason, err := v.e.verifyFile(ctx, v.fs, x, v.o.Pace)
	if err != nil {
		return fmt.Errorf("verify %q: %w", string(x.path), err)
	}
	d := DamagedFile{Path: x.path, Reason: reason}
	if state == fileDamaged && v.o.Repair {
		if d.Why, d.Aside, err = v.e.beginMending(ctx, v.fs, x); err != nil {
			return fmt.Errorf("repair %q: %w", string(x.path), err)
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	switch state {
	case fileChanged:
		v.page.Changed++
		return nil
	case fileDamaged:
		v.bad = append(v.bad, d)
	}
	v.page.Files++
	v.page.Bytes += x.row.Stat.Size
	return nil
}

// beginMending has a damaged file replaced, or says why it cannot be.
func (e *Engine) beginMending(ctx context.Context, f vfs.FS, x recorded) (why string, aside id.Path, err error) {
	if e.o.Paused {
		return "the folder is paused on this node", "", nil
	}
	e.mu.Lock()
	known := e.isRotten(x.row)
	e.mu.Unlock()
	if known { // it waits for its content already
		e.lookAgain()
		return "", "", nil
	}
	aside, ok, err := e.replaceRotten(ctx, f, x.path, x.row)
	switch {
	case diskFull(err):
		return "there is not enough space to save a copy of the corrupt file", "", nil
	case err != nil:
		return "", "", err
	case !ok:
		return "it was changed during the repair", aside, nil
	}
	return "", aside, nil
}

// mended waits until the head is in place of a rotten file, or says what that waits for.
func (e *Engine) mended(ctx context.Context, p id.Path) (ok bool, why string, err error) {
	begun := time.Now()
	err = e.until(ctx, func() (bool, error) {
		row, had, err := e.o.Local.Get(e.o.ID, p)
		if err != nil {
			return false, err
		}
		e.mu.Lock()
		left := had && e.isRotten(row)
		e.mu.Unlock()
		if !left {
			ok = true
			return true, nil
		}
		d, _, is := e.st.of(p)
		if is && (d.missing || d.blocked != nil || time.Since(begun) > mendTime && d.why != whyFollow) {
			why = render.Text(d.why)
			return true, nil
		}
		return false, nil
	})
	return ok, why, err
}

// forgetHealed drops what is known of rotten files whose records have gone on.
func (e *Engine) forgetHealed() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	b := e.o.Local.NewBatch()
	for is, r := range e.rotten {
		row, had, err := e.o.Local.Get(e.o.ID, r.Path)
		if err != nil {
			b.Discard()
			return err
		}
		if !had || row.Entry.Content != r.Is && row.Entry.Content != r.Was {
			delete(e.rotten, is)
			b.DropRotten(e.o.ID, r.Path)
		}
	}
	return b.Commit(false)
}

// fileState is how a file is found.
type fileState int

const (
	fileSound fileState = iota
	fileChanged
	fileDamaged
)

// verifyFile compares a file with its record.
func (e *Engine) verifyFile(ctx context.Context, f vfs.FS, x recorded, pace chunks.Pace) (s fileState, reason string, err error) {
	h, err := f.Open(x.path)
	if err != nil {
		return fileChanged, "", nil // status lists what cannot be opened
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	if !unchanged(h, x.row) {
		return fileChanged, "", nil
	}
	vfs.DropCache(h)
	sum, err := hashSlowly(ctx, h, x.row.Stat.Size, pace)
	switch {
	case ctx.Err() != nil:
		return 0, "", context.Cause(ctx)
	case errors.Is(err, errPaced):
		return 0, "", err
	case !unchanged(h, x.row):
		return fileChanged, "", nil
	case err != nil:
		return fileDamaged, fmt.Sprintf("it cannot be read: %v", err), nil
	}
	e.mu.Lock()
	known := e.isRotten(x.row)
	e.mu.Unlock()
	switch {
	case sum == x.row.Entry.Content && known:
		return fileDamaged, "it is corrupt, and its committed version has not arrived yet", nil
	case sum == x.row.Entry.Content:
		return fileSound, "", e.soundAgain(x)
	}
	return e.confirmRotten(ctx, h, x, sum, pace)
}

// unchanged reports whether an open file is as it was recorded.
func unchanged(h vfs.Handle, row local.Row) bool {
	st, err := h.Stat()
	return err == nil && st.Same(row.Stat)
}

// confirmRotten looks again at a file whose bytes are not those recorded. A program that has it mapped may
// write to it without a trace in its times, until they are next written to the disk. So nothing is called
// damaged where the system does not tell whether a file is in use: what is there may be the user's newest.
func (e *Engine) confirmRotten(ctx context.Context, h vfs.Handle, x recorded, sum id.Digest, pace chunks.Pace) (fileState, string, error) {
	if !unused(h) || h.Sync() != nil {
		return fileChanged, "", nil
	}
	again, err := hashSlowly(ctx, h, x.row.Stat.Size, pace)
	if err != nil {
		return fileChanged, "", errors.Join(context.Cause(ctx), pacedOnly(err))
	}
	if again == x.row.Entry.Content {
		e.log.Warn("two reads of a file returned different data; the disk or memory may be failing", "path", x.path)
		return fileSound, "", nil
	}
	if again != sum || !unused(h) || !unchanged(h, x.row) {
		return fileChanged, "", nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	now, had, err := e.o.Local.Get(e.o.ID, x.path)
	if err != nil || !had || !sameRecord(now, x.row) {
		return fileChanged, "", err
	}
	r := local.Rotten{Path: x.path, Was: x.row.Entry.Content, Manifest: x.row.Entry.Manifest, Is: sum, Found: time.Now()}
	b := e.o.Local.NewBatch()
	b.SetRotten(e.o.ID, r)
	if err := b.Commit(true); err != nil {
		return 0, "", err
	}
	e.rotten[sum] = r
	e.log.Error("a file is corrupt: its content changed without a write", "path", x.path, "was", r.Was, "is", r.Is)
	return fileDamaged, "it is corrupt: its content changed without a write", nil
}

// soundAgain forgets that a file was rotten, if it is as it was by now.
func (e *Engine) soundAgain(x recorded) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	for is, r := range e.rotten {
		if r.Path == x.path && r.Was == x.row.Entry.Content {
			delete(e.rotten, is)
			b := e.o.Local.NewBatch()
			b.DropRotten(e.o.ID, r.Path)
			return b.Commit(false)
		}
	}
	return nil
}

// inUse reports whether a program has a file open for writing, as far as the system tells.
func inUse(h vfs.Handle) bool {
	l, err := h.Lease()
	if err == nil {
		l.Release()
	}
	return errors.Is(err, vfs.ErrBusy)
}

// unused reports whether it is certain that no program has a file open for writing, or mapped.
func unused(h vfs.Handle) bool {
	l, err := h.Lease()
	if err == nil {
		l.Release()
	}
	return err == nil
}

// errPaced is matched by what the pace returned.
var errPaced = errors.New("interrupted while reading a file")

func pacedOnly(err error) error {
	if errors.Is(err, errPaced) {
		return err
	}
	return nil
}

// hashSlowly is the content's hash, read at a pace.
func hashSlowly(ctx context.Context, r io.ReaderAt, size int64, pace chunks.Pace) (sum id.Digest, err error) {
	h := blake3.New()
	buf := pieces.Get().(*[]byte)
	defer pieces.Put(buf)
	for at := int64(0); at < size; {
		if ctx.Err() != nil {
			return sum, context.Cause(ctx)
		}
		b := (*buf)[:min(verifyPiece, size-at)]
		n, err := r.ReadAt(b, at)
		if n < len(b) {
			if err == nil || errors.Is(err, io.EOF) {
				err = fs.ErrInvalid // shorter than it was a moment ago
			}
			return sum, err
		}
		_, _ = h.Write(b)
		at += int64(n)
		if err := pace(ctx, int64(n)); err != nil {
			return sum, fmt.Errorf("%w: %w", errPaced, err)
		}
	}
	h.Sum(sum[:0])
	return sum, nil
}

var pieces = sync.Pool{New: func() any { b := make([]byte, verifyPiece); return &b }}
