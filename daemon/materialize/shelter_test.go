package materialize

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// TestKeptByItsRecordedName: what was displaced is found after a crash under the name that
// was recorded, and the stage that was not used is no change of the user's.
func TestKeptByItsRecordedName(t *testing.T) {
	for _, point := range []string{"materialize/recorded", ""} {
		w := newWorld(t, memfs.Options{})
		old, want := map[id.Path]meta.Entry{}, map[id.Path]meta.Entry{}
		for _, p := range []id.Path{"f", "g"} {
			old[p], want[p] = w.file("old "+string(p), 0o644, 1), w.file("new "+string(p), 0o644, 2)
			w.make(p, old[p])
		}
		w.must(w.user.SyncAll())
		s, err := w.x.Stage(context.Background(), w.diff(old, want, nil))
		w.must(err)
		w.userWrites("g", userBytes)
		var kept []id.Path
		cut := errors.New("cut short")
		if point != "" {
			failpoint.Set(point, func() error { return cut })
		}
		_, err = w.x.Commit(context.Background(), s, nil, func(res []Result) error {
			for _, r := range res {
				if r.Kept != "" {
					kept = append(kept, r.Kept)
				}
			}
			return nil
		})
		failpoint.Reset()
		if point != "" && !errors.Is(err, cut) || point == "" && err != nil {
			t.Fatal(err)
		}
		var found []Kept
		w.restart()
		w.x.opts.Settle = func(k []Kept) error { found = k; return nil }
		w.must(w.x.Recover(context.Background()))
		if len(kept) != 1 || len(found) != 1 || found[0].File != kept[0] || found[0].Path != "f" {
			t.Errorf("%q: recorded %q, found %+v", point, kept, found)
		}
		if got := content(t, w.user, kept[0]); got != "old f" {
			t.Errorf("%q: %q is kept", point, got)
		}
		w.advance(2 * time.Minute)
		out, err := w.x.Sweep(context.Background())
		w.must(err)
		if out.Dropped != 1 || out.Returned != 0 || len(w.returned) != 0 {
			t.Errorf("%q: swept %+v, returned %q", point, out, w.returned)
		}
		names, err := w.user.ReadDir(keptDir)
		if err != nil || len(names) != 0 {
			t.Errorf("%q: kept holds %q, %v", point, names, err)
		}
		if point != "" { // the stage that was not used need not be pulled again
			names, err := w.user.ReadDir(tmpDir)
			if err != nil || len(names) != 1 || !strings.HasPrefix(names[0], leftPrefix) {
				t.Errorf("tmp holds %q, %v", names, err)
			}
		}
		w.clean()
	}
}
