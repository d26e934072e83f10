package peers

import (
	"bytes"
	"context"
	"encoding/binary"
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

// retainer is a backend that retains one folder's chunks whose IDs start with 1. It checks two
// per call.
type retainer struct{ Backend }

func (retainer) Retain(_ context.Context, _ id.Node, f id.Folder, upTo id.Revision, want []id.Digest, checkOnly bool) ([]bool, error) {
	if f != (id.Folder{7}) || upTo != 300 {
		return nil, errors.New("unknown folder or revision")
	}
	out := make([]bool, min(2, len(want)))
	for i := range out {
		out[i] = want[i][0] == 1
	}
	return out, nil
}

func TestRetain(t *testing.T) {
	t.Parallel()
	var m members
	a, old := start(t, &m), start(t, &m)
	b := start(t, &m, func(o *Options) { o.Backend = retainer{o.Backend} })
	want := []id.Digest{{1}, {2}, {1, 1}}
	if got, err := a.Retain(t.Context(), b.id(), id.Folder{7}, 300, want, true); err != nil || !slices.Equal(got, []bool{true, false}) {
		t.Errorf("got %v, %v", got, err)
	}
	if got, err := a.Retain(t.Context(), b.id(), id.Folder{8}, 300, want, true); !errors.Is(err, ErrStatus) {
		t.Errorf("of another folder: %v, %v", got, err)
	}
	if _, err := a.Retain(t.Context(), old.id(), id.Folder{7}, 300, want, true); !errors.Is(err, ErrOldVersion) {
		t.Errorf("older peer: got %v, want ErrOldVersion", err)
	}
	if _, err := a.Retain(t.Context(), b.id(), id.Folder{7}, 300, nil, true); !errors.Is(err, ErrStatus) {
		t.Errorf("no chunks: %v", err)
	}
}

// recordingRetainer is a backend that re-encodes the request it receives.
type recordingRetainer struct {
	Backend
	request []byte
	chunks  int
}

func (a *recordingRetainer) Retain(_ context.Context, _ id.Node, f id.Folder, upTo id.Revision, want []id.Digest, _ bool) ([]bool, error) {
	a.request, a.chunks = binary.BigEndian.AppendUint64(f[:], uint64(upTo)), len(want)
	for _, d := range want {
		a.request = append(a.request, d[:]...)
	}
	return make([]bool, len(want)), nil
}

func FuzzServeRetain(f *testing.F) {
	f.Add(make([]byte, retainHeaderLen+2*len(id.Digest{})))
	f.Add(make([]byte, retainHeaderLen+1))
	f.Fuzz(func(t *testing.T, b []byte) {
		a, w := new(recordingRetainer), httptest.NewRecorder()
		(&Peers{backend: a}).serveRetain(w, httptest.NewRequest("POST", retainPath, bytes.NewReader(b)))
		switch {
		case w.Code != http.StatusOK && a.chunks == 0:
		case w.Code != http.StatusOK, a.chunks == 0, a.chunks > MaxBatch, w.Body.Len() != a.chunks, !bytes.Equal(a.request, b):
			t.Errorf("%x: status %d, %d bytes for %d chunks of %x", b, w.Code, w.Body.Len(), a.chunks, a.request)
		}
	})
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
		(&Peers{backend: historyReader{}}).serveReads(w, httptest.NewRequest("POST", readsPath, bytes.NewReader(make([]byte, size))))
		if (w.Code == http.StatusOK) != (size == 8) {
			t.Errorf("request of %d bytes: status %d", size, w.Code)
		}
	}
}

// drainer is a backend that accepts only the zero node and completes on the first poll.
type drainer struct{ Backend }

func (drainer) Drain(_ context.Context, leaving id.Node, step DrainStep) (bool, error) {
	if leaving != (id.Node{}) {
		return false, errors.New("no room")
	}
	return step == DrainPoll, nil
}

func TestDrain(t *testing.T) {
	t.Parallel()
	var m members
	a, old := start(t, &m), start(t, &m)
	b := start(t, &m, func(o *Options) { o.Backend = drainer{o.Backend} })
	for _, step := range []DrainStep{DrainStart, DrainAll, DrainPoll} {
		if done, err := a.Drain(t.Context(), b.id(), id.Node{}, step); err != nil || done != (step == DrainPoll) {
			t.Errorf("step %d: %v, %v", step, done, err)
		}
	}
	if _, err := a.Drain(t.Context(), b.id(), id.Node{7}, DrainStart); !errors.Is(err, ErrStatus) || errors.Is(err, ErrOldVersion) {
		t.Errorf("without room: %v", err)
	}
	if _, err := a.Drain(t.Context(), old.id(), id.Node{}, DrainStart); !errors.Is(err, ErrOldVersion) {
		t.Errorf("older peer: got %v, want ErrOldVersion", err)
	}
	for size := range 2 * drainRequestLen {
		w := httptest.NewRecorder()
		(&Peers{backend: drainer{}}).serveDrain(w, httptest.NewRequest("POST", drainPath, bytes.NewReader(make([]byte, size))))
		if (w.Code == http.StatusOK) != (size == drainRequestLen) {
			t.Errorf("request of %d bytes: status %d", size, w.Code)
		}
	}
}
