package peers

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net/http"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Holder is an optional interface of a Backend that serves Requests.Has.
type Holder interface {
	// Holds reports for each object whether it is indexed, without reading it. Its disk may be absent.
	Holds(want []Want) []bool
}

// Has asks a peer which of up to MaxBatch objects it has. It returns ErrOldVersion if the peer
// does not support the request, and times out after Options.StallAfter.
func (q *Requests) Has(ctx context.Context, node id.Node, want []Want) ([]bool, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, q.stallAfter, errStalled)
	defer cancel()
	data, err := call(ctx, q.client, node, hasPath, bytes.NewReader(encodeWants(want)), int64(len(want)))
	if err != nil {
		return nil, fmt.Errorf("ask machine %s which objects it has: %w", node.Short(), cause(ctx, err))
	}
	if len(data) != len(want) {
		return nil, fmt.Errorf("%w: machine %s returned %d results, expected %d", errFrame, node.Short(), len(data), len(want))
	}
	out := make([]bool, len(want))
	for i, b := range data {
		out[i] = b == 1
	}
	return out, nil
}

// serveHas responds with one byte per object: 1 if it is present, otherwise 0.
func (q *Requests) serveHas(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, maxWantsBody)
	if !ok {
		return
	}
	h, ok := q.backend.(Holder)
	if !ok {
		http.NotFound(w, r)
		return
	}
	want, err := decodeWants(data)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	out := make([]byte, len(want))
	for i, has := range h.Holds(want) {
		if has {
			out[i] = 1
		}
	}
	_, _ = w.Write(out) // fails only if the client has disconnected
}

// Read describes a read of history that is in progress on a node.
type Read struct {
	Folder id.Folder
	// Revision is the revision being read. Zero means all revisions that were retained when the
	// read started.
	Revision id.Revision
	// Unsure is true if the node has not applied the requested log index, so the revision may
	// not actually be pruned.
	Unsure bool
}

const readLen = len(id.Folder{}) + 8 + 1

// HistoryReader is an optional interface of a Backend. It lets peers delay collecting chunks
// that a read on this node may still pull.
type HistoryReader interface {
	// ReadsPruned returns a running read of history that was pruned at or before the log index,
	// if there is one. It must return within a few seconds.
	ReadsPruned(ctx context.Context, index uint64) (Read, bool, error)
}

// ReadsPruned calls HistoryReader.ReadsPruned on a peer. It returns ErrOldVersion if the peer
// does not support the request, and times out after Options.StallAfter.
func (q *Requests) ReadsPruned(ctx context.Context, node id.Node, index uint64) (Read, bool, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, q.stallAfter, errStalled)
	defer cancel()
	request := binary.BigEndian.AppendUint64(nil, index)
	data, err := call(ctx, q.client, node, readsPath, bytes.NewReader(request), int64(readLen))
	switch {
	case err != nil:
		return Read{}, false, fmt.Errorf("ask machine %s which history it reads: %w", node.Short(), cause(ctx, err))
	case len(data) == 0:
		return Read{}, false, context.Cause(ctx)
	case len(data) != readLen:
		return Read{}, false, fmt.Errorf("%w: machine %s returned a read status of %d bytes", errFrame, node.Short(), len(data))
	}
	return Read{id.Folder(data), id.Revision(binary.BigEndian.Uint64(data[len(id.Folder{}):])), data[readLen-1] != 0}, true, nil
}

// serveReads responds with an encoded Read, or an empty body if there is none.
func (q *Requests) serveReads(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, 8)
	if !ok {
		return
	}
	h, ok := q.backend.(HistoryReader)
	if !ok {
		http.NotFound(w, r)
		return
	}
	if len(data) != 8 {
		http.Error(w, "malformed log index", http.StatusBadRequest)
		return
	}
	read, ok, err := h.ReadsPruned(r.Context(), binary.BigEndian.Uint64(data))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	} else if ok {
		out := appendBool(binary.BigEndian.AppendUint64(read.Folder[:], uint64(read.Revision)), read.Unsure)
		_, _ = w.Write(out) // fails only if the client has disconnected
	}
}

// Keeper is an optional interface of a Backend that serves Requests.CatchUp.
type Keeper interface {
	// CatchUp returns when the node's keepers have tried to store all versions up to a log index,
	// and have committed their watermarks. A zero f means all folders.
	CatchUp(ctx context.Context, f id.Folder, index uint64) error
}

const catchUpLen = len(id.Folder{}) + 8

// CatchUp calls Keeper.CatchUp on a peer, without a time limit. It returns ErrStatus if that fails.
func (q *Requests) CatchUp(ctx context.Context, node id.Node, f id.Folder, index uint64) error {
	_, err := call(ctx, q.client, node, catchUpPath, bytes.NewReader(binary.BigEndian.AppendUint64(f[:], index)), 0)
	if err != nil {
		return fmt.Errorf("ask machine %s to catch up: %w", node.Short(), err)
	}
	return nil
}

func (q *Requests) serveCatchUp(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, int64(catchUpLen))
	if !ok {
		return
	}
	k, ok := q.backend.(Keeper)
	if !ok || len(data) != catchUpLen {
		http.Error(w, "malformed catch-up request", http.StatusBadRequest)
		return
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Time{}) // The reply may take hours.
	if err := k.CatchUp(r.Context(), id.Folder(data), binary.BigEndian.Uint64(data[len(id.Folder{}):])); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
	}
}

func appendBool(b []byte, set bool) []byte {
	if set {
		return append(b, 1)
	}
	return append(b, 0)
}
