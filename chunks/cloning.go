package chunks

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// So many clones, or as many as have so many bytes, come or go together: for small files the syncs are all the work.
const (
	clonesAtOnce     = 256
	cloneBytesAtOnce = 64 << 20
)

// Cloning makes clones, which share their syncs. It is for one goroutine, which calls Flush in the end.
type Cloning struct {
	s     *Store
	made  []newClone
	bytes int64 // of made
}

// newClone was read and found right, and has neither its name nor is it durable.
type newClone struct {
	f    File
	temp id.Path
	h    vfs.Handle
}

// Cloning begins to make clones.
func (s *Store) Cloning() *Cloning { return &Cloning{s: s} }

// Clone keeps f, whose bytes are in from, as a clone: its chunks then count as stored as those in packs
// do, and the next collection drops those from the packs. ErrNotSupported: the filesystems of from
// and of the store share no blocks. ErrChanged: from holds something else. The manifest must be here.
func (s *Store) Clone(ctx context.Context, f File, from vfs.Handle) error {
	c := s.Cloning()
	if err := c.Add(ctx, f, from); err != nil {
		return err
	}
	if _, err := c.Flush(ctx); err != nil {
		return err
	}
	if ok, err := s.Cloned(f); ok || err != nil || f.Size == 0 {
		return err
	}
	return fmt.Errorf("clone file %s: its manifest cannot be read, or another content has its number", f.Content.Short())
}

// TryClone returns ErrNotSupported where an open file cannot have a clone here, nil where it can.
func (s *Store) TryClone(from vfs.Handle) error {
	x, err := s.newClone(from)
	if err != nil {
		return err
	}
	return s.endClone(x)
}

// Add is Store.Clone, but the clone counts only after the next Flush. from may be closed before.
func (c *Cloning) Add(ctx context.Context, f File, from vfs.Handle) error {
	if ok, err := c.s.Cloned(f); ok || err != nil || f.Size == 0 {
		return err
	}
	if err := c.s.writable(); err != nil {
		return err
	}
	x, err := c.s.newClone(from)
	if err == nil {
		if err = c.s.checkClone(ctx, f, x.h); err != nil {
			err = errors.Join(err, c.s.endClone(x))
		}
	}
	if err != nil {
		return fmt.Errorf("clone file %s: %w", f.Content.Short(), err)
	}
	x.f = f
	c.made, c.bytes = append(c.made, x), c.bytes+f.Size
	return nil
}

// Full reports whether it is time for a Flush: each clone is an open file until then.
func (c *Cloning) Full() bool { return len(c.made) >= clonesAtOnce || c.bytes >= cloneBytesAtOnce }

// Flush has the clones count that were added, durably, and returns how many bytes they hold. One whose manifest
// cannot be read any more is left out, and that is no error. It is not ended by ctx.
func (c *Cloning) Flush(ctx context.Context) (bytes int64, err error) {
	made := c.made
	if c.made, c.bytes = nil, 0; len(made) == 0 {
		return 0, nil
	}
	for _, x := range made {
		if err == nil {
			err = x.h.Sync()
		}
	}
	if err == nil {
		bytes, err = c.s.keepClones(context.WithoutCancel(ctx), made)
	}
	for _, x := range made {
		err = errors.Join(err, c.s.endClone(x))
	}
	if err != nil {
		return bytes, fmt.Errorf("keep %d clones: %w", len(made), err)
	}
	return bytes, nil
}

// newClone shares the blocks of from with a file that has no clone's name.
func (s *Store) newClone(from vfs.Handle) (x newClone, err error) {
	dir, err := s.clonesDir()
	if err != nil {
		return x, err
	}
	x.temp = s.cloneTemp()
	if x.h, err = dir.Create(x.temp, 0o600); err != nil {
		return x, err
	}
	share := vfs.Clone
	if s.o.clone != nil {
		share = s.o.clone
	}
	if err := share(x.h, from); err != nil {
		return x, errors.Join(err, s.endClone(x))
	}
	return x, nil
}

// endClone closes a new clone, and removes it unless it has got its name.
func (s *Store) endClone(x newClone) error {
	dir, err := s.clonesDir()
	if err == nil {
		if err = dir.Unlink(x.temp); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	return errors.Join(x.h.Close(), err)
}

// checkClone reads all of a clone: what it was made of may have been written.
func (s *Store) checkClone(ctx context.Context, f File, h vfs.Handle) error {
	st, err := h.Stat()
	if err != nil {
		return err
	}
	if st.Size != f.Size {
		return fmt.Errorf("%w: it has %d bytes, not %d", ErrChanged, st.Size, f.Size)
	}
	buf := getBuf(MaxChunk)
	defer putBuf(buf)
	for r, err := range s.Rows(ctx, f, nil) {
		if err != nil {
			return err
		}
		if IsZero(r.ID, r.Len) {
			continue // no place of it is noted
		}
		b := (*buf)[:r.Len]
		if err = pack.ReadFull(h, b, r.Offset); err == nil {
			err = Verify(Chunk, r.ID, b)
		}
		if gone(err) {
			return fmt.Errorf("%w: other bytes are at %d", ErrChanged, r.Offset)
		}
		if err != nil {
			return err
		}
		s.clones.known.add(key{Chunk, r.ID})
	}
	return nil
}

// keepClones gives whole and durable clones their names and their rows. What an error leaves counts for nobody
// until the next Open.
func (s *Store) keepClones(ctx context.Context, made []newClone) (bytes int64, err error) {
	s.clones.work.Lock()
	defer s.clones.work.Unlock()
	dir, err := s.clonesDir()
	if err != nil {
		return 0, err
	}
	named := make(map[uint64]File, len(made))
	for _, x := range made {
		n := cloneNumber(x.f)
		_, taken, err := s.cloned(n) // by this content, or once in an age by another
		if _, twice := named[n]; err == nil && !taken && !twice {
			named[n], err = x.f, dir.Rename(x.temp, cloneName(x.f), vfs.Replace)
		}
		if err != nil {
			return 0, err
		}
	}
	if err := dir.SyncDir(""); err != nil {
		return 0, err
	}
	if err := failpoint.Hit("chunks.clone.made"); err != nil {
		return 0, err
	}
	var whole []File
	for n, f := range named {
		err := s.AddFile(ctx, n, f)
		if err == nil {
			whole, bytes = append(whole, f), bytes+f.Size
			continue
		}
		if !errors.Is(err, ErrMissing) { // else history has dropped it since it was read
			s.log.Warn("a clone is not kept", "content", f.Content, "error", err)
		}
		if err := errors.Join(s.DropFile(n), dir.Unlink(cloneName(f))); err != nil {
			return 0, err
		}
	}
	return bytes, s.noteClones(whole)
}
