package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// replaceAfter is raftnode.Timings.Replace. It is short enough for simulated faults to outlast it.
const replaceAfter = 5 * time.Second

// uptime returns a node's uptime in percent. If w.varyUptime is set, it changes at random every
// 20 seconds, which keeps the votes moving.
func (w *world) uptime(n id.Node) int {
	if !w.varyUptime.Load() {
		return 100
	}
	period := uint64(time.Now().Unix() / 20)
	return min(100, rand.New(rand.NewPCG(w.seed, period<<8|uint64(n[0]))).IntN(150))
}

// observeVoters sets w.voteMoved if a node has lost its vote although no member was removed.
func (w *world) observeVoters() {
	for _, leader := range w.machines {
		p := leader.running()
		if p == nil || !p.raft.IsLeader() || w.hadRemoval {
			continue
		}
		isLearner := func(m *machine) bool { return !p.isVoter(m) }
		w.voteMoved = w.voteMoved || slices.ContainsFunc(w.voters, isLearner)
		w.voters = slices.DeleteFunc(slices.Clone(w.machines), isLearner)
	}
}
