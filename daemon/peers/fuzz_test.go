package peers

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// willing is a backend that answers each question that there is.
type willing struct{ *fake }

func (willing) Holds(want []Want) []bool { return make([]bool, len(want)) }

func (willing) Inherit(context.Context, id.Node, InheritStep) (bool, error) { return true, nil }

func (willing) ReadsDropped(context.Context, uint64) (Read, bool, error) { return Read{}, true, nil }

// saying answers each request with the same bytes.
type saying []byte

func (s saying) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(s))}, nil
}

// FuzzExchanges gives a node the same bytes as each request of a member, and as its answer to each. What is
// taken for an answer is of the length that the question allows.
func FuzzExchanges(f *testing.F) {
	want := []Want{{Kind: chunks.Chunk, ID: id.Digest{1}, Len: 1}, {Kind: chunks.Node, ID: id.Digest{2}}}
	for _, b := range [][]byte{{}, {1}, {1, 0}, make([]byte, 8), make([]byte, readLen), make([]byte, inheritLen), encodeWants(want), []byte(`{"error":"x"}`), []byte(`{"folders":[]}`)} {
		f.Add(b)
	}
	who, err := transport.NewIdentity()
	if err != nil {
		f.Fatal(err)
	}
	other, m := id.Node{1}, new(members)
	m.set(other, "nowhere")
	carrier := transport.New(transport.Options{Identity: who, Members: m})
	f.Fuzz(func(t *testing.T, b []byte) {
		p := New(Options{Transport: carrier, Backend: willing{new(fake)}, Members: m})
		ctx := context.WithValue(t.Context(), nodeKey{}, other)
		for _, serve := range []http.HandlerFunc{p.serveObjects, p.servePropose, p.serveHeartbeat, p.serveReach, p.serveHas, p.serveReads, p.serveInherit} {
			serve(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "POST", "/?folder="+id.Folder{7}.String(), bytes.NewReader(b)))
		}
		p.objects = new(http.Transport)
		p.objects.RegisterProtocol("http", saying(b))
		p.beats, p.proposals = p.objects, p.objects
		if has, err := p.Has(ctx, other, want); err == nil && len(has) != len(want) {
			t.Errorf("it has %v of %d", has, len(want))
		}
		if kept, err := p.Keeps(ctx, other, id.Folder{7}, 1, []id.Digest{{1}, {2}}, false); err == nil && (len(kept) == 0 || len(kept) > 2) {
			t.Errorf("it keeps %v of 2", kept)
		}
		if _, reads, err := p.ReadsDropped(ctx, other, 1); err == nil && reads != (len(b) == readLen) {
			t.Errorf("it reads: %v, by %d bytes", reads, len(b))
		}
		if done, err := p.Inherit(ctx, other, id.Node{2}, InheritAsk); err == nil && done != bytes.Equal(b, []byte{1}) {
			t.Errorf("it is done: %v, by %x", done, b)
		}
		_, _ = p.Reached(ctx, other)
		_, _ = p.sendState(ctx, other, false)
		_, _, _ = p.proposeTo(ctx, other, id.Folder{7}, nil)
	})
}
