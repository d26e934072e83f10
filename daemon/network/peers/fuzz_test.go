package peers

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// fullBackend adds stubs for optional endpoints to fakeBackend.
type fullBackend struct{ *fakeBackend }

func (fullBackend) Holds(want []Want) []bool { return make([]bool, len(want)) }

func (fullBackend) CatchUp(context.Context, id.Folder, uint64) error { return nil }

func (fullBackend) ReadsPruned(context.Context, uint64) (Read, bool, error) {
	return Read{}, true, nil
}

// fixedResponse answers every request with the same body.
type fixedResponse []byte

func (s fixedResponse) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(s))}, nil
}

// FuzzExchanges uses its input as a request to the handlers and as a response to the client
// methods. Accepted responses must have a valid length.
func FuzzExchanges(f *testing.F) {
	want := []Want{{Kind: chunks.Chunk, ID: id.Digest{1}, Len: 1}, {Kind: chunks.Node, ID: id.Digest{2}}}
	for _, b := range [][]byte{{}, {1}, {1, 0}, make([]byte, 8), make([]byte, readLen), make([]byte, catchUpLen), encodeWants(want), []byte(`{"error":"x"}`), []byte(`{"folders":[]}`), []byte(`{"base":1,"folders":[{}]}`)} {
		f.Add(b)
	}
	identity, err := transport.NewIdentity()
	if err != nil {
		f.Fatal(err)
	}
	other, m := id.Node{1}, new(members)
	m.set(other, "nowhere")
	carrier := transport.New(transport.Options{Identity: identity, Members: m})
	f.Fuzz(func(t *testing.T, b []byte) {
		p := New(Options{Transport: carrier, Backend: fullBackend{new(fakeBackend)}, Members: m})
		q := p.Requests
		ctx := context.WithValue(t.Context(), nodeKey{}, other)
		for _, serve := range []http.HandlerFunc{
			p.Objects.serveObjects, p.Presence.serveHeartbeat,
			q.servePropose, q.serveHas, q.serveReads, q.serveCatchUp, q.serveLog,
		} {
			serve(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "POST", "/?folder="+id.Folder{7}.String(), bytes.NewReader(b)))
		}
		client := new(http.Transport)
		client.RegisterProtocol("http", fixedResponse(b))
		q.client, p.Presence.client = client, client
		if has, err := q.Has(ctx, other, want); err == nil && len(has) != len(want) {
			t.Errorf("Has = %v, want %d results", has, len(want))
		}
		if _, reads, err := q.ReadsPruned(ctx, other, 1); err == nil && reads != (len(b) == readLen) {
			t.Errorf("reading = %v for a response of %d bytes", reads, len(b))
		}
		_ = q.CatchUp(ctx, other, id.Folder{7}, 1)
		if log, err := q.FetchLog(ctx, other, nil); err == nil {
			_, _ = io.Copy(io.Discard, log)
			log.Close()
		}
		_, _ = p.Presence.sendState(ctx, other)
		_, _, _ = q.proposeTo(ctx, other, id.Folder{7}, nil)
	})
}
