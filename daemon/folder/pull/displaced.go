package pull

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// sweeper saves what a replaced or removed file holds before it is deleted. It implements
// materialize.DisplacedHandler.
type sweeper struct {
	opts Options
	ws   *workspace.Workspace
}

// Rescue packs the chunks that only the file holds, unless they do not fit in the cache and the
// keepers have them.
func (s sweeper) Rescue(ctx context.Context, d materialize.DisplacedFile, h vfs.Handle) error {
	return s.retire(d, func(file uint64) error {
		if s.ws.Covered(d.WasVersion.ID, d.Was.Hash) && s.lacksRoomFor(d.Was.Size) {
			return s.ws.Chunks.Files().Drop(file)
		}
		err := s.ws.Chunks.Files().Retire(ctx, file, h)
		if errors.Is(err, chunks.ErrChanged) {
			return fmt.Errorf("%w: %w", materialize.ErrChanged, err)
		}
		return err
	})
}

// lacksRoomFor reports whether size bytes exceed the cache, or the disk is nearly full.
func (s sweeper) lacksRoomFor(size int64) bool {
	return size > s.ws.CacheRoom() || s.ws.Chunks.Space().Low
}

// retire forgets the number of a displaced file, if it has one, after pack has succeeded.
func (s sweeper) retire(d materialize.DisplacedFile, pack func(file uint64) error) error {
	file, err := s.ws.Local.DisplacedFile(s.ws.ID, d.File)
	if err != nil {
		return err
	}
	if file == 0 {
		return nil
	}
	if err := pack(file); err != nil {
		return err
	}
	b := s.ws.Local.NewBatch()
	b.DropDisplaced(s.ws.ID, d.File, file)
	return b.Commit(false)
}

// Reingest packs what is left of the file's old version, and proposes its new content.
func (s sweeper) Reingest(ctx context.Context, d materialize.DisplacedFile, h vfs.Handle) error {
	err := s.retire(d, func(file uint64) error {
		if err := s.ws.Chunks.Files().Retire(ctx, file, h); !errors.Is(err, chunks.ErrChanged) {
			return err
		}
		return s.ws.Chunks.Files().Drop(file)
	})
	if err != nil {
		return err
	}
	defer s.ws.NoteAside()
	if s.opts.Damaged != nil {
		damaged, err := s.opts.Damaged(ctx, d, h)
		if err != nil {
			return err
		}
		if damaged {
			return nil
		}
	}
	if s.opts.ReceiveOnly {
		return s.saveAside(d, h)
	}
	if s.opts.MaySend != nil && !s.opts.MaySend(d.Path, d.WasVersion.ID) {
		return s.saveAside(d, h)
	}
	if s.ws.Guest { // The owner may refuse it, and then nothing else would have it.
		if err := s.saveAside(d, h); err != nil {
			return err
		}
	}
	return s.propose(ctx, d, h)
}

func (s sweeper) propose(ctx context.Context, d materialize.DisplacedFile, h vfs.Handle) error {
	defer s.ws.Chunks.Lease()() // Nothing refers to the chunks until the change is queued.
	content := entry.Content{Target: d.Target}
	sum := id.Sum([]byte(d.Target))
	if h != nil {
		file, err := s.ws.Chunks.Ingest(ctx, h, d.Stat.Size, chunks.Pack)
		if err = errors.Join(err, s.ws.Chunks.Sync(ctx)); err != nil {
			return err
		}
		content = workspace.ContentOf(file)
		sum = file.Content
	}
	queued, err := s.ws.Local.LateWrite(s.ws.ID, d.File)
	if err != nil {
		return err
	}
	if queued == sum {
		return nil
	}
	c, err := s.change(d, entry.Entry{Kind: reconcile.KindOf(d.Stat), Content: content, Attributes: reconcile.AttributesOf(d.Stat)})
	if err != nil {
		return err
	}
	b := s.ws.Local.NewBatch()
	b.SetLateWrite(s.ws.ID, d.File, sum)
	s.ws.Log.Info("a local change raced with an update and was queued as a new version", "path", d.Path)
	return s.opts.Propose(ctx, b, c)
}

// change returns an edit of the displaced version. If the head has no such entry, it creates one in
// the nearest directory that is still synced.
func (s sweeper) change(d materialize.DisplacedFile, value entry.Entry) (entry.Change, error) {
	newID := workspace.NewIDs()
	c := entry.Change{Version: newID(), New: value, Saved: entry.TimeOf(time.Now())}
	view := s.ws.Machine.View()
	defer view.Close()
	remote, synced := view.In(s.ws.ID).Entries(), s.ws.Local.Tree(s.ws.ID)
	if head := remote.Head(d.WasVersion.ID); head.Kind == value.Kind {
		c.ID = head.ID
		c.Base = d.WasVersion.Version
		c.Old = d.Was.At(head.Location)
		c.New.Location = head.Location
		c.New.Attributes = reconcile.KeepUnstorable(s.ws.Capabilities(), c.New, c.Old)
		shared := workspace.ValuesOf(head.Entry)
		c.Old.Attributes = workspace.WithValues(c.Old.Attributes, shared)
		c.New.Attributes = workspace.WithValues(c.New.Attributes, shared)
		return c, nil
	}
	c.ID = newID()
	c.New.Name = d.Path.Base()
	for dir := d.Path.Dir(); dir != "" && c.New.Parent == entry.Root; dir = dir.Dir() {
		if e, ok := synced.Dir(dir); ok && remote.Head(e).IsLive() {
			c.New.Parent = e
		}
	}
	return c, errors.Join(remote.Err(), synced.Err())
}

// saveAside copies the file to vfs.RevertedDir.
func (s sweeper) saveAside(d materialize.DisplacedFile, h vfs.Handle) error {
	f, err := s.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	dir, err := vfs.NewRevertedDir(f, "")
	if err != nil {
		return err
	}
	to := dir + "/" + d.Path
	if err := vfs.Mkdirs(f, to.Dir()); err != nil {
		return err
	}
	s.ws.Log.Warn("a local change raced with an update and was moved aside", "path", d.Path, "at", to)
	if h == nil {
		return errors.Join(f.Symlink(d.Target, to), f.SyncAll())
	}
	w, err := f.Create(to, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, io.NewSectionReader(h, 0, d.Stat.Size))
	return errors.Join(err, w.Sync(), w.Close(), f.SyncAll())
}

// pruneLateWrites forgets the late writes of files that have been swept.
func (p *Puller) pruneLateWrites(remaining []materialize.DisplacedFile) error {
	keep := make(map[id.Path]bool, len(remaining))
	for _, d := range remaining {
		keep[d.File] = true
	}
	b := p.ws.Local.NewBatch()
	return errors.Join(b.PruneLateWrites(p.ws.ID, keep), b.Commit(false))
}
