package peers

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// holder is a backend that has the objects whose IDs start with 1.
type holder struct{ Backend }

func (holder) Holds(want []Want) []bool {
	out := make([]bool, len(want))
	for i, w := range want {
		out[i] = w.ID[0] == 1
	}
	return out
}

func TestHas(t *testing.T) {
	t.Parallel()
	var m members
	a, old := start(t, &m), start(t, &m)
	b := start(t, &m, func(o *Options) { o.Backend = holder{o.Backend} })
	want := []Want{{Kind: chunks.Chunk, ID: id.Digest{1}}, {Kind: chunks.Node, ID: id.Digest{2}}, {Kind: chunks.Node, ID: id.Digest{1, 1}}}
	if got, err := a.Has(t.Context(), b.id(), want); err != nil || !slices.Equal(got, []bool{true, false, true}) {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := a.Has(t.Context(), old.id(), want); !errors.Is(err, ErrOldVersion) {
		t.Errorf("older peer: got %v, want ErrOldVersion", err)
	}
	if _, err := a.Has(t.Context(), b.id(), nil); !errors.Is(err, ErrStatus) {
		t.Errorf("no objects: %v", err)
	}
}

// hung is a backend whose Holds method blocks.
type hung struct {
	Backend
	until <-chan struct{}
}

func (h hung) Holds(want []Want) []bool {
	<-h.until
	return make([]bool, len(want))
}

func TestHasTimesOut(t *testing.T) {
	t.Parallel()
	var m members
	over := make(chan struct{})
	a := start(t, &m, func(o *Options) { o.StallAfter = testBeat })
	b := start(t, &m, func(o *Options) { o.Backend = hung{o.Backend, over} })
	defer close(over)
	ctx, cancel := context.WithTimeout(t.Context(), testWait)
	defer cancel()
	if _, err := a.Has(ctx, b.id(), []Want{{Kind: chunks.Chunk, ID: id.Digest{1}}}); !errors.Is(err, errStalled) {
		t.Errorf("got %v, want %v", err, errStalled)
	}
}

// historyReader is a backend that is reading a revision pruned at log index 10.
type historyReader struct{ Backend }

func (historyReader) ReadsPruned(_ context.Context, index uint64) (Read, bool, error) {
	return Read{id.Folder{7}, 300, true}, index >= 10, nil
}

func TestReadsPruned(t *testing.T) {
	t.Parallel()
	var m members
	a, old := start(t, &m), start(t, &m)
	b := start(t, &m, func(o *Options) { o.Backend = historyReader{o.Backend} })
	if got, ok, err := a.ReadsPruned(t.Context(), b.id(), 10); err != nil || !ok || got != (Read{id.Folder{7}, 300, true}) {
		t.Errorf("got %v, %v, %v", got, ok, err)
	}
	if got, ok, err := a.ReadsPruned(t.Context(), b.id(), 9); err != nil || ok {
		t.Errorf("before pruning: %v, %v, %v", got, ok, err)
	}
	if _, _, err := a.ReadsPruned(t.Context(), old.id(), 10); !errors.Is(err, ErrOldVersion) {
		t.Errorf("older peer: got %v, want ErrOldVersion", err)
	}
	for size := range 20 {
		w := httptest.NewRecorder()
		(&Requests{backend: historyReader{}}).serveReads(w, httptest.NewRequest("POST", readsPath, bytes.NewReader(make([]byte, size))))
		if (w.Code == http.StatusOK) != (size == 8) {
			t.Errorf("request of %d bytes: status %d", size, w.Code)
		}
	}
}
