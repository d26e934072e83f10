package summary

import (
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

func TestJoinAlertHasTitles(t *testing.T) {
	t.Parallel()
	st := &api.Status{Cluster: api.ClusterStatus{Titles: spelling.Titles{"home-nas": "Home NAS", "buro-pc": "Büro PC"}}}
	got := render.Message(titled(st, reason.MachineJoined("home-nas", "buro-pc", time.Now())))
	for _, want := range []string{`"Büro PC" joined`, `from "Home NAS"`} {
		if !strings.Contains(got, want) {
			t.Errorf("the alert %q lacks %q", got, want)
		}
	}
}
