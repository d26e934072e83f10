package status

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestLagTracker(t *testing.T) {
	f := id.Folder{1}
	now := time.Unix(1000, 0)
	var l lagTracker
	since := func(applied uint64, online, paused bool) *time.Time {
		out := []api.FolderNode{{Name: "a", AppliedRevision: 10, Online: true}, {Name: "b", AppliedRevision: applied, Online: online, Paused: paused}}
		l.update(f, 10, out, now)
		l.annotate(f, out)
		if out[0].BehindSince != nil {
			t.Error("an up-to-date node is reported as behind")
		}
		return out[1].BehindSince
	}
	for i, c := range []struct {
		applied uint64
		online  bool
		paused  bool
		want    int64 // seconds after the start, or -1 if not behind
	}{
		{10, true, false, -1}, {8, true, false, 1}, {8, true, false, 1}, {9, true, false, 3}, {9, true, false, 3}, {9, false, false, -1},
		{9, true, false, 6}, {9, true, true, -1}, {9, true, false, 8}, {10, true, false, -1}, {0, true, false, 10},
	} {
		now = time.Unix(1000+int64(i), 0)
		got := int64(-1)
		if s := since(c.applied, c.online, c.paused); s != nil {
			got = s.Unix() - 1000
		}
		if got != c.want {
			t.Errorf("step %d: behind since %d, want %d", i, got, c.want)
		}
	}
}
