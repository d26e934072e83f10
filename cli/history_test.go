package cli

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestLogFlags(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var req api.LogRequest
	api.OpLog.Handle(w.fake, func(_ context.Context, r api.LogRequest, emit func(api.LogEntry) error) (api.Freshness, error) {
		req = r
		return api.Freshness{}, emit(api.LogEntry{Version: &api.LogVersion{Revision: 3, Action: "rename", Path: "old", To: "new", Edited: true}})
	})
	out := w.run(t, 0, "log", "docs", "--match", "*.go", "--match", "src/**", "--since", "2h", "--until", "yesterday at 9am", "-n", "5")
	if len(req.Match) != 2 || req.Limit != 5 || !req.Since.Equal(commitTime.Add(-time.Hour)) || req.Until.Hour() != 9 {
		t.Errorf("unexpected request %+v", req)
	}
	if !strings.Contains(out, "old -> new (edited)") {
		t.Errorf("%q", out)
	}
	w.run(t, 2, "log", "docs", "--until", "some day")
}

func TestCatStreams(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var fail error
	api.OpCat.Handle(w.fake, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		if r.Rev.Kind != api.RevHead || r.Rev.Back != 1 || r.Target.Local != "/w/a/b" {
			return errors.New("wrong request")
		}
		if _, err := io.WriteString(start(api.CatInfo{}), "bytes"); err != nil {
			return err
		}
		return fail
	})
	if out := w.run(t, 0, "history", "cat", "a/b@head~1"); out != "bytes" {
		t.Errorf("got %q", out)
	}
	fail = errors.New("chunk lost")
	w.run(t, 1, "history", "cat", "a/b@head~1")
	if !strings.Contains(w.err.String(), "the output is incomplete") {
		t.Errorf("stderr %q", w.err.String())
	}
}
