package rejoin

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/home/quarantine"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// recoverAlone makes this node the only member of the cluster. If no history is left, it reports that until ctx is
// done. The recovery then stays pending, so the next start says the same, unless the stores have been put back.
func (n *stoppedNode) recoverAlone(ctx context.Context, c *cluster.FatalError) error {
	n.setStatus(reason.StoppedRejoining(c.Reason, reason.Saying("It is recovering the cluster from its own data")))
	n.releaseStores()
	if err := BeginRecover(n.home, c); err != nil {
		return err
	}
	if err := endRejoin(n.home); err != nil {
		return err
	}
	if err := endHalt(n.home); err != nil {
		return err
	}
	err := n.recoverStores(c)
	if err == nil {
		return endRecover(n.home)
	}
	if errors.Is(err, raftnode.ErrNoState) {
		n.setStatus(reason.StoppedHistoryLost())
		<-ctx.Done()
		return nil
	}
	quarantined, moveErr := quarantine.MoveIfCorrupt(n.home, err, n.log)
	if quarantined {
		return n.recoverAlone(ctx, c)
	}
	return errors.Join(err, moveErr)
}

// recoverStores removes the other members from the Raft state and the stores. It returns a
// *quarantine.CorruptError if a store is too corrupt to open.
func (n *stoppedNode) recoverStores(c *cluster.FatalError) (err error) {
	metaStore, err := store.Open(n.home.MetaDir(), store.Options{Log: n.log, Fatal: n.fatal})
	if err != nil {
		return quarantine.Wrap(quarantine.PartMeta, err)
	}
	defer func() { err = errors.Join(err, metaStore.Close()) }()
	machine, err := meta.NewStateMachine(metaStore, n.log)
	if err != nil {
		return err
	}
	if err := n.protect(machine, metaStore); err != nil {
		return err
	}
	db, err := mappings.OpenLocal(n.home, local.Options{Log: n.log, Fatal: n.fatal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	if err := n.recoverRaft(metaStore, machine, c.RemoveOthers); err != nil {
		return err
	}
	if err := db.SetNote(peerRunsNote, nil, false); err != nil {
		return err
	}
	record := cluster.RejoinRecord{
		At: time.Now(), Why: c.Reason, Alone: true, Fork: machine.AppliedIndex(), RemovedOthers: c.RemoveOthers,
	}
	if err := cluster.SaveRejoinRecord(db, record); err != nil {
		return err
	}
	// The saved commit index may refer to entries that only other members had.
	return db.ShorterHistory(machine.AppliedIndex())
}

// protect makes the machine take checkpoints, because a recovery applies the rest of the log.
func (n *stoppedNode) protect(machine *meta.StateMachine, metaStore *store.Store) error {
	settings, err := config.Load(string(n.home))
	if err != nil {
		return err
	}
	checkpoints, err := checkpoint.Open(checkpoint.Options{Home: n.home, Delay: settings.EraseDelay, Log: n.log, Fatal: n.fatal})
	if err != nil {
		return err
	}
	checkpoints.Protect(machine, metaStore, n.self)
	return nil
}

// recoverRaft makes this node the only server in the Raft configuration.
func (n *stoppedNode) recoverRaft(metaStore *store.Store, machine *meta.StateMachine, removeOthers bool) error {
	o := raftnode.Options{
		Dir: n.home.RaftDir(), Self: n.self, Machine: machine, Store: metaStore,
		Online: func(id.Node) bool { return false }, Log: n.log,
		BeforeRecover: func() error { return n.prepareMembers(machine, removeOthers) },
	}
	if err := raftnode.Recover(o); !errors.Is(err, raftlog.ErrCorrupt) {
		return err
	}
	// The metadata store still has the applied entries.
	if _, err := quarantine.Move(n.home, quarantine.PartRaft); err != nil {
		return err
	}
	return raftnode.Recover(o)
}

// prepareMembers removes the other members if the user asked for that, or if they have removed this
// node: whoever did so must not be able to follow it.
func (n *stoppedNode) prepareMembers(machine *meta.StateMachine, removeOthers bool) error {
	v := machine.View()
	info, infoErr := v.Cluster()
	self, member, err := v.Members().Get(n.self)
	if err := errors.Join(infoErr, err, v.Close()); err != nil {
		return err
	}
	if info.ID.IsZero() { // The log had only the entry with which Raft begins.
		return raftnode.ErrNoState
	}
	if member && !removeOthers {
		return nil
	}
	ident, err := transport.LoadIdentity(n.home.IdentityDir())
	if err != nil {
		return err
	}
	return machine.RemoveOthers(command.NodeRecord{
		ID: n.self, Name: cmp.Or(self.Name, n.cfg.Name), Address: n.cfg.Advertise, Added: time.Now(),
		AdmittedBy: n.self, Signature: join.SignAdmission(ident, n.cfg.Cluster, n.self),
	})
}
