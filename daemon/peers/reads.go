package peers

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net/http"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Read is history that a member's user is reading.
type Read struct {
	Folder id.Folder
	// Revision is 0 for all that were kept when he began.
	Revision id.Revision
	// Unsure: the member does not have the log as far as it was asked, so this may not have been dropped.
	Unsure bool
}

const readLen = len(id.Folder{}) + 8 + 1

// HistoryReader is what a Backend may be besides: its users read history, and need others' chunks for that.
type HistoryReader interface {
	// ReadsDropped returns something that is still being read, and that the log has dropped up to an index, if there is any.
	// It answers within some seconds.
	ReadsDropped(ctx context.Context, index uint64) (Read, bool, error)
}

// ReadsDropped asks a member whether it still reads history that the log has dropped up to an index, and returns one such
// read. ErrOldVersion: it cannot say. One that does not answer is not waited for.
func (p *Peers) ReadsDropped(ctx context.Context, node id.Node, index uint64) (Read, bool, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, p.stallAfter, errStalled)
	defer cancel()
	data, err := p.call(ctx, p.objects, node, readsPath, bytes.NewReader(binary.BigEndian.AppendUint64(nil, index)), int64(readLen))
	switch {
	case err != nil || len(data) == 0:
		return Read{}, false, cause(ctx, err)
	case len(data) != readLen:
		return Read{}, false, fmt.Errorf("%w: node %s says in %d bytes what it reads", errFrame, node.Short(), len(data))
	}
	return Read{id.Folder(data), id.Revision(binary.BigEndian.Uint64(data[len(id.Folder{}):])), data[readLen-1] != 0}, true, nil
}

// serveReads answers with a Read, or with nothing.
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
		http.Error(w, "not an index of the log", http.StatusBadRequest)
		return
	}
	read, ok, err := h.ReadsDropped(r.Context(), binary.BigEndian.Uint64(data))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	} else if ok {
		out := appendBool(binary.BigEndian.AppendUint64(read.Folder[:], uint64(read.Revision)), read.Unsure)
		_, _ = w.Write(out) // who asked has gone if this fails
	}
}
