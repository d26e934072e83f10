package peers

import (
	"bytes"
	"context"
	"fmt"
	"net/http"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Heir is what a Backend may be besides: it stores the newest versions that a member has kept which is about to be removed.
type Heir interface {
	// Inherit does a step of that, and reports within some seconds whether it is done. An error: it cannot be now.
	Inherit(ctx context.Context, leaving id.Node, step InheritStep) (done bool, err error)
}

// InheritStep is what an Heir is asked for.
type InheritStep byte

const (
	// InheritAsk begins nothing.
	InheritAsk InheritStep = iota
	// InheritBegin begins, with the folders that no other member comes first for.
	InheritBegin
	// InheritAll begins with all folders: another member has not answered.
	InheritAll
)

const inheritLen = len(id.Node{}) + 1

// Inherit is Heir.Inherit of a member. ErrStatus: it cannot; with ErrOldVersion, it does not know how. One that does not
// answer is not waited for.
func (p *Peers) Inherit(ctx context.Context, node, leaving id.Node, step InheritStep) (done bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, p.stallAfter, errStalled)
	defer cancel()
	data, err := p.call(ctx, p.objects, node, inheritPath, bytes.NewReader(append(leaving[:], byte(step))), 1)
	if err != nil {
		return false, cause(ctx, err)
	}
	if len(data) != 1 {
		return false, fmt.Errorf("%w: node %s does not say whether it has stored all", errFrame, node.Short())
	}
	return data[0] == 1, nil
}

// serveInherit answers with a byte: 1 if it is done, else 0.
func (p *Peers) serveInherit(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, int64(inheritLen))
	if !ok {
		return
	}
	h, ok := p.backend.(Heir)
	if !ok {
		http.NotFound(w, r)
		return
	}
	if len(data) != inheritLen || InheritStep(data[inheritLen-1]) > InheritAll {
		http.Error(w, "not a node that leaves", http.StatusBadRequest)
		return
	}
	done, err := h.Inherit(r.Context(), id.Node(data), InheritStep(data[inheritLen-1]))
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	_, _ = w.Write(appendBool(nil, done)) // who asked has gone if this fails
}

func appendBool(b []byte, is bool) []byte {
	if is {
		return append(b, 1)
	}
	return append(b, 0)
}
