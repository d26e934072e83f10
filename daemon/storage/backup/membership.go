package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/archive"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// membership describes how a restored node returns to its cluster.
type membership struct {
	// remedy is cluster.Rejoin, cluster.Recover, or zero if the node joined with a token.
	remedy cluster.Remedy
	// reached is true if a peer answered.
	reached bool
	// joined is the cluster's response to the token.
	joined join.Response
	self   id.Node // the key that the token admitted
	// nodes lists the members according to the backup.
	nodes []command.NodeRecord
}

// loadMembers replaces nodes with the metadata's records, which include the admission
// signatures.
func (w *membership) loadMembers(v *meta.View) (err error) {
	w.nodes, err = v.Members().All()
	return err
}

// planMembership decides how the node returns to its cluster. It refuses to replace a running
// node or to abandon reachable peers.
func (r *restoreJob) planMembership(ctx context.Context) error {
	if r.info.Created.IsZero() {
		return nil // wait for the second copy of the info frame
	}
	if r.opts.Token != "" {
		return r.join(ctx)
	}
	old, err := transport.LoadIdentity(filepath.Join(r.home.RestoreDir(), "identity"))
	if err != nil {
		return err
	}
	a := r.probe(ctx, old)
	switch {
	case a.running:
		return reason.Errorf(reason.OriginalStillRunning, "the backup was made on %s, which is still running and would be replaced by this machine", r.info.Node.Name)
	case r.opts.Alone && len(a.answered) > 0:
		return reason.Errorf(reason.ClusterStillExists, "the cluster still exists (reachable: %s)", strings.Join(a.answered, ", "))
	case len(a.answered) > 0 && !a.member:
		return reason.Errorf(reason.BackupNotMember, "%s is no longer a member of the cluster", r.info.Node.Name).
			WithNodes(a.answered[0])
	}
	r.membership = &membership{remedy: cluster.Rejoin, reached: len(a.answered) > 0}
	if r.opts.Alone || len(r.info.Members) == 0 {
		r.membership.remedy = cluster.Recover
		r.result.SoleMember = true
		return nil
	}
	for _, m := range r.info.Members {
		r.result.Members = append(r.result.Members, m.Name)
		r.membership.nodes = append(r.membership.nodes, command.NodeRecord{ID: m.ID, Name: m.Name, Address: m.Address})
	}
	return nil
}

// join joins the cluster under a new key. It runs before the objects are read because tokens
// expire.
func (r *restoreJob) join(ctx context.Context) error {
	dir := filepath.Join(r.home.RestoreDir(), joinedName)
	token, err := join.ParseToken(r.opts.Token)
	if err != nil {
		return cluster.JoinError(r.opts.Home, err)
	}
	if token.Cluster != r.info.Cluster {
		return errors.New("the token and the backup belong to different clusters")
	}
	ident, err := transport.LoadIdentity(dir)
	if errors.Is(err, fs.ErrNotExist) {
		if ident, err = transport.NewIdentity(); err == nil {
			err = transport.SaveIdentity(dir, ident)
		}
	}
	if err != nil {
		return err
	}
	c, err := r.config()
	if err != nil {
		return err
	}
	res, err := join.Request(ctx, ident, token, c.Name, c.Advertise)
	if err == nil {
		err = join.Confirm(ctx, ident, res) // the restore may outlast the token
	}
	if err != nil {
		return cluster.JoinError(r.opts.Home, err)
	}
	r.membership = &membership{joined: res, self: ident.ID()}
	for _, m := range res.Nodes {
		if m.ID != ident.ID() {
			r.result.Members = append(r.result.Members, m.Name)
		}
	}
	return nil
}

// saveAddresses fills the restored node's address book.
func (r *restoreJob) saveAddresses() error {
	book := r.home.Addresses()
	if r.membership.remedy == 0 {
		return r.membership.joined.SaveAddresses(book, r.membership.self)
	}
	for _, m := range r.info.Members {
		if err := book.Set(m.ID, addrbook.Referred, m.AllAddresses()...); err != nil {
			return err
		}
	}
	return nil
}

// probeResult is what the members report about the node that created the backup.
type probeResult struct {
	running  bool     // a daemon is running with its key
	member   bool     // it is a member or is allowed to rejoin
	answered []string // names of the peers that answered
}

// offlineDelay is how long peers may still report a stopped node as online.
const offlineDelay = 10 * time.Second

// probeInterval is the delay between probes.
const probeInterval = time.Second

// probe queries every member in the backup. If only peers claim that the original node is
// running, it retries for up to offlineDelay.
func (r *restoreJob) probe(ctx context.Context, old *transport.Identity) probeResult {
	for start := time.Now(); ; {
		a, itself := r.probeOnce(ctx, old, append([]archive.Member{r.info.Node}, r.info.Members...))
		if !a.running || itself || time.Since(start) > offlineDelay {
			return a
		}
		select {
		case <-ctx.Done():
			return a
		case <-time.After(probeInterval):
		}
	}
}

func (r *restoreJob) probeOnce(ctx context.Context, old *transport.Identity, members []archive.Member) (a probeResult, itself bool) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var mu sync.Mutex // guards a and itself
	var wg sync.WaitGroup
	for _, m := range members {
		wg.Go(func() {
			st, err := join.QueryStatus(ctx, old, r.info.Cluster, join.Member{ID: m.ID, Addresses: m.AllAddresses()})
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if m.ID == r.info.Node.ID {
				a.running = true
				itself = true
				return
			}
			a.answered = append(a.answered, m.Name)
			a.running = a.running || st.Online
			a.member = a.member || st.Member || st.Lost
		})
	}
	wg.Wait()
	slices.Sort(a.answered)
	return a, itself
}

// resumeTimeout limits how long a restore tries to rejoin.
const resumeTimeout = 20 * time.Second

// resumeMembership performs the pending rejoin or recovery. If it runs out of time, the daemon
// finishes the work at its first start.
func (r *restoreJob) resumeMembership(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, resumeTimeout)
	defer cancel()
	if err := rejoin.Resume(ctx, r.home); err != nil {
		return fmt.Errorf("the data was restored, but rejoining failed and will be retried when the daemon starts: %w", err)
	}
	return nil
}
