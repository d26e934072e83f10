package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestEvents(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var req api.EventsRequest
	api.OpEvents.Handle(w.fake, func(_ context.Context, r api.EventsRequest, emit func(api.Event) error) error {
		req = r
		return errors.Join(emit(api.Event{Seq: 8, Epoch: "E", Kind: "commit", Folder: "docs", Revision: 3}), emit(api.Event{Seq: 9, Epoch: "E", Kind: "leader"}))
	})
	got := w.run(t, 0, "service", "events", "--since", "E:7", "--no-follow")
	if lines := strings.Split(got, "\n"); len(lines) != 3 || !strings.Contains(lines[0], `"kind":"commit","folder":"docs","revision":3`) {
		t.Errorf("got %s", got)
	}
	if req.Since == nil || *req.Since != 7 || req.Epoch != "E" || !req.NoFollow {
		t.Errorf("unexpected request %+v", req)
	}
	if w.run(t, 0, "service", "events"); req.Since != nil {
		t.Errorf("unexpected request %+v", req)
	}
}
