package site

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// revocationTimeout limits the wait for the other machines to hear of a revocation.
const revocationTimeout = 5 * time.Second

// AwaitRevocation waits briefly until the machines that serve a kind of share have applied all that this one has.
// It warns of those that have not, because they still grant the access that has just been taken away.
func (f *Finder) AwaitRevocation(ctx context.Context, kind command.ShareKind) []api.SiteWarning {
	// Any machine serves guests. Before level.Reach, no machine says whether it serves the other kinds.
	anyMayServe := kind == command.ShareWithGuest || f.Level() < level.Reach
	serving := slices.DeleteFunc(f.Members.Records(), func(r command.NodeRecord) bool {
		mayServe := anyMayServe || r.PublicURL != ""
		return r.ID == f.Self || !mayServe
	})
	slices.SortFunc(serving, func(a, b command.NodeRecord) int { return strings.Compare(a.Name, b.Name) })

	index := f.Machine.AppliedIndex()
	hasApplied := func(h peers.Heartbeat) bool { return h.AppliedIndex >= index }
	hasHeard := make([]bool, len(serving))
	var wg sync.WaitGroup
	for i, r := range serving {
		wg.Go(func() {
			hasHeard[i] = f.Presence.Online(r.ID) && f.poll(ctx, r.ID, revocationTimeout, hasApplied)
		})
	}
	wg.Wait()

	var out api.Serving
	for i, r := range serving {
		if !hasHeard[i] {
			out.Warn(&reason.Reason{Code: reason.SiteUnaware, Nodes: []string{r.Name}})
		}
	}
	return out.Warnings
}
