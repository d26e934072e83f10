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

// ObserveSnapshots starts a new epoch for the backups' garbage collections whenever m installs a Raft snapshot (see
// repository.CollectOptions.Epoch). Installing one can make versions needed again without lowering a watermark, so
// what earlier collections found to be unused can no longer be trusted. Call it before m applies any entry.
func ObserveSnapshots(m *meta.StateMachine, db *local.DB, log *slog.Logger) {
	renew := func() error { return db.SetNote(epochNote, fmt.Append(nil, rand.Uint64()), true) }
	m.Observe(meta.Observer{
		Before: func(a meta.Action, _ *meta.View) error { // in case the node crashes during the installation
			if a.Kind != meta.ActionSnapshot {
				return nil
			}
			return renew()
		},
		AfterSnapshot: func(*meta.View) { // in case a collection began during the installation
			if err := renew(); err != nil {
				log.Warn("cannot record that the cluster's state was replaced", "error", err)
			}
		},
	})
}
