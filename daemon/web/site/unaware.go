package site

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// revocationTimeout limits the wait for the other machines to hear of a revocation.
	revocationTimeout = 5 * time.Second
	// catchUpInterval is how often a machine that is back is asked whether it has caught up. It does not announce that.
	catchUpInterval = time.Second
	// unawareNote is the key of Revocations.unaware in the local store.
	unawareNote = "unaware sites"
)

// RevocationOptions holds the dependencies of Revocations. All fields are required.
type RevocationOptions struct {
	Machine  *meta.StateMachine
	Local    *local.DB
	Members  *cluster.Members
	Quorum   *cluster.Quorum
	Presence *peers.Presence
	// Changed is called when the result of Notices may have changed.
	Changed func()
	Log     *slog.Logger
}

// Revocations knows which machines have not heard of the access that was taken away on this one, and so still
// grant it. It is safe for concurrent use.
type Revocations struct {
	opts RevocationOptions
	wake chan struct{} // read by Run; capacity 1

	mu sync.Mutex
	// unaware has the log index that each such machine has yet to apply.
	unaware map[id.Node]uint64
}

// NewRevocations returns a Revocations that continues where the previous run of the daemon stopped.
func NewRevocations(opts RevocationOptions) *Revocations {
	r := &Revocations{opts: opts, wake: make(chan struct{}, 1), unaware: make(map[id.Node]uint64)}
	if _, err := opts.Local.ReadNote(unawareNote, &r.unaware); err != nil {
		opts.Log.Warn("failed to read which machines have not heard of a revocation", "error", err)
	}
	return r
}

// Await waits briefly until the machines that serve any of the shares have applied all that this one has.
// It warns of those that have not, because they still grant the access that has just been taken away.
func (r *Revocations) Await(ctx context.Context, shares ...meta.Share) []api.SiteWarning {
	return warningsAbout(r.await(ctx, r.servingAmong(r.opts.Members.Records(), shares)))
}

// PrepareRemoval must be called before a machine is removed, while its record still exists. The result is like
// Await, and is to be called afterwards with the ID of the removed machine. Every member must hear of a removal,
// whatever the removed machine has granted, because one that has not still syncs with it.
func (r *Revocations) PrepareRemoval(ctx context.Context) (func(removed id.Node) []api.SiteWarning, error) {
	others, err := r.otherMembers()
	if err != nil {
		return nil, err
	}
	// A removed machine cannot be asked what it knows. One that is connected finds out at once, by being refused.
	absent := r.absentAmong(ctx, others)

	return func(removed id.Node) []api.SiteWarning {
		remaining := slices.DeleteFunc(others, func(s server) bool { return s.ID == removed })
		names := r.await(ctx, remaining)
		for _, s := range absent {
			if s.ID == removed && s.lasting {
				names = append(names, s.Name)
			}
		}
		return warningsAbout(names)
	}, nil
}

// PrepareLeaving warns of the offline machines that serve the shares which this machine's departure suspends.
// It must be called beforehand, because the others do not answer a machine that has left.
func (r *Revocations) PrepareLeaving(ctx context.Context) ([]api.SiteWarning, error) {
	all, err := cluster.Shares(r.opts.Machine)
	if err != nil {
		return nil, err
	}
	var suspended []meta.Share
	for _, share := range all {
		isActive := share.State(r.opts.Quorum.LeaderTime()) == meta.ShareActive
		if isActive && share.GrantedBy(r.opts.Members.Self()) {
			suspended = append(suspended, share.Share)
		}
	}
	var names []string
	for _, s := range r.absentAmong(ctx, r.servingAmong(r.opts.Members.Records(), suspended)) {
		names = append(names, s.Name)
	}
	return warningsAbout(names), nil
}

// server is another member that may allow access that was taken away.
type server struct {
	command.NodeRecord
	// lasting is false for a machine, such as a laptop, that is listed only because any member can serve a guest or
	// sync with a removed machine. It is often off, and turns guests away after a day without the others, so it
	// does not deserve a notice.
	lasting bool
}

// otherMembers returns all members but this one, by name. Servers and machines with a site are lasting.
func (r *Revocations) otherMembers() (out []server, err error) {
	shares, err := cluster.Shares(r.opts.Machine)
	if err != nil {
		return nil, err
	}
	members := r.opts.Members.Records()
	unaware := r.pending()
	for _, m := range members {
		// A site that is not published shows only in its shares, or in their revocation.
		servesShare := slices.ContainsFunc(shares, func(s cluster.NamedShare) bool { return hasSiteFor(members, m, s.Share) })
		_, missedRevocation := unaware[m.ID]
		hasSite := m.PublicURL != "" || servesShare || missedRevocation
		if m.ID != r.opts.Members.Self() {
			out = append(out, server{m, m.Server || hasSite})
		}
	}
	slices.SortFunc(out, compareNames)
	return out, nil
}

// absentAmong returns those of the servers that are offline.
func (r *Revocations) absentAmong(ctx context.Context, servers []server) []server {
	r.opts.Presence.Confirm(ctx, r.opts.Members.Nodes()...)
	return slices.DeleteFunc(slices.Clone(servers), func(s server) bool { return r.opts.Presence.Online(s.ID) })
}

func compareNames(a, b server) int { return strings.Compare(a.Name, b.Name) }

// hasSiteFor reports whether m, which is one of the members, has a site that may serve s.
func hasSiteFor(members []command.NodeRecord, m command.NodeRecord, s meta.Share) bool {
	anyPublishes := slices.ContainsFunc(members, func(m command.NodeRecord) bool { return m.PublicURL != "" })
	if anyPublishes {
		return m.PublicURL != ""
	}
	// A site on a loopback address is not published, so only its machine makes logins and links.
	return m.ID == s.CreatedBy && s.Kind != command.ShareWithGuest
}

// servingAmong returns the other members that may serve any of the shares, by name.
func (r *Revocations) servingAmong(members []command.NodeRecord, shares []meta.Share) (out []server) {
	for _, m := range members {
		mayServe := false
		lasting := m.Server
		for _, s := range shares {
			if s.IsUnclaimed() { // An unused invitation or code cannot be redeemed without a quorum.
				continue
			}
			if hasSiteFor(members, m, s) {
				mayServe = true
				lasting = true
			} else if s.Kind == command.ShareWithGuest {
				mayServe = true
			}
		}
		if mayServe && m.ID != r.opts.Members.Self() {
			out = append(out, server{m, lasting})
		}
	}
	slices.SortFunc(out, compareNames)
	return out
}

// await names the servers that do not catch up with this machine in time, and remembers them for Notices.
func (r *Revocations) await(ctx context.Context, servers []server) (names []string) {
	index := r.opts.Machine.AppliedIndex()
	hasApplied := func(h peers.Heartbeat) bool { return h.AppliedIndex >= index }
	hasHeard := make([]bool, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		wg.Go(func() {
			isOnline := r.opts.Presence.Online(s.ID)
			hasHeard[i] = isOnline && poll(ctx, r.opts.Quorum, r.opts.Presence, s.ID, revocationTimeout, hasApplied)
		})
	}
	wg.Wait()

	for i, s := range servers {
		if hasHeard[i] {
			continue
		}
		names = append(names, s.Name)
		if s.lasting {
			r.remember(s.ID, index)
		}
	}
	return names
}

func warningsAbout(names []string) []api.SiteWarning {
	var out api.Serving
	for _, name := range names {
		out.Warn(unawareReason(name))
	}
	return out.Warnings
}

func unawareReason(name string) *reason.Reason {
	return reason.SiteUnaware(name)
}

// Notices has an entry for each member that has yet to hear of a revocation.
func (r *Revocations) Notices() (notices []*reason.Reason) {
	for node := range r.pending() {
		if r.opts.Members.IsMember(node) {
			notices = append(notices, unawareReason(r.opts.Members.Name(node)))
		}
	}
	slices.SortFunc(notices, func(a, b *reason.Reason) int { return slices.Compare(a.Nodes, b.Nodes) })
	return notices
}

// Run forgets the machines that catch up or are removed, until ctx is done. This cannot wait until someone
// asks for the status, because the machine may be off again by then. Run always returns nil.
func (r *Revocations) Run(ctx context.Context) error {
	presenceChanged, stop := r.opts.Presence.WatchPresence()
	defer stop()
	for {
		var askAgain <-chan time.Time
		for node, index := range r.pending() {
			if r.opts.Presence.Online(node) {
				r.opts.Quorum.Poll(ctx, []id.Node{node})
				askAgain = time.After(catchUpInterval)
			}
			last, isKnown := r.opts.Presence.Last(node)
			// After a recovery, the log can be shorter than it was at the revocation.
			caughtUp := isKnown && last.AppliedIndex >= min(index, r.opts.Machine.AppliedIndex())
			if caughtUp || !r.opts.Members.IsMember(node) {
				r.forget(node, index)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-presenceChanged:
		case <-r.wake:
		case <-askAgain:
		}
	}
}

// pending returns a copy of r.unaware.
func (r *Revocations) pending() map[id.Node]uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.unaware)
}

func (r *Revocations) remember(node id.Node, index uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unaware[node] = max(r.unaware[node], index)
	r.save()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// forget drops node, unless it has missed another revocation since the one at index.
func (r *Revocations) forget(node id.Node, index uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unaware[node] == index {
		delete(r.unaware, node)
		r.save()
	}
}

// save stores and announces a change to r.unaware. The caller must hold r.mu. A failure is only logged, because
// the revocation itself has succeeded.
func (r *Revocations) save() {
	r.opts.Changed()
	data, err := json.Marshal(r.unaware)
	if err == nil {
		err = r.opts.Local.SetNote(unawareNote, data, true)
	}
	if err != nil {
		r.opts.Log.Warn("failed to record which machines have not heard of a revocation", "error", err)
	}
}
