package repository

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	readers  = 6         // concurrent range requests per call
	maxRange = 4 << 20   // records are coalesced up to this many bytes
	maxGap   = 256 << 10 // reading this many unwanted bytes is cheaper than another request
)

// wanted is an object to read, with its index in the request.
type wanted struct {
	location
	object Object
	i      int
}

// Get reads objects with range requests and returns the ascending indexes of those that are absent
// or corrupt. deliver receives the verified, uncompressed content of want[i]. It is called
// concurrently, and must not retain data or call the Repository.
func (r *Repository) Get(ctx context.Context, want []Object, deliver func(i int, data []byte) error) (missing []int, err error) {
	r.reading.RLock()
	defer r.reading.RUnlock()
	byPack := make(map[packID][]wanted)
	for i, o := range want {
		l, ok, err := r.index.find(o)
		if err != nil {
			return nil, err
		}
		if ok {
			byPack[l.Pack] = append(byPack[l.Pack], wanted{l, o, i})
		}
	}
	found := make([]bool, len(want))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readers)
	for p, all := range byPack {
		g.Go(func() error {
			row, _ := r.index.pack(p)
			err := r.client.readPack(ctx, p, row.Size, func(pr *packReader) error {
				return pr.get(all, func(i int, data []byte) error {
					found[i] = true
					return deliver(i, data)
				})
			})
			if err != nil && !errors.Is(err, ErrCorrupt) {
				return err
			}
			contradictsIndex := func(w wanted) bool { return found[w.i] == w.Corrupt }
			if !slices.ContainsFunc(all, contradictsIndex) {
				return nil
			}
			_, _, err = r.checkPack(ctx, p, new([]byte)) // find the full extent of the damage, or of its repair
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	for i, ok := range found {
		if !ok {
			missing = append(missing, i)
		}
	}
	return missing, nil
}

// get delivers the intact objects among all.
func (r *packReader) get(all []wanted, deliver func(i int, data []byte) error) error {
	slices.SortFunc(all, func(a, b wanted) int { return cmp.Compare(a.Offset, b.Offset) })
	var buf, scratch []byte
	for len(all) > 0 {
		from, to, n := all[0].Offset, all[0].Offset, 0
		for ; n < len(all) && all[n].Offset <= to+maxGap && to-from < maxRange; n++ {
			to = max(to, all[n].Offset+all[n].Length)
		}
		buf = slices.Grow(buf[:0], int(to-from))[:to-from]
		if err := r.read(buf, int64(from)); err != nil && !errors.Is(err, ErrCorrupt) {
			return err
		}
		for _, w := range all[:n] {
			b := buf[w.Offset-from:][:w.Length]
			record, err := pack.ParseRecord(b, maxLen)
			if err != nil {
				continue
			}
			scratch = slices.Grow(scratch[:0], int(record.Raw))
			data, err := chunks.Decode(hashKind(w.object.Kind), w.object.ID, b[pack.RecordHeaderLen:], record.Zstd(), int(record.Raw), scratch)
			if err != nil {
				continue
			}
			if err := deliver(w.i, data); err != nil {
				return err
			}
		}
		all = all[n:]
	}
	return nil
}

// Walk calls fn for the manifest nodes of f, with length 0, and for its chunks other than zero chunks.
// It reads each node after calling fn for it, from Options.Local or else from the repository. It returns
// chunks.ErrMissing if neither has the node.
func (r *Repository) Walk(ctx context.Context, f chunks.File, fn func(o Object, length int) error) error {
	switch {
	case f.Size == 0:
		return nil
	case f.Manifest.IsZero():
		return r.walk(ctx, Object{chunks.Chunk, f.Content}, f.Size, fn)
	}
	return r.walk(ctx, Object{chunks.Node, f.Manifest}, 0, fn)
}

func (r *Repository) walk(ctx context.Context, o Object, length int64, fn func(Object, int) error) error {
	if o.Kind == chunks.Chunk {
		if chunks.IsZero(o.ID, int(length)) {
			return nil
		}
		return fn(o, int(length))
	}
	if err := fn(o, 0); err != nil {
		return err
	}
	node, err := r.readNode(ctx, o)
	if err != nil {
		return err
	}
	kind := chunks.Node
	if node.Level == 0 {
		kind = chunks.Chunk
	}
	for _, row := range node.Rows {
		if err := r.walk(ctx, Object{kind, row.ID}, row.Len, fn); err != nil {
			return err
		}
	}
	return nil
}

// Download writes the content of f to w, except for zero chunks. It returns chunks.ErrMissing if any is
// absent or corrupt.
func (r *Repository) Download(ctx context.Context, f chunks.File, w io.WriterAt) error {
	switch {
	case f.Size == 0:
		return nil
	case f.Manifest.IsZero():
		return r.downloadRows(ctx, chunks.DecodedNode{Rows: []chunks.NodeRow{{ID: f.Content, Len: f.Size}}}, w)
	}
	return r.downloadNode(ctx, f.Manifest, w)
}

func (r *Repository) downloadNode(ctx context.Context, d id.Digest, w io.WriterAt) error {
	node, err := r.readNode(ctx, Object{chunks.Node, d})
	if err != nil {
		return err
	}
	return r.downloadRows(ctx, node, w)
}

func (r *Repository) downloadRows(ctx context.Context, node chunks.DecodedNode, w io.WriterAt) error {
	var want []Object
	var offsets []int64
	var offset int64
	for _, row := range node.Rows {
		if node.Level > 0 {
			if err := r.downloadNode(ctx, row.ID, io.NewOffsetWriter(w, offset)); err != nil {
				return err
			}
		} else if !chunks.IsZero(row.ID, int(row.Len)) {
			want = append(want, Object{chunks.Chunk, row.ID})
			offsets = append(offsets, offset)
		}
		offset += row.Len
	}
	missing, err := r.Get(ctx, want, func(i int, data []byte) error {
		_, err := w.WriteAt(data, offsets[i])
		return err
	})
	if len(missing) > 0 {
		return &chunks.MissingError{Kind: chunks.Chunk, ID: want[missing[0]].ID}
	}
	return err
}

func (r *Repository) readNode(ctx context.Context, o Object) (node chunks.DecodedNode, err error) {
	if r.local != nil {
		if b, err := r.local.Get(ctx, o.ID, o.Kind, nil); err == nil {
			return chunks.DecodeNode(b)
		}
	}
	missing, err := r.Get(ctx, []Object{o}, func(_ int, b []byte) (err error) {
		node, err = chunks.DecodeNode(b)
		return err
	})
	if len(missing) > 0 {
		err = &chunks.MissingError{Kind: o.Kind, ID: o.ID}
	}
	return node, err
}

// checkPack downloads a pack into *buf, records what is damaged and returns the intact entries. corrupt is true if
// the pack is damaged, unless the damage was known and all affected objects have been uploaded again.
func (r *Repository) checkPack(ctx context.Context, p packID, buf *[]byte) (intact []entry, corrupt bool, err error) {
	row, ok := r.index.pack(p)
	if !ok {
		return nil, false, nil
	}
	intact, err = r.client.download(ctx, p, row.Size, buf)
	isDamaged := errors.Is(err, ErrCorrupt)
	wasRepaired := err == nil && row.Corrupt && len(intact) == int(row.Records)
	if isDamaged || wasRepaired {
		corrupt, err = r.index.recordCheck(p, intact, isDamaged)
	}
	return intact, corrupt, err
}

// checkPacks calls checkPack concurrently for all packs, and returns the names of the corrupt ones.
func (r *Repository) checkPacks(ctx context.Context) (names []string, err error) {
	buffers := make(chan []byte, transfers)
	for range transfers {
		buffers <- nil
	}
	var mu sync.Mutex // guards names
	g, ctx := errgroup.WithContext(ctx)
	for p := range r.index.list() {
		buf := <-buffers
		g.Go(func() error {
			defer func() { buffers <- buf }()
			_, corrupt, err := r.checkPack(ctx, p, &buf)
			if err != nil {
				return err
			}
			if corrupt {
				mu.Lock()
				names = append(names, p.name())
				mu.Unlock()
			}
			return nil
		})
	}
	err = g.Wait()
	return names, err
}

// CorruptPacks returns the sorted names of the packs in which a read or a check has found damage. It sends no request.
func (r *Repository) CorruptPacks() (names []string) {
	for p, row := range r.index.list() {
		if row.Corrupt {
			names = append(names, p.name())
		}
	}
	slices.Sort(names)
	return names
}

// FindCopies looks for other copies of the objects that reads have found damaged. The index has one location for each
// object, and if it was rebuilt after a repair, that may be the damaged one. FindCopies reads every pack's table of contents.
func (r *Repository) FindCopies(ctx context.Context) error {
	return r.write(ctx, func() error {
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(readers)
		for p, row := range r.index.list() {
			if row.Corrupt {
				continue
			}
			g.Go(func() error {
				entries, err := r.client.table(ctx, p, row.Size)
				if errors.Is(err, ErrCorrupt) {
					return nil // It offers no copy.
				}
				if err != nil {
					return err
				}
				return r.index.add(p, row, entries, false)
			})
		}
		return g.Wait()
	})
}

// Verify checks that this node is the writer, that its last snapshot object is intact and that every pack exists
// with the right size. If full is set, it also downloads and authenticates every pack. Afterwards Has is false for
// whatever was lost; see Generation. It returns the sorted names of the missing and corrupt objects, relative to
// the repository's location.
func (r *Repository) Verify(ctx context.Context, full bool) ([]string, error) {
	var lost, corrupt []string
	err := r.write(ctx, func() (err error) {
		if err = r.client.checkOwner(ctx); err == nil {
			lost, err = r.refresh(ctx)
		}
		return err
	})
	if err == nil && full {
		corrupt, err = r.unrepairedPacks(ctx)
	}
	lost = append(lost, corrupt...)
	slices.Sort(lost)
	return slices.Compact(lost), err
}

// unrepairedPacks checks all packs. It returns the names of those with new damage, or with damaged objects that
// have not been uploaded again.
func (r *Repository) unrepairedPacks(ctx context.Context) ([]string, error) {
	knownMetadata := map[string]bool{}
	for p, row := range r.index.list() {
		if row.Corrupt && row.Class != contentClass {
			knownMetadata[p.name()] = true
		}
	}
	corrupt, err := r.checkPacks(ctx)
	if err != nil || len(knownMetadata) == 0 {
		return corrupt, err
	}

	// A damaged chunk of old metadata is never uploaded again if its rows have changed since. So stop reporting
	// known damage to metadata once the last snapshot is complete, or it would be reported forever.
	replaced, err := r.hasWholeSnapshot(ctx)
	if err != nil || !replaced {
		return corrupt, err
	}
	return slices.DeleteFunc(corrupt, func(name string) bool { return knownMetadata[name] }), nil
}
