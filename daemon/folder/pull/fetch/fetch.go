// Package fetch assembles files from their chunks.
//
// Each chunk comes from the first of these sources that has it: the destination itself when
// resuming, a hole for zeros, the local chunk store, or a peer. Every chunk is verified against
// the manifest. Chunks to be pulled are grouped into windows that span files, so many small
// files need few round trips and a large file needs bounded memory.
//
// [Filler.Fill] packs a file's chunks only on request. Otherwise the assembled file becomes their
// location, and until it is installed, a [ForwardCache] can serve them to other peers. Manifest nodes are
// always packed.
package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// windowBytes limits the total size of the chunks in one pull. It is large enough to keep a
	// link busy, and for the windows of nodes pulling the same file to overlap so that they can
	// share the work. A window stores only IDs; the Puller limits buffered data.
	windowBytes = 32 << 20
	// windowObjects limits the number of chunks in one pull.
	windowObjects = 2048
	// maxWindows is the number of concurrent pulls per Fill. It lets planning, transfer and
	// writing overlap.
	maxWindows = 3
	// readAhead is about the number of bytes that a Reader pulls at once and holds in memory.
	readAhead = 3 << 20
)

// Want is one object to pull.
type Want = peers.Want

// A Puller downloads objects from peers. It calls got once per verified object, possibly
// concurrently, and got must not retain data. missing lists the indexes of the objects that no
// reachable peer has.
type Puller interface {
	Pull(ctx context.Context, folder id.Folder, prefer []id.Node, want []Want, got func(i int, data []byte) error) (missing []int, err error)
}

// An objectPuller is a Puller that can also deliver objects in the compressed form in which they arrived.
type objectPuller interface {
	PullObjects(ctx context.Context, folder id.Folder, prefer []id.Node, want []Want, got func(i int, o peers.Object) error) (missing []int, err error)
}

var _ objectPuller = (*peers.Objects)(nil)

// A Request asks for File to be written to To. The caller must not use To until Fill returns.
type Request struct {
	File chunks.File
	To   File
	// Entry, if not zero, identifies the file in the status of both ends of a pull.
	Entry entry.ID
	// Resume means that To may already contain some of the chunks, which are verified and
	// reused. Otherwise To must be empty.
	Resume bool
	// Original, if not nil, is read in place of To when resuming. It must have the content that To
	// had before Fill.
	Original io.ReaderAt
	// Source, if not nil, makes the chunks written so far available to peers.
	Source *Source
	// Meter, if not nil, receives progress updates.
	Meter Meter
	// Packer, if not nil, receives the chunks that are pulled, until the store is low on space.
	Packer *chunks.Packer
	// PackAll gives Packer every chunk, including the local ones. It cannot be combined with Resume.
	PackAll bool
}

// A Meter tracks the progress of one file. Want reports n bytes queued for pulling, and Done
// reports n bytes completed. It must be safe for concurrent use.
type Meter interface {
	Want(n int)
	Done(n int, pulled bool)
}

// File is the destination of a Request.
type File interface {
	io.ReaderAt
	io.WriterAt
	Truncate(size int64) error
}

// A Filler assembles the files of one folder. It is safe for concurrent use.
type Filler struct {
	Folder id.Folder
	Store  *chunks.Store
	Peers  Puller
	// Prefer, if set, returns the peers to ask first, normally the files' authors.
	Prefer func() []id.Node
	// Progress, if set, is called with the size of each completed chunk.
	Progress func(bytes int64)
	// Share, if set, records which chunks are being pulled.
	Share *ForwardCache
}

// Fill writes the requested files and returns one error per request, which is nil if the file
// is complete. chunks.ErrMissing means that no reachable peer has one of its objects. The
// content of a failed file is undefined.
func (f *Filler) Fill(ctx context.Context, reqs []Request) []error {
	r := &fill{filler: f, reqs: reqs, errs: make([]error, len(reqs)), reader: f.Store.Reader()}
	defer r.reader.Close()
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(maxWindows)
	r.prefetchManifests(gctx)
	for i := range reqs {
		if err := r.fillFile(gctx, g, i); err != nil {
			r.fail(i, err)
		}
		if gctx.Err() != nil {
			break
		}
	}
	r.flush(gctx, g)
	if err := g.Wait(); err != nil {
		for i := range reqs {
			r.fail(i, err)
		}
	}
	if err := ctx.Err(); err != nil {
		for i := range reqs {
			r.fail(i, err)
		}
	}
	return r.errs
}

// fill is the state of one call to Fill. mu guards errs. Only the calling goroutine uses win.
type fill struct {
	filler *Filler
	reqs   []Request

	mu   sync.Mutex
	errs []error

	win    window
	reader *chunks.Reader
}

// A window accumulates the chunks for the next pull.
type window struct {
	want  []Want
	dest  [][]destination // where to write each element of want
	index map[id.Digest]int
	bytes int
}

type destination struct {
	req    int
	offset int64
}

func (r *fill) fail(i int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.errs[i] == nil {
		r.errs[i] = err
	}
}

func (r *fill) failed(i int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.errs[i] != nil
}

// prefetchManifests pulls the root nodes of several files in one round trip. fillFile tries again for
// those that are still missing, and reports any error.
func (r *fill) prefetchManifests(ctx context.Context) {
	var roots []Want
	for _, req := range r.reqs {
		d := req.File.Manifest
		listed := func(w Want) bool { return w.ID == d }
		if !d.IsZero() && !slices.ContainsFunc(roots, listed) && !r.filler.Store.HasKind(chunks.Node, []id.Digest{d})[0] {
			roots = append(roots, Want{Kind: chunks.Node, ID: d, Entry: req.Entry, File: req.File})
		}
	}
	if len(roots) > 1 {
		_ = PullNodes(ctx, r.filler.Store, r.filler.Peers, r.filler.Folder, r.prefer(), roots)
	}
}

// fillFile writes the local chunks of request i and queues the others for pulling.
func (r *fill) fillFile(ctx context.Context, g *errgroup.Group, i int) error {
	req := r.reqs[i]
	if req.File.Size == 0 {
		return nil
	}
	// Set the size first, so that zero chunks can be left as holes. A new file with a single
	// chunk gets its size from the write.
	if !req.File.Manifest.IsZero() || req.Resume || chunks.IsZero(req.File.Content, int(req.File.Size)) {
		if err := req.To.Truncate(req.File.Size); err != nil {
			return err
		}
	}
	local := &localCopier{fill: r, req: i, pull: func(row chunks.Row) { r.pull(ctx, g, i, row) }}
	defer local.wait()
	nodes := func(ctx context.Context, ids []id.Digest) error {
		return PullNodes(ctx, r.filler.Store, r.filler.Peers, r.filler.Folder, r.prefer(), Nodes(req.Entry, req.File, ids...))
	}
	for row, err := range r.filler.Store.Rows(ctx, req.File, nodes) {
		if err != nil {
			return err
		}
		if !req.Resume && chunks.IsZero(row.ID, row.Len) {
			r.progress(i, row.Len, false)
		} else if err := local.add(ctx, row); err != nil {
			return err
		}
		if ctx.Err() != nil || r.failed(i) {
			return ctx.Err()
		}
	}
	return local.finish(ctx)
}

// pull adds a chunk to the window and flushes the window if it is full.
func (r *fill) pull(ctx context.Context, g *errgroup.Group, i int, row chunks.Row) {
	r.win.add(i, r.reqs[i].Entry, r.reqs[i].File, row)
	if m := r.reqs[i].Meter; m != nil {
		m.Want(row.Len)
	}
	if r.win.bytes >= windowBytes || len(r.win.want) >= windowObjects {
		r.flush(ctx, g)
	}
}

// progress reports n completed bytes of request i.
func (r *fill) progress(i, n int, pulled bool) {
	if r.filler.Progress != nil {
		r.filler.Progress(int64(n))
	}
	if m := r.reqs[i].Meter; m != nil {
		m.Done(n, pulled)
	}
}

func (w *window) add(req int, e entry.ID, file chunks.File, row chunks.Row) {
	if w.index == nil {
		w.index = make(map[id.Digest]int)
	}
	k, ok := w.index[row.ID]
	if !ok {
		k = len(w.want)
		w.index[row.ID] = k
		w.want = append(w.want, Want{Kind: chunks.Chunk, ID: row.ID, Len: row.Len, Entry: e, File: file, Offset: row.Offset})
		w.dest = append(w.dest, nil)
		w.bytes += row.Len
	}
	w.dest[k] = append(w.dest[k], destination{req, row.Offset})
}

// flush starts pulling the window in the background. It blocks while maxWindows pulls are
// running.
func (r *fill) flush(ctx context.Context, g *errgroup.Group) {
	w := r.win
	r.win = window{}
	if len(w.want) == 0 {
		return
	}
	done := r.filler.Share.expect(w.want)
	g.Go(func() error {
		defer done()
		missing, err := r.pullObjects(ctx, w.want, func(k int, o peers.Object) error {
			data := o.Data
			var packed *chunks.Packer
			for _, at := range w.dest[k] {
				if r.failed(at.req) {
					continue
				}
				if p := r.packerOf(at.req); p != nil && p != packed {
					p.Add(ctx, w.want[k].ID, data, o.Compressed)
					packed = p
				}
				if _, err := r.reqs[at.req].To.WriteAt(data, at.offset); err != nil {
					r.fail(at.req, err)
				} else {
					r.reqs[at.req].Source.add(w.want[k].ID, at.offset, len(data))
				}
				r.progress(at.req, len(data), true)
			}
			return nil
		})
		for _, k := range missing {
			for _, at := range w.dest[k] {
				r.fail(at.req, &chunks.MissingError{Kind: chunks.Chunk, ID: w.want[k].ID})
			}
		}
		if err != nil && ctx.Err() == nil {
			for _, ds := range w.dest {
				for _, at := range ds {
					r.fail(at.req, fmt.Errorf("pull: %w", err))
				}
			}
		}
		return ctx.Err()
	})
}

func (r *fill) pullObjects(ctx context.Context, want []Want, got func(int, peers.Object) error) (missing []int, err error) {
	if p, ok := r.filler.Peers.(objectPuller); ok {
		return p.PullObjects(ctx, r.filler.Folder, r.prefer(), want, got)
	}
	return r.filler.Peers.Pull(ctx, r.filler.Folder, r.prefer(), want, func(i int, data []byte) error { return got(i, peers.Object{Data: data}) })
}

func (r *fill) prefer() []id.Node {
	if r.filler.Prefer == nil {
		return nil
	}
	return r.filler.Prefer()
}

// Nodes describes manifest nodes of a file. e is as in Request, and may be zero.
func Nodes(e entry.ID, file chunks.File, ids ...id.Digest) []Want {
	want := make([]Want, len(ids))
	for i, d := range ids {
		want[i] = Want{Kind: chunks.Node, ID: d, Entry: e, File: file} // length unknown
	}
	return want
}

// PullNodes pulls manifest nodes into the store. It skips nodes that no peer has.
func PullNodes(ctx context.Context, s *chunks.Store, p Puller, folder id.Folder, prefer []id.Node, want []Want) error {
	_, err := p.Pull(ctx, folder, prefer, want, func(i int, data []byte) error {
		return s.Put(ctx, chunks.Node, want[i].ID, data)
	})
	return err
}

// Reader streams the content of a file, pulling missing chunks a little ahead. Close cancels any
// running pull and waits for it.
func Reader(ctx context.Context, s *chunks.Store, p Puller, folder id.Folder, prefer []id.Node, file chunks.File) io.ReadCloser {
	ctx, cancel := context.WithCancel(ctx)
	pr, pw := io.Pipe()
	r := &reader{PipeReader: pr, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		pw.CloseWithError(eachChunk(ctx, s, p, folder, prefer, file, func(_ chunks.Piece, data []byte) error {
			_, err := pw.Write(data)
			return err
		}))
	}()
	return r
}

// reader owns the goroutine that writes into its pipe.
type reader struct {
	*io.PipeReader
	cancel context.CancelFunc
	done   chan struct{} // closed when the goroutine exits
}

// Close implements io.Closer.
func (r *reader) Close() error {
	err := r.PipeReader.Close()
	r.cancel()
	<-r.done
	return err
}

// Pack stores all chunks of a file in packs, pulling the missing ones. They are durable after
// the store's next Sync. It returns chunks.ErrMissing if a chunk is unavailable.
func Pack(ctx context.Context, s *chunks.Store, p Puller, folder id.Folder, prefer []id.Node, file chunks.File) error {
	s = s.For(folder)
	return eachChunk(ctx, s, p, folder, prefer, file, func(piece chunks.Piece, data []byte) error {
		if piece.Zero {
			return nil
		}
		return s.Put(ctx, chunks.Chunk, piece.ID, data)
	})
}

// eachChunk calls do with each chunk of a file in order, pulling the missing ones. do must not
// retain data.
func eachChunk(ctx context.Context, s *chunks.Store, p Puller, folder id.Folder, prefer []id.Node, file chunks.File, do func(piece chunks.Piece, data []byte) error) error {
	if file.Size == 0 {
		return nil
	}
	var buf []byte
	var ahead []chunks.Piece
	flush := func() error {
		pulled, err := pullPieces(ctx, p, folder, prefer, file, ahead)
		if err != nil {
			return err
		}
		for _, piece := range ahead {
			data := pulled[piece.ID]
			if data == nil {
				data, err = s.Get(ctx, piece.ID, chunks.Chunk, buf)
				if errors.Is(err, chunks.ErrMissing) && piece.Local { // The local copy is corrupt or has changed.
					data, err = pullOne(ctx, p, folder, prefer, file, piece)
				}
				buf = data[:0]
			}
			if err == nil {
				err = do(piece, data)
			}
			if err != nil {
				return err
			}
		}
		ahead = ahead[:0]
		return nil
	}
	nodes := func(ctx context.Context, ids []id.Digest) error {
		return PullNodes(ctx, s, p, folder, prefer, Nodes(entry.ID{}, file, ids...))
	}
	for piece, err := range s.Assemble(ctx, file, nodes) {
		if err != nil {
			return err
		}
		ahead = append(ahead, piece)
		if ahead[0].Local || piece.Offset-ahead[0].Offset >= readAhead {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	return flush()
}

// pullPieces returns the content of the pieces that are not local, as far as it is available.
func pullPieces(ctx context.Context, p Puller, folder id.Folder, prefer []id.Node, file chunks.File, pieces []chunks.Piece) (map[id.Digest][]byte, error) {
	var w window
	for _, piece := range pieces {
		if !piece.Local {
			w.add(0, entry.ID{}, file, piece.Row)
		}
	}
	if len(w.want) == 0 {
		return nil, nil
	}
	var mu sync.Mutex
	pulled := make(map[id.Digest][]byte)
	_, err := p.Pull(ctx, folder, prefer, w.want, func(i int, data []byte) error {
		mu.Lock()
		defer mu.Unlock()
		pulled[w.want[i].ID] = slices.Clone(data)
		return nil
	})
	return pulled, err
}

func pullOne(ctx context.Context, p Puller, folder id.Folder, prefer []id.Node, file chunks.File, piece chunks.Piece) (data []byte, err error) {
	want := []Want{{Kind: chunks.Chunk, ID: piece.ID, Len: piece.Len, File: file, Offset: piece.Offset}}
	missing, err := p.Pull(ctx, folder, prefer, want, func(_ int, b []byte) error {
		data = append([]byte(nil), b...)
		return nil
	})
	if err == nil && len(missing) > 0 {
		err = &chunks.MissingError{Kind: chunks.Chunk, ID: piece.ID}
	}
	return data, err
}

// packerOf returns the Packer for the next pulled chunk of a request, or nil. Downloads run concurrently,
// so the room that there was at the start may be gone.
func (r *fill) packerOf(req int) *chunks.Packer {
	request := r.reqs[req]
	if request.Packer == nil || request.PackAll {
		return request.Packer
	}
	if r.filler.Store.Space().Low {
		return nil
	}
	return request.Packer
}
