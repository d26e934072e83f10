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

// heir is a backend that has room for what one node leaves, and is done when it is asked again.
type heir struct{ Backend }

func (heir) Inherit(_ context.Context, leaving id.Node, step InheritStep) (bool, error) {
	if leaving != (id.Node{}) {
		return false, errors.New("no room")
	}
	return step == InheritAsk, nil
}

func TestInherit(t *testing.T) {
	t.Parallel()
	var m members
	a, old := start(t, &m), start(t, &m)
	b := start(t, &m, func(o *Options) { o.Backend = heir{o.Backend} })
	for _, step := range []InheritStep{InheritBegin, InheritAll, InheritAsk} {
		if done, err := a.Inherit(t.Context(), b.id(), id.Node{}, step); err != nil || done != (step == InheritAsk) {
			t.Errorf("step %d: %v, %v", step, done, err)
		}
	}
	if _, err := a.Inherit(t.Context(), b.id(), id.Node{7}, InheritBegin); !errors.Is(err, ErrStatus) || errors.Is(err, ErrOldVersion) {
		t.Errorf("without room: %v", err)
	}
	if _, err := a.Inherit(t.Context(), old.id(), id.Node{}, InheritBegin); !errors.Is(err, ErrOldVersion) {
		t.Errorf("an older member: %v", err)
	}
	for size := range 2 * inheritLen {
		w := httptest.NewRecorder()
		(&Peers{backend: heir{}}).serveInherit(w, httptest.NewRequest("POST", inheritPath, bytes.NewReader(make([]byte, size))))
		if (w.Code == http.StatusOK) != (size == inheritLen) {
			t.Errorf("a question of %d bytes: status %d", size, w.Code)
		}
	}
}
