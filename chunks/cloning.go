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

// Clones are added and dropped in batches of at most this many files or bytes, because fsync
// dominates the cost for small files.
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

// A pendingClone still has a temporary name and has not been fsynced.
type newClone struct {
	f    File
	temp id.Path
	h    vfs.Handle
}

// Cloning begins to make clones.
func (s *Store) Cloning() *Cloning { return &Cloning{s: s} }

// Add stores f as a clone of the open file from. Its chunks then count as stored, and the next
// garbage collection removes them from the packs. The manifest of f must be in the store.
//
// Add returns vfs.ErrNotSupported if from cannot be reflinked into the clone directory, and
// ErrChanged if its content is not f.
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
	return fmt.Errorf("clone file %s: the manifest is unreadable or the clone number is already in use", f.Content.Short())
}

// Probe checks whether from can be cloned. It returns vfs.ErrNotSupported if not.
func (s *Store) TryClone(from vfs.Handle) error {
	x, err := s.newClone(from)
	if err != nil {
		return err
	}
	return s.endClone(x)
}

// Add is like Clones.Add, but the clone takes effect only at the next Flush. The caller may
// close from as soon as Add returns.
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

// Full reports whether the batch should be flushed. Each pending clone uses a file descriptor.
func (c *Cloning) Full() bool { return len(c.made) >= clonesAtOnce || c.bytes >= cloneBytesAtOnce }

// Flush makes the pending clones durable and returns their total size. It skips clones whose
// manifests have become unreadable. Canceling ctx does not interrupt it.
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
		return bytes, fmt.Errorf("store %d clones: %w", len(made), err)
	}
	return bytes, nil
}

// create reflinks from into a temporary file.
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

// release closes a pending clone and removes it if it still has its temporary name.
func (s *Store) endClone(x newClone) error {
	dir, err := s.clonesDir()
	if err == nil {
		if err = dir.Unlink(x.temp); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	return errors.Join(x.h.Close(), err)
}

// checkContent verifies that the new clone h contains f. The source file may have been modified
// since it was ingested.
func (s *Store) checkClone(ctx context.Context, f File, h vfs.Handle) error {
	st, err := h.Stat()
	if err != nil {
		return err
	}
	if st.Size != f.Size {
		return fmt.Errorf("%w: size is %d bytes, expected %d", ErrChanged, st.Size, f.Size)
	}
	buf := getBuf(MaxChunk)
	defer putBuf(buf)
	for r, err := range s.Rows(ctx, f, nil) {
		if err != nil {
			return err
		}
		if IsZero(r.ID, r.Len) {
			continue // zero chunks are never read from a clone
		}
		b := (*buf)[:r.Len]
		if err = pack.ReadFull(h, b, r.Offset); err == nil {
			err = Verify(Chunk, r.ID, b)
		}
		if gone(err) {
			return fmt.Errorf("%w: content differs at offset %d", ErrChanged, r.Offset)
		}
		if err != nil {
			return err
		}
		s.clones.known.add(key{Chunk, r.ID})
	}
	return nil
}

// install renames and registers verified, fsynced clones. Any that an error leaves unregistered
// are unused until the next Open.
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
		_, taken, err := s.cloned(n) // by the same content or, rarely, a colliding one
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
		if !errors.Is(err, ErrMissing) { // ErrMissing means that the version was pruned meanwhile
			s.log.Warn("discarding a clone that cannot be indexed", "content", f.Content, "error", err)
		}
		if err := errors.Join(s.DropFile(n), dir.Unlink(cloneName(f))); err != nil {
			return 0, err
		}
	}
	return bytes, s.noteClones(whole)
}
