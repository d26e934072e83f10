package backup

import (
	"fmt"
	"log/slog"
	"math/rand/v2"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/meta"
)

// epochNote is the local note that holds repository.CollectOptions.Epoch.
const epochNote = "bucket-epoch"

// ObserveSnapshots starts a new epoch for the buckets' collections whenever m installs a Raft snapshot,
// which can bring versions back without lowering a watermark. m must not be applying entries yet.
func ObserveSnapshots(m *meta.StateMachine, db *local.DB, log *slog.Logger) {
	renew := func() error { return db.SetNote(epochNote, fmt.Append(nil, rand.Uint64()), true) }
	m.Observe(meta.Observer{
		Before: func(a meta.Action, _ *meta.View) error { // in case the node crashes during the installation
			if a.Kind != meta.ActionSnapshot {
				return nil
			}
			return renew()
		},
		AfterSnapshot: func(*meta.View) { // in case a collection has begun during it
			if err := renew(); err != nil {
				log.Warn("cannot record that the cluster's state was replaced", "error", err)
			}
		},
	})
}
