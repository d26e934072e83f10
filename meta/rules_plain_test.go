package meta_test

import (
	"testing"

	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/plain"
)

func init() { meta.SetOracle(func() meta.Oracle { return plain.New() }) }

// The state machine makes and ends the very records that the plain rules demand, in any number of
// random histories: LOCKSTEP_CASES, from LOCKSTEP_SEED.
func TestPlainRules(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"edits", "renames", "backups", "trees", "queues", "exchanges", "kinds", "storms"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			meta.CheckHistories(t, 300, kind, func() meta.Oracle { return plain.New() })
		})
	}
}
