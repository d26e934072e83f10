package cli

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

// Without a terminal, --watch prints one line per change. Interrupting it is not an error.
func TestStatusWatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		ctx, cancel := context.WithCancel(t.Context())
		n := 0
		w.fake.OnStatus = func(control.StatusRequest) (control.Status, error) {
			if n++; n == 3 {
				cancel()
			}
			return control.Status{Folders: []control.FolderStatus{
				{Name: "docs", State: []control.FolderState{"scanning", "idle", "idle"}[n-1], Summary: []string{"scanning", "in sync", "in sync, older"}[n-1]},
				{Name: "pics", State: "idle", Summary: "in sync"},
			}}, nil
		}
		if got := Main(ctx, w.Deps, []string{"status", "--watch"}); got != 0 {
			t.Errorf("exit %d: %s", got, w.err.String())
		}
		var got []string
		for l := range strings.Lines(w.out.String()) {
			got = append(got, strings.Join(strings.Fields(l)[2:], " "))
		}
		if g := strings.Join(got, "|"); g != "docs: scanning|pics: in sync|docs: in sync" {
			t.Errorf("got %s", g)
		}
	})
}
