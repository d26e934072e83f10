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
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// revocationTimeout limits the wait for the other machines to hear of a revocation.
const revocationTimeout = 5 * time.Second

// AwaitRevocation waits briefly until the machines that serve any of the shares have applied all that this one has.
// It warns of those that have not, because they still grant the access that has just been taken away.
func (f *Finder) AwaitRevocation(ctx context.Context, shares ...meta.Share) []api.SiteWarning {
	members := f.Members.Records()
	anyPublishes := slices.ContainsFunc(members, func(r command.NodeRecord) bool { return r.PublicURL != "" })
	mayServe := func(r command.NodeRecord, s meta.Share) bool {
		switch {
		case s.Guest.IsZero(): // An unused invitation or code cannot be redeemed without a quorum.
			return false
		case s.Kind == command.ShareWithGuest, f.Level() < level.Reach: // Before that, no machine publishes its URL.
			return true
		case anyPublishes:
			return r.PublicURL != ""
		}
		return r.ID == s.CreatedBy // A site on a loopback address is not published, so only its machine makes shares.
	}
	var serving []command.NodeRecord
	for _, r := range members {
		if r.ID != f.Self && slices.ContainsFunc(shares, func(s meta.Share) bool { return mayServe(r, s) }) {
			serving = append(serving, r)
		}
	}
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
