package node

import (
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/cluster/upgrade"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/node/replication"
	"github.com/lockstep-sync/lockstep/daemon/status/alerts"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
	"github.com/lockstep-sync/lockstep/daemon/storage/gc"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// consensusLayer agrees with the other members on one log, and manages who is a member.
type consensusLayer struct {
	env      *environment
	network  *networkLayer
	handlers *consensusHandlers

	// The clock and the alerts belong to higher concerns. They are here because they must see every entry
	// that Raft applies, including those that it replays while it opens.
	clock  *gc.Clock
	alerts *alerts.Service

	detector     *rejoin.Detector
	witnesses    *rejoin.Witnesses
	uptime       *cluster.UptimeMeter
	raft         *raftnode.Node
	proposer     *propose.Proposer
	quorum       *cluster.Quorum
	admission    *cluster.Admission
	upgrades     *upgrade.Service
	introducer   *cluster.Introducer
	follower     *cluster.LogFollower
	absence      *cluster.Absence
	contact      *cluster.Contact
	standings    *cluster.Standings
	relaySetting *cluster.RelaySetting
}

// newConsensusLayer opens Raft, which replays the log, and creates the components that manage membership.
// After a success, the caller must run or close Raft.
func newConsensusLayer(env *environment, stores *storeLayer, network *networkLayer) (_ *consensusLayer, err error) {
	handlers := newConsensusHandlers()
	l := &consensusLayer{env: env, network: network, handlers: handlers}
	committed, err := stores.local.Committed()
	if err != nil {
		return nil, err
	}
	// The clock must be loaded before Raft applies any entries.
	l.clock, err = gc.NewClock(gc.ClockOptions{
		Machine: stores.machine, Local: stores.local, Members: network.members, Peers: network.peers.Presence,
		Log: env.log, Now: env.now,
	})
	if err != nil {
		return nil, err
	}
	// The alerts must also be loaded before Raft applies any entries.
	news, err := rejoin.LoadNews(stores.local)
	if err != nil {
		return nil, err
	}
	l.alerts = alerts.Open(alerts.Options{
		Home: env.home, Self: env.self, Machine: stores.machine, Changed: env.changes.Notify, Now: time.Now, Log: env.log,
		Proposed:  func(f id.Folder, hash id.Digest) bool { return propose.Queued(stores.local, f, hash) },
		HeldUntil: stores.checkpoints.KeepsUntil, OwnSnapshot: news.Index,
		KeepsFull: func(f id.Folder) bool { return manager.KeepsFull(stores.local, f) },
		Syncs:     func(f id.Folder) bool { return manager.Syncs(stores.local, f) },
		StoppedAt: func(f id.Folder) string { return manager.RemovedFolders(stores.local)[f].Root },
	})
	backup.ObserveSnapshots(stores.machine, stores.local, env.log)
	session := id.NewSession()
	l.detector, err = rejoin.NewDetector(rejoin.DetectorOptions{
		Session: session, Members: network.members, Addresses: network.addresses,
		Machine: stores.machine, Local: stores.local, Peers: network.peers.Presence, Transport: network.transport,
		Log: env.log, Fail: env.failed.send, Changed: env.changes.Notify,
	})
	if err != nil {
		return nil, err
	}
	l.witnesses = rejoin.NewWitnesses(rejoin.WitnessesOptions{
		Home: env.home, Detector: l.detector, Members: network.members, Addresses: network.addresses,
		Machine: stores.machine, Local: stores.local, Peers: network.peers.Presence, Requests: network.peers.Requests,
		Log: env.log, Fail: env.failed.send, Fatal: env.fatal,
	})
	l.uptime = cluster.NewUptimeMeter(cluster.UptimeOptions{
		Path: env.home.Path(home.UptimeFile), Peers: network.members.Nodes, Online: network.peers.Presence.Online,
		HasQuorum: func() bool { return network.handlers.hasLeader() }, Log: env.log,
	})
	l.raft, err = raftnode.Open(raftnode.Options{
		Dir: env.home.RaftDir(), Self: env.self, Machine: stores.machine, Store: stores.metaStore,
		Stream: l.detector.Gate(network.transport.Raft()), Bootstrap: env.cfg.First, Committed: committed,
		Online: network.peers.Presence.Online, PeerView: network.peers.Presence.RaftView, Log: env.log, Now: env.now,
		Ping:    func(ctx context.Context, m id.Node) bool { return handlers.isResponsive(ctx, m) },
		Applied: func(m id.Node) uint64 { return handlers.appliedIndex(m) },
		Uptime:  l.memberUptime, Name: network.members.Name,
	})
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.raft.Close())
		}
	}()
	network.handlers.hasLeader = func() bool { return !l.raft.Leader().IsZero() }
	network.handlers.isOnlyVoter = func() bool { return l.raft.OnlyVoter() == env.self }
	if err := news.Tell(stores.local, stores.machine, l.alerts.Raise); err != nil {
		return nil, err
	}

	toLeader := replication.Sender{Self: env.self, Raft: l.raft, Requests: network.peers.Requests}
	commit := func(ctx context.Context, c command.Command) (meta.Outcome, error) { return handlers.commit(ctx, c) }
	l.proposer = propose.New(propose.Options{
		Session: session, Self: env.self, Local: stores.local, Machine: stores.machine,
		Level: network.transport.Levels.Present, Log: env.log,
		Sender: env.role.sender(env, stores, network, toLeader, commit), OnDurable: handlers.notifyQueueGrew,
	})
	handlers.commit = l.proposer.Do
	l.quorum = cluster.NewQuorum(cluster.QuorumOptions{
		Members: network.members, Machine: stores.machine, Raft: l.raft, Peers: network.peers.Presence,
		Transport: network.transport, Proposer: l.proposer, Now: env.now,
	})
	handlers.isResponsive = l.quorum.Responsive
	handlers.appliedIndex = l.quorum.AppliedIndex
	network.handlers.isLogEmpty = l.quorum.LogEmpty

	l.admission = cluster.NewAdmission(cluster.AdmissionOptions{
		Cluster: env.cfg.Cluster, Identity: env.ident, Members: network.members, Quorum: l.quorum,
		Machine: stores.machine, Peers: network.peers.Presence, Proposer: l.proposer, Log: env.log, Now: env.now,
		Addresses: network.addresses, Fail: env.failed.send, Answers: network.transport.Answers,
	})
	l.upgrades = upgrade.New(upgrade.Options{
		Members: network.members, Quorum: l.quorum, Levels: network.transport.Levels,
		Local: stores.local, Now: env.now, Log: env.log,
	})
	l.introducer = &cluster.Introducer{
		Home: env.home, Members: network.members, Machine: stores.machine, Quorum: l.quorum,
		Addresses: network.addresses, Log: env.log,
	}
	l.follower = cluster.NewLogFollower(cluster.LogFollowerOptions{
		Members: network.members, Machine: stores.machine, Raft: l.raft, Lineage: l.detector, Log: env.log,
		Peers: network.peers.Presence, Requests: network.peers.Requests,
	})
	l.absence = cluster.NewAbsence(cluster.AbsenceOptions{
		Members: network.members, Quorum: l.quorum, Raft: l.raft, Peers: network.peers.Presence, Local: stores.local,
		Log: env.log,
	})
	l.contact = cluster.NewContact(cluster.ContactOptions{
		Local: stores.local, IsCurrent: l.quorum.IsCurrent, IsReliedOn: l.quorum.IsReliedOn,
		WatchLeader: l.raft.WatchLeader, Log: env.log,
	})
	l.standings, err = cluster.NewStandings(cluster.StandingsOptions{
		Cluster: env.cfg.Cluster, Identity: env.ident, Admission: l.admission, Members: network.members,
		Quorum: l.quorum, Machine: stores.machine, Local: stores.local, Peers: network.peers.Presence,
		Transport: network.transport, Proposer: l.proposer, Addresses: network.addresses, Log: env.log,
		Diverged: l.detector.Diverged, Changed: env.changes.Notify,
	})
	if err != nil {
		return nil, err
	}
	l.relaySetting = &cluster.RelaySetting{
		Machine: stores.machine, Local: stores.local, Members: network.members, Proposer: l.proposer,
		Addresses: network.addresses, Client: network.relay, Log: env.log,
	}
	return l, nil
}

// memberUptime returns the uptime that a member last reported, in percent.
func (l *consensusLayer) memberUptime(m id.Node) int {
	if m == l.env.self {
		return l.uptime.Percent()
	}
	h, _ := l.network.peers.Presence.Last(m)
	return h.Uptime
}

// newPuller returns a puller for callers that do not retry.
func (l *consensusLayer) newPuller() *history.Puller {
	return history.NewPuller(l.network.members, l.quorum, l.network.peers.Presence, l.network.peers.Objects)
}
