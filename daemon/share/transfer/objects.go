package transfer

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// maxCachedNodes limits the decoded nodes that a trees keeps. Each takes up to 40 KiB.
	maxCachedNodes = 32
	// pullBytes is about the most that a member pulls for a guest at once, and holds in memory.
	pullBytes = 4 << 20
	// chunkDepth is deeper than any node of a chunk tree.
	chunkDepth = 8
)

// errNoPart means that a file has nothing at a position.
var errNoPart = errors.New("no such part")

// trees navigates the chunk trees in a store. It is not safe for concurrent use.
type trees struct {
	store *chunks.Store
	cache map[id.Digest]chunks.DecodedNode
}

func newTrees(store *chunks.Store) *trees {
	return &trees{store: store, cache: make(map[id.Digest]chunks.DecodedNode)}
}

func (t *trees) node(ctx context.Context, d id.Digest) (chunks.DecodedNode, error) {
	if n, ok := t.cache[d]; ok {
		return n, nil
	}
	data, err := t.store.Get(ctx, d, chunks.Node, nil)
	if err != nil {
		return chunks.DecodedNode{}, err
	}
	n, err := chunks.DecodeNode(data)
	if err != nil {
		return n, err
	}
	if len(t.cache) == maxCachedNodes {
		clear(t.cache)
	}
	t.cache[d] = n
	return n, nil
}

// descend follows the tree of file towards offset, and returns the node at the given depth, or the chunk if
// that comes first. A node on the way that is not stored is reported as a *chunks.MissingError.
func (t *trees) descend(ctx context.Context, file chunks.File, offset int64, depth int) (fetch.Want, error) {
	if offset < 0 || offset >= file.Size {
		return fetch.Want{}, errNoPart
	}
	if file.Manifest.IsZero() {
		return fetch.Want{Kind: chunks.Chunk, ID: file.Content, Len: int(file.Size)}, nil
	}
	at := fetch.Want{Kind: chunks.Node, ID: file.Manifest}
	for range depth {
		n, err := t.node(ctx, at.ID)
		if err != nil {
			return fetch.Want{}, err
		}
		i := 0
		for i < len(n.Rows) && at.Offset+n.Rows[i].Len <= offset {
			at.Offset += n.Rows[i].Len
			i++
		}
		if i == len(n.Rows) {
			return fetch.Want{}, errNoPart
		}
		at.ID = n.Rows[i].ID
		if n.Level == 0 {
			at.Kind = chunks.Chunk
			at.Len = int(n.Rows[i].Len)
			break
		}
	}
	return at, nil
}

// sizeOf returns an upper bound on the length of an object.
func sizeOf(w fetch.Want) int {
	if w.Len > 0 {
		return w.Len
	}
	return w.Kind.MaxLen()
}

// objects reads the content of one folder on a member, from its store or else from the rest of the cluster.
// It is not safe for concurrent use.
type objects struct {
	*trees
	reader *chunks.Reader
	puller fetch.Puller
	folder id.Folder
	// compressed lets each pass a chunk in the form in which it is packed. It is then shorter than its Want.Len.
	compressed bool
	buf        []byte
}

func openObjects(store *chunks.Store, puller fetch.Puller, folder id.Folder) *objects {
	return &objects{trees: newTrees(store), reader: store.Reader(), puller: puller, folder: folder}
}

func (o *objects) close() { _ = o.reader.Close() } // read-only

// pullNodes implements chunks.Fetch.
func (o *objects) pullNodes(ctx context.Context, ids []id.Digest) error {
	return fetch.PullNodes(ctx, o.store, o.puller, o.folder, nil, fetch.Nodes(entry.ID{}, chunks.File{}, ids...))
}

// each passes the verified content of the objects to do, in order. data is nil if nobody has the object, and
// is valid only during the call. No pull is running while do is, so a slow guest holds up no peer.
func (o *objects) each(ctx context.Context, want []fetch.Want, do func(i int, data []byte) error) error {
	var pulled map[id.Digest][]byte
	for i, w := range want {
		data, wasPulled := pulled[w.ID]
		var err error
		if !wasPulled {
			data, err = o.stored(ctx, w)
		}
		if errors.Is(err, chunks.ErrMissing) {
			pulled, err = o.pullFrom(ctx, want[i:])
			data = pulled[w.ID]
		}
		if err != nil {
			return err
		}
		if err := do(i, data); err != nil {
			return err
		}
	}
	return nil
}

// stored verifies all but compressed chunks, which are in packs and have a checksum. A working file that has
// changed may belong to another folder.
func (o *objects) stored(ctx context.Context, w fetch.Want) ([]byte, error) {
	if o.compressed && w.Kind == chunks.Chunk {
		data, zstd, err := o.reader.Raw(ctx, w.ID, w.Kind, o.buf)
		if err != nil {
			return nil, err
		}
		o.buf = data[:0]
		if zstd && len(data) <= w.Len-protocol.MinSaving {
			return data, nil
		}
		if !zstd && len(data) == w.Len && chunks.Verify(w.Kind, w.ID, data) == nil {
			return data, nil
		}
	}
	data, err := o.reader.Get(ctx, w.ID, w.Kind, o.buf)
	if err == nil {
		o.buf = data[:0]
	}
	return data, err
}

// pullFrom pulls the first object, and the next few that are not stored. Those that nobody has map to nil.
func (o *objects) pullFrom(ctx context.Context, next []fetch.Want) (map[id.Digest][]byte, error) {
	pulled := make(map[id.Digest][]byte)
	var want []fetch.Want
	size := 0
	for i, w := range next {
		size += sizeOf(w)
		if i > 0 && size > pullBytes {
			break
		}
		_, listed := pulled[w.ID]
		stored := i > 0 && o.store.HasKind(w.Kind, []id.Digest{w.ID})[0]
		if !listed && !stored {
			pulled[w.ID] = nil
			want = append(want, w)
		}
	}
	var mu sync.Mutex // guards pulled
	_, err := o.puller.Pull(ctx, o.folder, nil, want, func(i int, data []byte) error {
		mu.Lock()
		defer mu.Unlock()
		pulled[want[i].ID] = slices.Clone(data)
		return nil
	})
	return pulled, err
}
