package rejoin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/quarantine"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/fileops"
)

// rejoinRetry is the delay between attempts to rejoin.
const rejoinRetry = time.Second

var (
	errNoAnswer = errors.New("no member answered")
	// errRecovererSilent means that other members may be reachable, but were not asked.
	errRecovererSilent = fmt.Errorf("%w while only one may be asked", errNoAnswer)
)

// rejoin renews the node's membership under a new key, which the old key signs. One log entry
// removes the old member and admits the new one as a learner. It retries until it succeeds or
// ctx is done. An interrupted rejoin resumes at the next start.
func (n *stoppedNode) rejoin(ctx context.Context, c *cluster.FatalError) error {
	if len(n.contacts()) == 0 {
		return n.recoverAlone(ctx, c) // there is no member to rejoin through
	}
	next, err := Begin(n.home, c.Reason)
	if err != nil {
		return err
	}
	n.setStatus(reason.StoppedRejoining(c.Reason, reason.Saying("It is rejoining the cluster. Your files and queued changes are safe")))
	for {
		var r join.Response
		next, err = withNewKey(n.home, next, func(next *transport.Identity) (err error) {
			r, err = n.requestAdmission(ctx, next, n.contacts())
			return err
		})
		if err == nil {
			err = n.tryRequeue(ctx, next, r.From)
		}
		if err == nil {
			return n.adopt(r, c.Reason)
		}
		n.log.Debug("rejoin attempt failed", "error", err)
		switch {
		case errors.Is(err, join.ErrOriginalRunning):
			return n.recordCopy(&cluster.FatalError{Remedy: cluster.Halt, Reason: reasonCopy}) // see Pending
		case errors.Is(err, errTurnNotRecorded):
			return err // The rejoin could not be finished in this home directory either.
		case errors.Is(err, join.ErrRemoved):
			n.setStatus(reason.StoppedRemoved(c.Reason))
		case errors.Is(err, errNoAnswer) && errors.Is(err, transport.ErrIncompatible):
			outlook := reason.Saying("It cannot rejoin because the members that answer run an incompatible version of Lockstep. Install " +
				"the same version on every machine").
				DueTo(cluster.VersionCause(err))
			n.setStatus(reason.Stopped(c.Reason, outlook))
		case errors.Is(err, errNoAnswer) && !errors.Is(err, errRecovererSilent):
			n.setStatus(reason.StoppedUnreachable(n.peerNames(n.self), c.Reason))
		default:
			n.setStatus(reason.StoppedAwaitingAdmission(n.peerNames(n.self), c.Reason))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(rejoinRetry):
		}
	}
}

// tryRequeue is requeue for a node that may be rejoining because its stores are damaged. It fails only
// if member cannot be asked.
func (n *stoppedNode) tryRequeue(ctx context.Context, next *transport.Identity, member join.Member) error {
	n.releaseStores()
	err := n.requeue(ctx, next, member, false)
	if err == nil || errors.Is(err, errNoAnswer) {
		return err
	}
	n.log.Warn("cannot read this node's own changes, so those that the cluster lacks may become conflict copies", "error", err)
	return nil
}

// requestAdmission asks the members to admit the new key. It tries the most up-to-date member
// first, because that one recovers the cluster if this node was the only voter. See recoverer.
func (n *stoppedNode) requestAdmission(ctx context.Context, next *transport.Identity, others []join.Member) (r join.Response, err error) {
	old, err := transport.LoadIdentity(n.home.IdentityDir())
	if err != nil {
		return r, err
	}
	// The node keeps its level, so a member that is too old for that must not admit it.
	if old, err = old.AtLevel(n.cfg.Level); err != nil {
		return r, err
	}
	var latest recoverer
	if err := home.ReadJSON(recovererFile(n.home), &latest); err != nil {
		n.log.Debug("cannot read which member was last asked for admission", "error", err)
	}
	type answer struct {
		join.Member
		join.MemberStatus
	}
	var mu sync.Mutex // guards answers and failed
	var answers []answer
	var failed []error
	var wg sync.WaitGroup
	askCtx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	eligible := latest.narrow(others, time.Now())
	for _, o := range eligible {
		wg.Go(func() {
			st, err := join.QueryStatus(askCtx, old, n.cfg.Cluster, o)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed = append(failed, err)
				return
			}
			answers = append(answers, answer{o, st})
		})
	}
	wg.Wait()
	if len(answers) == 0 && len(eligible) < len(others) {
		return r, fmt.Errorf("%w: %w", errRecovererSilent, errors.Join(failed...))
	}
	if len(answers) == 0 {
		return r, fmt.Errorf("%w: %w", errNoAnswer, errors.Join(failed...))
	}
	// A node that has recovered on its own must not draw this one away from a working cluster.
	if slices.ContainsFunc(answers, func(a answer) bool { return a.MemberStatus.Member && !a.NoLeader }) {
		answers = slices.DeleteFunc(answers, func(a answer) bool { return a.Lost })
	}
	slices.SortFunc(answers, func(a, b answer) int {
		return cmp.Or(
			cmp.Compare(b.Recoveries, a.Recoveries),
			cmp.Compare(b.Applied, a.Applied),
			falseFirst(a.ID == latest.Member, b.ID == latest.Member), // It has had its turn.
			falseFirst(a.NoLeader, b.NoLeader),
		)
	})
	// Only a member that is in contact with the old key can tell whether another machine is using it.
	if i := slices.IndexFunc(answers, func(a answer) bool { return a.Online }); i > 0 && answers[i].Recoveries == answers[0].Recoveries {
		answers[0], answers[i] = answers[i], answers[0]
	}
	for _, a := range answers {
		mayRecover := a.MemberStatus.Member // Otherwise this node is not one of its voters.
		if mayRecover {
			if err := latest.choose(n.home, a.ID, time.Now()); err != nil {
				return r, err
			}
		}
		r, err = join.Replace(ctx, old, next, n.cfg.Cluster, a.Member, n.cfg.Advertise)
		if err == nil {
			return r, nil
		}
		if errors.Is(err, join.ErrOriginalRunning) {
			return r, err
		}
		// Only a final refusal shows that the member is not recovering the cluster. The next one may answer
		// differently even so, if it is on the other side of a split.
		if !join.IsFinal(err) {
			return r, err
		}
		failed = append(failed, err)
	}
	return r, errors.Join(failed...)
}

// falseFirst compares two booleans for sorting.
func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// adopt switches the home directory to the new membership. Every step is idempotent, and
// replacing the key comes last.
func (n *stoppedNode) adopt(r join.Response, detail string) error {
	n.releaseStores()
	if err := n.adoptLocal(r, detail); err != nil {
		return err
	}
	cfg, err := n.home.LoadConfig()
	if err != nil {
		return err
	}
	cfg.Name = r.Name
	cfg.Members = r.Nodes
	cfg.First = false
	if err := n.home.SaveConfig(cfg); err != nil {
		return err
	}
	next, err := transport.LoadIdentity(n.home.Path(home.NextIdentityDir))
	if err != nil {
		return err
	}
	if err := r.SaveAddresses(n.addresses, next.ID()); err != nil {
		return err
	}
	if own := n.addresses.Get(n.self, addrbook.Manual); len(own) > 0 {
		if err := n.addresses.Set(next.ID(), addrbook.Manual, own...); err != nil {
			return err
		}
	}
	if err := archiveMeta(n.home, next.ID().Short()); err != nil {
		return err
	}
	if err := fileops.Rename(filepath.Join(n.home.Path(home.NextIdentityDir), transport.KeyFile), filepath.Join(n.home.IdentityDir(), transport.KeyFile)); err != nil {
		return fmt.Errorf("install new key: %w", err)
	}
	if err := atomicfile.SyncDir(n.home.IdentityDir()); err != nil {
		return err
	}
	n.log.Info("rejoined the cluster", "name", r.Name, "reason", detail)
	return endRejoin(n.home)
}

// adoptLocal records the new membership and history in the local store.
func (n *stoppedNode) adoptLocal(r join.Response, detail string) (err error) {
	db, err := local.Open(n.home.LocalDir(), local.Options{Log: n.log, Fatal: n.fatal})
	if err != nil {
		return quarantine.Wrap(quarantine.PartLocal, err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	members, err := json.Marshal(cluster.SavedMembers{Index: r.Index, Recoveries: r.Recoveries, Nodes: r.Nodes})
	if err != nil {
		return err
	}
	if err := db.SetMembers(members); err != nil {
		return err
	}
	if err := n.noteOrigins(db); err != nil {
		n.log.Warn("cannot read the old history, so files that are far behind may become conflict copies", "error", err)
	}
	if err := n.noteRestrictions(db, r.From.ID); err != nil {
		n.log.Warn("cannot read the old history, so check that its revocations and removals still hold", "error", err)
	}
	if err := db.NewHistory(r.Index); err != nil {
		return err
	}
	// Positions in the old log are not comparable.
	if err := db.SetNote(peerRunsNote, nil, false); err != nil {
		return err
	}
	// This note describes the cluster that the node leaves.
	if err := db.SetNote(cluster.SupersessionNote, nil, false); err != nil {
		return err
	}
	if err := cluster.SaveRejoinRecord(db, cluster.RejoinRecord{At: time.Now(), Why: detail}); err != nil {
		return err
	}
	if len(n.folders) == 0 {
		return nil
	}
	names, err := json.Marshal(n.namesByID())
	if err != nil {
		return err
	}
	return db.SetNote(mappings.NamesNote, names, true)
}

// contacts returns the members to ask for admission. After an invite, these are only the members that
// it names, because the node's former peers may still run as a separate cluster.
func (n *stoppedNode) contacts() (out []join.Member) {
	if err := home.ReadJSON(contactsFile(n.home), &out); err != nil {
		n.log.Debug("cannot read the members from the last invite", "error", err)
	}
	if len(out) > 0 {
		return out
	}
	for _, r := range n.nodes {
		if r.ID != n.self {
			_ = n.addresses.Seed(r.ID, r.Address) // takes effect even if it cannot be saved
			out = append(out, join.Member{ID: r.ID, Addresses: n.addresses.Lookup(r.ID)})
		}
	}
	return out
}

// namesByID returns the content of mappings.NamesNote.
func (n *stoppedNode) namesByID() map[string]string {
	out := make(map[string]string)
	for _, f := range n.folders {
		if f.Name != f.ID {
			out[f.ID] = f.Name
		}
	}
	return out
}
