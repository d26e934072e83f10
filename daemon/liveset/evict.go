package liveset

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// queryBatch is the number of chunks per query. maxOffered limits the set that suppresses
// duplicate queries.
const (
	queryBatch = 256
	maxOffered = 1 << 18
)

// Exemptions lists the folders whose history need not be stored in full.
type Exemptions map[id.Folder]Exemption

// Exemption describes which of a folder's content may be collected. The zero value means a thin
// folder, whose old versions may be evicted if a peer stores them.
type Exemption struct {
	// FullHistory is true if the folder is not thin, so that only Drop applies.
	FullHistory bool
	// Drop lists revisions to treat as already pruned, for a dry run.
	Drop []meta.RevisionRange
	// Newest also allows evicting current versions that exist as files in the folder.
	Newest bool
	// Author, if set, is a node that accepts data loss. Its current versions are evicted
	// without a peer's promise if InFile confirms that they are on disk. Versions by other
	// authors never are, since those authors may rely on this node's promise.
	Author id.Node
	InFile func(id.Path, local.Row) bool
	// Removed allows collecting the folder's entire history without asking peers.
	Removed bool
}

// PromiseFunc asks peers to store chunks of folder f that belong to revisions up to upTo. It
// reports for each chunk whether a peer promised to, and must report false when in doubt.
type PromiseFunc func(ctx context.Context, f id.Folder, upTo id.Revision, ids []id.Digest) []bool

// MarkUnreplicated marks the exempt chunks that no peer promises to store. It must run after
// all other marking, with the exemptions that were passed to Mark.
func MarkUnreplicated(ctx context.Context, live *chunks.Marker, l *local.DB, m *meta.Machine, exempt Exemptions, promise PromiseFunc) (err error) {
	if len(exempt) == 0 {
		return nil
	}
	v := m.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	c, err := newClassifier(v, l, exempt)
	if err != nil {
		return err
	}
	if err := markStaleRecords(ctx, live, c); err != nil {
		return fmt.Errorf("compare file records of thin folders with history: %w", err)
	}
	s := &evictor{live: live, promise: promise, heads: c.heads, offered: make(map[id.Digest]bool)}
	err = s.pass(ctx, c)
	for _, exemption := range exempt {
		if err == nil && !exemption.Author.IsZero() && !s.lossy {
			// This pass evicts chunks even without a promise. It must run last, because a chunk
			// is offered only once and another version may need it.
			s.lossy = true
			err = s.pass(ctx, c)
		}
	}
	if err != nil {
		return fmt.Errorf("scan history of thin folders: %w", err)
	}
	return context.Cause(ctx)
}

// markStaleRecords marks files in thin folders that differ from their current version. That
// content may have been pruned, so a peer's promise would not protect it.
func markStaleRecords(ctx context.Context, live *chunks.Marker, c *classifier) error {
	for f, exemption := range c.exempt {
		if !exemption.Newest {
			continue
		}
		paths, err := c.v.Paths(f)
		if err != nil {
			return err
		}
		err = c.l.Below(f, "", func(p id.Path, r local.Row) error {
			if !inFile(r) {
				return nil
			}
			if x, ok, err := paths.At(p, c.heads[f]); err != nil || ok && x.Entry.SameContent(meta.Flatten(r.Entry)) {
				return err
			}
			return markEntry(ctx, live, meta.Flatten(r.Entry))
		})
		if err = errors.Join(err, paths.Close()); err != nil {
			return err
		}
	}
	return nil
}

// evictor batches eviction candidates and asks peers about them.
type evictor struct {
	live    *chunks.Marker
	promise PromiseFunc
	heads   map[id.Folder]id.Revision
	folder  id.Folder // folder that ids belong to
	ids     []id.Digest
	offered map[id.Digest]bool // chunks of this folder that were already offered
	lossy   bool               // the current pass evicts without a promise
}

// pass offers the chunks of all evictable versions.
func (s *evictor) pass(ctx context.Context, c *classifier) error {
	c.folder, c.sawNewest = id.Folder{}, false // reset, since the first entry may equal the previous pass's last
	s.folder = id.Folder{}
	err := c.contents(func(f id.Folder, x meta.Version) error {
		if exemption, ok := c.exempt[f]; !ok || exemption.Removed || exemption.FullHistory {
			return nil
		}
		cls, err := c.classify(f, x)
		switch {
		case err != nil:
			return err
		case cls == required: // it may have become required since Mark ran
			return markEntry(ctx, s.live, x.Entry)
		case x.Entry.Kind != meta.File, s.lossy != (cls == onDiskLossy):
			return nil
		}
		if f != s.folder {
			s.flush(ctx)
			s.folder = f
			clear(s.offered)
			s.live.ResetOffers()
		}
		return ignoreMissing(s.live.OfferEviction(ctx, fileOf(x.Entry), func(d id.Digest) error { return s.offer(ctx, d) }))
	})
	s.flush(ctx)
	return err
}

func (s *evictor) offer(ctx context.Context, d id.Digest) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if s.offered[d] {
		return nil
	}
	s.offered[d] = true
	if s.ids = append(s.ids, d); len(s.ids) == queryBatch {
		s.flush(ctx)
	}
	return nil
}

// flush asks peers about the batch and marks the chunks that must stay.
func (s *evictor) flush(ctx context.Context) {
	if len(s.ids) == 0 {
		return
	}
	promised := s.promise(ctx, s.folder, s.heads[s.folder], s.ids)
	for i, d := range s.ids {
		if !s.lossy && (i >= len(promised) || !promised[i]) {
			s.live.Keep(d)
		}
	}
	s.ids = s.ids[:0]
	if len(s.offered) >= maxOffered {
		clear(s.offered)
	}
}

// classifier decides which versions may be evicted. It relies on the order of View.Contents,
// which groups versions by entry, newest first.
type classifier struct {
	v         *meta.View
	l         *local.DB
	exempt    Exemptions
	heads     map[id.Folder]id.Revision // thin folders only
	folder    id.Folder
	entry     entry.ID
	sawNewest bool // the current version of entry has been visited
}

func newClassifier(v *meta.View, l *local.DB, exempt Exemptions) (*classifier, error) {
	c := &classifier{v: v, l: l, exempt: exempt, heads: make(map[id.Folder]id.Revision, len(exempt))}
	for f, exemption := range exempt {
		if exemption.FullHistory {
			continue
		}
		head, err := v.Head(f)
		if err != nil {
			return nil, err
		}
		c.heads[f] = head.Revision
	}
	return c, nil
}

// contents calls fn for each version that would survive Exemption.Drop.
func (c *classifier) contents(fn func(id.Folder, meta.Version) error) error {
	drop := make(map[id.Folder][]meta.RevisionRange)
	for f, exemption := range c.exempt {
		if len(exemption.Drop) > 0 {
			drop[f] = exemption.Drop
		}
	}
	return c.v.ContentsAfterPrune(drop, fn)
}

// class states under which condition a version may be evicted.
type class int

const (
	required    class = iota // never evicted
	superseded               // an old version; needs a promise
	onDisk                   // a current version that is on disk; needs a promise
	onDiskLossy              // like onDisk, but needs no promise
)

// classify returns the class of x. Versions from a partly applied commit are required and do
// not supersede older ones.
func (c *classifier) classify(f id.Folder, x meta.Version) (class, error) {
	head, thin := c.heads[f]
	if !thin {
		return required, nil
	}
	if f != c.folder || x.ID != c.entry {
		c.folder, c.entry, c.sawNewest = f, x.ID, false
	}
	if x.Revision > head {
		return required, nil
	}
	if c.sawNewest {
		return superseded, nil
	}
	c.sawNewest = true
	if !c.exempt[f].Newest || x.Entry.Kind != meta.File {
		return required, nil
	}
	r, found, err := c.l.Get(f, x.Path)
	if err != nil || !found || !inFile(r) || !meta.Flatten(r.Entry).SameContent(x.Entry) {
		return required, err
	}
	author := c.exempt[f].Author
	if author.IsZero() || !c.exempt[f].InFile(x.Path, r) {
		return onDisk, nil
	}
	commit, ok, err := c.v.Commit(f, x.Revision)
	if err != nil || !ok {
		return onDisk, err
	}
	if own, err := c.v.SameNode(author, commit.Node); err != nil || !own {
		return onDisk, err
	}
	return onDiskLossy, nil
}

// inFile reports whether the recorded content is durably stored in a file of the folder.
func inFile(r local.Row) bool { return r.File != 0 && !r.Unpacked }
