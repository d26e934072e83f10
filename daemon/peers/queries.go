package peers

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net/http"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Holder is an optional interface of a Backend that serves Peers.Has.
type Holder interface {
	// Holds reports for each object whether it is indexed, without reading it.
	Holds(want []Want) []bool
}

// Has asks a peer which of up to MaxBatch objects it has. It returns ErrOldVersion if the peer
// does not support the request, and times out after Options.StallAfter.
func (p *Peers) Has(ctx context.Context, node id.Node, want []Want) ([]bool, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, p.stallAfter, errStalled)
	defer cancel()
	data, err := p.call(ctx, p.streams, node, hasPath, bytes.NewReader(encodeWants(want)), int64(len(want)))
	if err != nil {
		return nil, cause(ctx, err)
	}
	if len(data) != len(want) {
		return nil, fmt.Errorf("%w: node %s returned %d results, expected %d", errFrame, node.Short(), len(data), len(want))
	}
	out := make([]bool, len(want))
	for i, b := range data {
		out[i] = b == 1
	}
	return out, nil
}

// serveHas responds with one byte per object: 1 if it is present, otherwise 0.
func (p *Peers) serveHas(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, maxWantsBody)
	if !ok {
		return
	}
	h, ok := p.backend.(Holder)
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

// Retainer is an optional interface of a Backend. It promises to retain chunks so that peers
// can evict their copies.
type Retainer interface {
	// Retain serves Peers.Retain. It returns results for a non-empty prefix of want, or an
	// error if it can promise nothing now.
	Retain(ctx context.Context, from id.Node, f id.Folder, upTo id.Revision, want []id.Digest, checkOnly bool) ([]bool, error)
}

const checkOnlyQuery = "look"

// retainHeaderLen is the length of the folder ID and revision that precede the chunk IDs.
const retainHeaderLen = len(id.Folder{}) + 8

// Retain asks a peer to retain up to MaxBatch chunks that belong to revisions of folder f up to
// upTo. The result covers a non-empty prefix of want. True means that the peer has a durable
// copy and retains it for as long as those versions are in history. With checkOnly, the peer
// does not pack chunks that exist only in its working files.
func (p *Peers) Retain(ctx context.Context, node id.Node, f id.Folder, upTo id.Revision, want []id.Digest, checkOnly bool) ([]bool, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*p.stallAfter, errStalled) // the peer must read the chunks
	defer cancel()
	body := binary.BigEndian.AppendUint64(append(make([]byte, 0, retainHeaderLen+len(want)*len(id.Digest{})), f[:]...), uint64(upTo))
	for _, d := range want {
		body = append(body, d[:]...)
	}
	path := retainPath
	if checkOnly {
		path += "?" + checkOnlyQuery
	}
	data, err := p.call(ctx, p.streams, node, path, bytes.NewReader(body), int64(len(want)))
	if err != nil {
		return nil, cause(ctx, err)
	}
	if len(data) == 0 {
		return nil, fmt.Errorf("%w: node %s returned an empty retention response", errFrame, node.Short())
	}
	out := make([]bool, len(data))
	for i, b := range data {
		out[i] = b == 1
	}
	return out, nil
}

// serveRetain responds with one byte per checked chunk: 1 if it is retained, otherwise 0.
func (p *Peers) serveRetain(w http.ResponseWriter, r *http.Request) {
	const each = len(id.Digest{})
	data, ok := readBody(w, r, int64(retainHeaderLen+MaxBatch*each))
	if !ok {
		return
	}
	k, ok := p.backend.(Retainer)
	if !ok {
		http.NotFound(w, r)
		return
	}
	if len(data) <= retainHeaderLen || (len(data)-retainHeaderLen)%each != 0 {
		http.Error(w, "malformed retention request", http.StatusBadRequest)
		return
	}
	upTo := id.Revision(binary.BigEndian.Uint64(data[len(id.Folder{}):]))
	want := make([]id.Digest, 0, (len(data)-retainHeaderLen)/each)
	for b := data[retainHeaderLen:]; len(b) > 0; b = b[each:] {
		want = append(want, id.Digest(b[:each]))
	}
	retained, err := k.Retain(r.Context(), caller(r), id.Folder(data[:len(id.Folder{})]), upTo, want, r.URL.Query().Has(checkOnlyQuery))
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	out := make([]byte, len(retained))
	for i, set := range retained {
		if set {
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
func (p *Peers) ReadsPruned(ctx context.Context, node id.Node, index uint64) (Read, bool, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, p.stallAfter, errStalled)
	defer cancel()
	data, err := p.call(ctx, p.streams, node, readsPath, bytes.NewReader(binary.BigEndian.AppendUint64(nil, index)), int64(readLen))
	switch {
	case err != nil || len(data) == 0:
		return Read{}, false, cause(ctx, err)
	case len(data) != readLen:
		return Read{}, false, fmt.Errorf("%w: node %s returned a read status of %d bytes", errFrame, node.Short(), len(data))
	}
	return Read{id.Folder(data), id.Revision(binary.BigEndian.Uint64(data[len(id.Folder{}):])), data[readLen-1] != 0}, true, nil
}

// serveReads responds with an encoded Read, or an empty body if there is none.
func (p *Peers) serveReads(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, 8)
	if !ok {
		return
	}
	h, ok := p.backend.(HistoryReader)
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

// Drainer is an optional interface of a Backend. It re-replicates the latest versions stored by
// a member that is about to be removed.
type Drainer interface {
	// Drain performs step and reports within a few seconds whether re-replication is complete.
	// It returns an error if it cannot proceed now.
	Drain(ctx context.Context, leaving id.Node, step DrainStep) (done bool, err error)
}

// DrainStep is an action requested of a Drainer. The values are part of the protocol.
type DrainStep byte

const (
	// DrainPoll only checks for completion.
	DrainPoll DrainStep = iota
	// DrainStart starts on the folders for which this node is the preferred target.
	DrainStart
	// DrainAll starts on all folders. It is used when another target has not responded.
	DrainAll
)

const drainRequestLen = len(id.Node{}) + 1

// Drain calls Drainer.Drain on a peer. It returns ErrStatus if the peer refuses and
// ErrOldVersion if it does not support the request. It times out after Options.StallAfter.
func (p *Peers) Drain(ctx context.Context, node, leaving id.Node, step DrainStep) (done bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, p.stallAfter, errStalled)
	defer cancel()
	data, err := p.call(ctx, p.streams, node, drainPath, bytes.NewReader(append(leaving[:], byte(step))), 1)
	if err != nil {
		return false, cause(ctx, err)
	}
	if len(data) != 1 {
		return false, fmt.Errorf("%w: node %s returned an empty drain response", errFrame, node.Short())
	}
	return data[0] == 1, nil
}

// serveDrain responds with one byte: 1 if re-replication is complete, otherwise 0.
func (p *Peers) serveDrain(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, int64(drainRequestLen))
	if !ok {
		return
	}
	h, ok := p.backend.(Drainer)
	if !ok {
		http.NotFound(w, r)
		return
	}
	if len(data) != drainRequestLen || DrainStep(data[drainRequestLen-1]) > DrainAll {
		http.Error(w, "malformed drain request", http.StatusBadRequest)
		return
	}
	done, err := h.Drain(r.Context(), id.Node(data), DrainStep(data[drainRequestLen-1]))
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	_, _ = w.Write(appendBool(nil, done)) // fails only if the client has disconnected
}

func appendBool(b []byte, set bool) []byte {
	if set {
		return append(b, 1)
	}
	return append(b, 0)
}
