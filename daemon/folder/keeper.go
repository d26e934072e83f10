package folder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/fetch"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/materialize"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// errMissing is the chunk store's; the executor has one of its own.
var errMissing = chunks.ErrMissing

// content fills staged files: materialize.Content.
type content struct{ e *Engine }

func (c content) Fill(ctx context.Context, reqs []materialize.FillRequest) []error {
	in := make([]fetch.Request, len(reqs))
	for i, r := range reqs {
		in[i] = fetch.Request{File: fileOf(r.Entry), To: r.Handle, Resume: r.Resume, Source: r.Tag.(tag).page.share(c.e, r.Stage), Meter: c.e.staging.begin(r.Path, r.Entry.Size)}
	}
	errs := c.e.fill.Fill(ctx, in)
	for i, err := range errs {
		if err == nil {
			c.e.staging.set(reqs[i].Path, whole)
			continue
		}
		c.e.staging.end(reqs[i].Path)
		in[i].Source.Drop()
		if isMissing(err) {
			errs[i] = fmt.Errorf("%w: %v", materialize.ErrMissing, err)
		}
	}
	return errs
}

// known is the local index as the watcher asks for it: watcher.Known.
type known struct{ e *Engine }

func (k known) Children(dir id.Path, after string, most int) (map[string]vfs.Stat, error) {
	out := make(map[string]vfs.Stat)
	err := k.e.o.Local.ChildrenAfter(k.e.o.ID, dir, after, func(name string, r local.Row) bool {
		out[name] = r.Stat
		return len(out) < most
	})
	return out, err
}

// Lookup is Children for one path.
func (k known) Lookup(p id.Path) (vfs.Stat, bool, error) {
	r, ok, err := k.e.o.Local.Get(k.e.o.ID, p)
	return r.Stat, ok, err
}

// keeper decides what becomes of displaced files: materialize.Keeper.
type keeper struct{ e *Engine }

// Rescue packs what only the displaced file holds.
func (k keeper) Rescue(ctx context.Context, kept materialize.DisplacedFile, h vfs.Handle) error {
	e := k.e
	n, err := e.o.Local.KeptFile(e.o.ID, kept.File)
	if err != nil || n == 0 {
		return err
	}
	var r io.ReaderAt
	if h != nil {
		r = h
	}
	err = e.o.Chunks.Files().Retire(ctx, n, r)
	if errors.Is(err, chunks.ErrChanged) {
		return fmt.Errorf("%w: %w", materialize.ErrChanged, err)
	}
	if err != nil {
		return err
	}
	return e.dropKept(kept.File, n)
}

// dropKept forgets the number of a displaced file whose chunks are in packs.
func (e *Engine) dropKept(file id.Path, n uint64) error {
	b := e.o.Local.NewBatch()
	b.DropKept(e.o.ID, file, n)
	return b.Commit(false)
}

// Reingest proposes the user's bytes that were in a displaced file: as a put made
// from the version that the file was displaced from, so that history holds them,
// as a conflict copy where the path has moved on.
func (k keeper) Reingest(ctx context.Context, kept materialize.DisplacedFile, h vfs.Handle) error {
	e := k.e
	if err := e.rescueLeft(ctx, kept.File, h); err != nil {
		return err
	}
	if torn, err := e.setKeptTorn(ctx, kept, h); err != nil || torn {
		return err
	}
	if e.o.Mode == ModeReceive {
		return e.returnAside(kept, h)
	}
	defer e.o.Chunks.Lease()() // until the queue names it
	var entry meta.Entry
	if h == nil {
		entry = meta.Entry{Kind: meta.Symlink, Target: kept.Target}
	} else {
		st, err := h.Stat()
		if err != nil {
			return err
		}
		f, err := e.o.Chunks.Ingest(ctx, h, st.Size, chunks.Pack)
		if err != nil {
			return err
		}
		if err := e.o.Chunks.Sync(ctx); err != nil {
			return err
		}
		entry = fileEntry(st, f)
	}
	content := entry.Content
	if entry.Kind == meta.Symlink {
		content = id.Sum([]byte(entry.Target))
	}
	if done, err := e.o.Local.GivenBack(e.o.ID, kept.File); err != nil || done == content {
		return err // these bytes are queued, but the file could not be dropped then
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	base, err := e.returnedBase(kept)
	if err != nil {
		return err
	}
	tx := e.o.Lane.Begin()
	defer tx.Abort()
	p := &proposal{tx: tx, rows: e.o.Local.NewBatch()}
	p.changes.puts = []meta.Change{{Op: meta.OpPut, Path: kept.Path, Base: base, Entry: entry, Mask: meta.FieldsAll}}
	p.rows.GivenBack(e.o.ID, kept.File, content)
	e.log.Info("a local change raced with an update and was queued as a new version", "path", kept.Path)
	// The row of the path names what took its place: compare it after the outcome.
	e.st.postpone(kept.Path, postponed{why: whyOutcome})
	return e.send(p, nil)
}

// rescueLeft packs what a displaced file still holds of the version that it was: where a program has
// written on at its end, all of it. The file's new bytes are cut otherwise.
func (e *Engine) rescueLeft(ctx context.Context, file id.Path, h vfs.Handle) error {
	n, err := e.o.Local.KeptFile(e.o.ID, file)
	if err != nil || n == 0 || h == nil {
		return err
	}
	if err := e.o.Chunks.Files().Rescue(ctx, n, h); err != nil && !errors.Is(err, chunks.ErrChanged) {
		return err
	}
	if err := errors.Join(e.o.Chunks.Sync(ctx), e.o.Chunks.Files().Drop(n)); err != nil {
		return err
	}
	return e.dropKept(file, n)
}

// returnedBase is the version that a displaced file was made from, or none where this node's user has
// changed the path since: to the state machine an author knows his own work, and these older bytes
// would go over it. mu is held.
func (e *Engine) returnedBase(kept materialize.DisplacedFile) (base meta.Base, err error) {
	if e.pendingSeq(kept.Path) != 0 {
		return base, nil
	}
	s, err := e.snap()
	if err != nil {
		return base, err
	}
	defer s.Close()
	since := kept.WasVersion.Revision
	if own := kept.WasVersion.Own; own != 0 {
		out, _, err := s.view.Outcome(e.o.Self, e.o.ID, own)
		if err != nil {
			return base, err
		}
		since = out.Revision
	}
	base = kept.WasVersion
	err = s.view.History(e.o.ID, kept.Path, func(v meta.Version) error {
		if v.Revision <= since {
			return errStop
		}
		made, ok, err := s.view.Commit(e.o.ID, v.Revision)
		if err == nil && ok && made.Node == e.o.Self {
			base, err = meta.Base{}, errStop
		}
		return err
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return base, err
}

// OpenLocation opens the file that chunk locations know by a number.
func (e *Engine) OpenLocation(p id.Path) (chunks.LocationFile, error) {
	h, err := e.openFile(p)
	if err != nil {
		return nil, err
	}
	return e.lately.place(h), nil
}

func (e *Engine) openFile(p id.Path) (vfs.Handle, error) {
	f, err := e.openFS()
	if err != nil {
		return nil, err
	}
	h, err := f.Open(p)
	cerr := f.Close()
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		return nil, fmt.Errorf("open the file that contains a chunk: %w", err)
	}
	return h, cerr
}
