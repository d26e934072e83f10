package status

import (
	"log/slog"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
)

// A corrupt rejoin record must not crash a status request.
func FuzzRejoinNotice(f *testing.F) {
	f.Add([]byte(`{"at":"9999-01-01T00:00:00Z","why":"its log was corrupt"}`))
	f.Add([]byte(`{"at":`))
	db, err := local.Open(f.TempDir(), local.Options{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		f.Fatal(err)
	}
	defer db.Close()
	h := home.Dir(f.TempDir())
	checkpoints, err := checkpoint.Open(checkpoint.Options{Home: h})
	if err != nil {
		f.Fatal(err)
	}
	n := &Notices{Home: h, Local: db, Checkpoints: checkpoints}
	f.Fuzz(func(t *testing.T, record []byte) {
		if err := db.SetNote(cluster.RejoinNote, record, false); err != nil {
			t.Fatal(err)
		}
		render.Text(n.rejoin()...)
	})
}
