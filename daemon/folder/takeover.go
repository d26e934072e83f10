package folder

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/fetch"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// The newest version of a file is in the packs of who made it, and in the files of all others. When he does not keep
// it any more somebody else has to, before a user writes over his file: this node takes his newest versions over.

const (
	// takeOverPause is how long is waited after an error, twice as long each time, and takeOverMost at most.
	takeOverPause, takeOverMost = time.Minute, time.Hour
	// takeOverStep is after how many bytes what was packed is made durable.
	takeOverStep = 64 << 20
)

// takeOverState is how far takeOverLoop is.
type takeOverState struct {
	left   atomic.Int64          // files
	failed atomic.Pointer[error] // why it waits to try again
}

// TakingOver reports whether newest versions are still to be stored, of how many files as far as that is known, and what
// keeps that from going on. It may be called at any time.
func (e *Engine) TakingOver() (pending bool, files int, err error) {
	from, err := e.o.Local.TakingOver(e.o.ID)
	if err != nil || len(from) == 0 {
		return false, 0, err
	}
	if failed := e.taking.failed.Load(); failed != nil {
		err = *failed
	} else if e.Halted() {
		err = errors.New("the folder is halted")
	}
	return true, int(e.taking.left.Load()), err
}

// TakeOver has the engine look at what local.DB.TakeOver has noted.
func (e *Engine) TakeOver() {
	e.taking.failed.Store(nil)
	select {
	case e.taken <- struct{}{}:
	default:
	}
}

// takingOver is one pass over the folder. After an error it goes on where it was.
type takingOver struct {
	from   []id.Node
	paths  []id.Path // still to be packed
	failed []id.Path
	files  int
}

// takeOverLoop takes over what is noted, until ctx ends.
func (e *Engine) takeOverLoop(ctx context.Context) error {
	t := time.NewTimer(0)
	defer t.Stop()
	var x takingOver
	pause := takeOverPause
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-e.taken:
		case <-t.C:
		}
		e.taking.failed.Store(nil)
		left := len(x.paths)
		var err error
		vfs.WithLowIOPriority(func() { err = e.takeOverAll(ctx, &x) })
		if err == nil || ctx.Err() != nil {
			pause = takeOverPause
			continue
		}
		e.taking.failed.Store(&err)
		if len(x.paths) < left {
			pause = takeOverPause
		}
		e.log.Warn("failed to copy current versions into history", "error", err, "retry_in", pause)
		t.Reset(pause)
		pause = min(2*pause, takeOverMost)
	}
}

func (e *Engine) takeOverAll(ctx context.Context, x *takingOver) error {
	from, err := e.o.Local.TakingOver(e.o.ID)
	if err != nil || len(from) == 0 {
		return err
	}
	if len(x.paths) == 0 || !slices.Equal(x.from, from) {
		*x = takingOver{from: from}
		if x.paths, err = e.leftToFiles(from); err != nil {
			return err
		}
	}
	var bytes int64
	tell := func() { e.taking.left.Store(int64(len(x.paths) + len(x.failed))) }
	defer tell()
	for len(x.paths) > 0 {
		tell()
		if err := failpoint.Hit("takeover/file"); err != nil {
			return err
		}
		n, err := e.packNewest(ctx, x.paths[0], from)
		if err != nil && (ctx.Err() != nil || noPlace(err) || n < 0) {
			return errors.Join(err, e.o.Chunks.Sync(ctx))
		}
		if err != nil {
			x.failed = append(x.failed, x.paths[0])
		}
		x.paths, x.files = x.paths[1:], x.files+1
		if bytes += n; bytes >= takeOverStep {
			bytes = 0
			if err := e.o.Chunks.Sync(ctx); err != nil {
				return err
			}
		}
	}
	if err := e.o.Chunks.Sync(ctx); err != nil {
		return err
	}
	if len(x.failed) > 0 {
		return fmt.Errorf("%d of %d files could not be read or fetched, including %q", len(x.failed), x.files, string(x.failed[0]))
	}
	e.log.Info("copied current versions into history", "files", x.files)
	return e.o.Local.TookOver(e.o.ID, from)
}

// leftToFiles lists the files that are the place here of what one of some nodes has made, or one who is no member any
// more, or perhaps has.
func (e *Engine) leftToFiles(from []id.Node) (out []id.Path, err error) {
	v := e.o.Machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	members, err := v.Nodes()
	if err != nil {
		return nil, err
	}
	// keeps reports whether who has made something has it in his packs.
	keeps := func(by id.Node) (bool, error) {
		for _, m := range members {
			if same, err := v.SameNode(m.ID, by); err != nil || same {
				return !slices.Contains(from, m.ID), err
			}
		}
		return false, nil
	}
	known := make(map[id.Node]bool)
	err = e.o.Local.Below(e.o.ID, "", func(p id.Path, r local.Row) error {
		if r.File == 0 || r.Unpacked {
			return nil
		}
		by, err := madeBy(v, e.o.ID, p, r.Entry)
		if err != nil {
			return err
		}
		kept, had := known[by]
		if !had {
			if kept, err = keeps(by); err != nil {
				return err
			}
			known[by] = kept
		}
		if !kept {
			out = append(out, p)
		}
		return nil
	})
	return out, err
}

// packNewest packs what a file holds, and returns how much that is; less than 0 where the folder cannot be read at all.
// One that is not as it is recorded is left out, unless one of those that it is taken over from can still give it.
func (e *Engine) packNewest(ctx context.Context, p id.Path, from []id.Node) (n int64, err error) {
	f, err := e.openFS() // each time, for one that is held open keeps its disk from being unmounted
	if err != nil {
		return -1, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	row, had, err := e.o.Local.Get(e.o.ID, p)
	if err != nil || !had || row.File == 0 {
		return 0, err
	}
	err = e.packKept(ctx, f, p, row, e.o.RoomToPack)
	if errors.Is(err, chunks.ErrChanged) || isGone(err) {
		err = e.pullNewest(ctx, row.Entry, from)
	}
	return row.Entry.Size, err
}

// pullNewest packs a version whose file its user has written over or removed, which need not be committed for long: the
// folder is paused, or the deletion held. It does nothing unless one of from is another member still.
func (e *Engine) pullNewest(ctx context.Context, v meta.Entry, from []id.Node) error {
	view := e.o.Machine.View()
	members, err := view.Nodes()
	if err = errors.Join(err, view.Close()); err != nil {
		return err
	}
	i := slices.IndexFunc(members, func(m meta.NodeRecord) bool { return m.ID != e.o.Self && slices.Contains(from, m.ID) })
	if i < 0 {
		return nil
	}
	if err := e.o.RoomToPack(); err != nil {
		return fmt.Errorf("%w: %w", errNoRoom, err)
	}
	return fetch.Pack(ctx, e.o.Chunks, e.o.Peers, e.o.ID, []id.Node{members[i].ID}, fileOf(v))
}

// madeBy returns who has made the content that is recorded of a path, wherever it was then. Who has only renamed it or
// changed its attributes need never have had it. Zero: history does not tell.
func madeBy(v *meta.View, f id.Folder, p id.Path, e meta.Entry) (by id.Node, err error) {
	before := ^id.Revision(0)
	for from := p; from != ""; {
		p, from = from, ""
		err = v.History(f, p, func(x meta.Version) error {
			if x.Revision >= before || by.IsZero() && !x.Entry.SameContent(e) {
				return nil // of something else that was there, or the disk is behind
			}
			if !x.Entry.SameContent(e) {
				return errStop
			}
			made, ok, err := v.Commit(f, x.Revision)
			if err != nil {
				return err
			}
			gap, err := v.HasGap(f, p, x.Revision)
			if err == nil && !gap && x.From != "" {
				gap, err = v.HasGap(f, x.From, x.Revision)
			}
			if !ok || gap || err != nil || made.Origin != meta.OriginEdit {
				by = id.Node{}
				return errors.Join(err, errStop)
			}
			by, before, from = made.Node, x.Revision, x.From
			if from != "" {
				return errStop
			}
			return nil
		})
		if err != nil && !errors.Is(err, errStop) {
			return by, err
		}
	}
	return by, nil
}
