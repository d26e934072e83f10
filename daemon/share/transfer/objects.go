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

// pullBytes is roughly the most content that a member fetches from other members for a guest in one step. That content
// is held in memory.
const pullBytes = 4 << 20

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
	trees  *fetch.Trees
	store  *chunks.Store
	reader *chunks.Reader
	puller fetch.Puller
	folder id.Folder
	// compressed allows the method each to deliver a chunk still compressed, as it is stored in its pack. The caller
	// recognizes such a chunk by its being shorter than Want.Len.
	compressed bool
	buf        []byte
}

func openObjects(store *chunks.Store, puller fetch.Puller, folder id.Folder) *objects {
	return &objects{trees: fetch.StoredTrees(store), store: store, reader: store.Reader(), puller: puller, folder: folder}
}

func (o *objects) close() { _ = o.reader.Close() } // read-only

// pullNodes fetches nodes of chunk trees from other members into the store. It implements chunks.Fetch.
func (o *objects) pullNodes(ctx context.Context, ids []id.Digest) error {
	return fetch.PullNodes(ctx, o.store, o.puller, o.folder, nil, fetch.Nodes(entry.ID{}, chunks.File{}, ids...))
}

// each calls do with the verified content of every wanted object, in order, fetching from other members what is not
// stored here. data is nil if no member has the object, and is valid only during the call. Each fetch finishes before
// do is called, so a guest that reads slowly never ties up another member.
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

// stored reads an object from this member's store. It verifies the hash, because the store may read a chunk from a
// file on disk that has changed since. That file may belong to another folder, whose bytes must not reach the guest.
// Only chunks that are returned compressed skip this check: they come from packs, which do not change and have
// checksums.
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

// pullFrom fetches next[0] from other members. In the same request it fetches the objects after it that are not stored
// here, up to about pullBytes. In the result, an object that no member has maps to nil.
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
