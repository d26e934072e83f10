package peers

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// reading is a backend whose user reads a revision that the log drops at index 10.
type reading struct{ Backend }

func (reading) ReadsDropped(_ context.Context, index uint64) (Read, bool, error) {
	return Read{id.Folder{7}, 300, true}, index >= 10, nil
}

func TestReadsDropped(t *testing.T) {
	t.Parallel()
	var m members
	a, old := start(t, &m), start(t, &m)
	b := start(t, &m, func(o *Options) { o.Backend = reading{o.Backend} })
	if got, ok, err := a.ReadsDropped(t.Context(), b.id(), 10); err != nil || !ok || got != (Read{id.Folder{7}, 300, true}) {
		t.Errorf("got %v, %v, %v", got, ok, err)
	}
	if got, ok, err := a.ReadsDropped(t.Context(), b.id(), 9); err != nil || ok {
		t.Errorf("before it is dropped: %v, %v, %v", got, ok, err)
	}
	if _, _, err := a.ReadsDropped(t.Context(), old.id(), 10); !errors.Is(err, ErrOldVersion) {
		t.Errorf("an older member: %v", err)
	}
	for size := range 20 {
		w := httptest.NewRecorder()
		(&Peers{backend: reading{}}).serveReads(w, httptest.NewRequest("POST", readsPath, bytes.NewReader(make([]byte, size))))
		if (w.Code == http.StatusOK) != (size == 8) {
			t.Errorf("a question of %d bytes: status %d", size, w.Code)
		}
	}
}
