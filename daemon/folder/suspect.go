package folder

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// How a power cut may have left what the user was writing.
var (
	whyEmptied = reason.New(reason.EmptyAfterPowerLoss)
	whyZeros   = reason.New(reason.ZerosAfterPowerLoss)
)

// holdSuspects takes out what the user may have been writing when the power was cut, if it is
// empty or ends in zeros, which its last version was or did not: nobody else is to have that
// instead. It waits for him to write it again, or to say what counts.
func (e *Engine) holdSuspects(ctx context.Context, f vfs.FS, all []*found) ([]*found, error) {
	e.mu.Lock()
	cut := e.session.Cut
	e.mu.Unlock()
	if cut == 0 || e.o.Mode == ModeReceive {
		return all, nil
	}
	var err error
	all = slices.DeleteFunc(all, func(fd *found) bool {
		if err != nil || !fd.disk.Hashed || fd.disk.Stat.Kind != vfs.File || fd.disk.Stat.CTime > cut {
			return false
		}
		var why *reason.Reason
		if why, err = e.suspect(ctx, f, fd); why == nil {
			return false
		}
		e.st.keep(fd.path, keptHere{cause: why, disk: fd.disk, cut: true})
		return true
	})
	return all, err
}

func (e *Engine) suspect(ctx context.Context, f vfs.FS, fd *found) (why *reason.Reason, err error) {
	row, had, err := e.o.Local.Get(e.o.ID, fd.path)
	switch {
	case err != nil || !had || lostToCut(row) && !newer(fd.disk.Stat, row) || row.Entry.Kind != meta.File || row.Entry.SameContent(fd.disk.Entry):
		return nil, err
	case fd.disk.Entry.Size == 0:
		return whyEmptied, nil
	}
	zeros, err := endsInZeros(f, fd.path, fd.disk.Entry.Size)
	if err != nil || !zeros {
		return nil, nil // it has changed meanwhile, and is looked at again
	}
	if zeros, err = e.endedInZeros(ctx, row.Entry); err != nil || zeros {
		return nil, err
	}
	return whyZeros, nil
}

// tail is the least that disks write as one, in bytes: what was not written reads as zeros.
const tail = 512

func endsInZeros(f vfs.FS, p id.Path, size int64) (zeros bool, err error) {
	h, err := f.Open(p)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	from := (size - 1) / tail * tail
	b := make([]byte, size-from)
	if _, err := io.ReadFull(io.NewSectionReader(h, from, size-from), b); err != nil {
		return false, err
	}
	return allZero(b), nil
}

func allZero(b []byte) bool { return !slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) }

// endedInZeros is endsInZeros for a version; false where its end is not here.
func (e *Engine) endedInZeros(ctx context.Context, v meta.Entry) (bool, error) {
	var last chunks.Row
	for r, err := range e.o.Chunks.Rows(ctx, fileOf(v), nil) {
		if err != nil {
			return false, ctx.Err()
		}
		last = r
	}
	if last.Len == 0 {
		return false, nil
	}
	b, err := e.o.Chunks.Get(ctx, last.ID, chunks.Chunk, nil)
	if err != nil {
		return false, ctx.Err()
	}
	return allZero(b[max(0, len(b)-int((v.Size-1)%tail+1)):]), nil
}

// releaseSuspects has what is held since a power cut sent as it is, and counts it. mu is held.
func (e *Engine) releaseSuspects(dry bool) (n int, err error) {
	var paths []id.Path
	for p, k := range e.st.keptList() {
		if k.cut {
			paths = append(paths, p)
		}
	}
	if dry || len(paths) == 0 {
		return len(paths), nil
	}
	e.session.Cut = 0
	if err := e.keepSession(); err != nil {
		return 0, err
	}
	for _, p := range paths {
		e.st.unkeep(p)
		e.st.settle(p)
	}
	e.watch.Requeue(paths...)
	return len(paths), nil
}

// keptSinceCut reports whether a path is held since a power cut.
func (e *Engine) keptSinceCut(p id.Path) bool {
	k, ok := e.st.keptAt(p)
	return ok && k.cut
}
