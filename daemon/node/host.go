package node

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/daemon/share/host"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/daemon/web/site"
)

// wireHost creates the server for guests.
func (n *node) wireHost() {
	puller := n.newPuller()
	waitLeader := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout) // the guest can then try another member
		defer cancel()
		return n.quorum.WaitLeader(ctx)
	}
	n.receiver = transfer.NewReceiver(transfer.ReceiverOptions{
		Machine: n.machine, Chunks: n.chunks, Peers: puller, Proposer: n.proposer, WaitLeader: waitLeader, Collect: n.collector.Collect,
		Dir: n.spoolDir(), Reserve: n.settings.Reserve, Now: n.quorum.LeaderTime,
	})
	up, down := n.peers.Objects.Limits()
	n.host = host.New(host.Options{
		Listener: n.transport.GuestListener(), Machine: n.machine, Local: n.local, Raft: n.raft, Members: n.members, Quorum: n.quorum,
		Contact: n.contact, Peers: n.peers.Presence, Pauses: n.peers.Pauses, Limits: protocol.Limits{Up: up, Down: down},
		Proposer: n.proposer, Addresses: n.addresses, Changed: n.changes.Notify, Log: n.log,
		Source: &transfer.Source{Machine: n.machine, Chunks: n.chunks, Peers: puller}, Receiver: n.receiver,
		Keepers: n.keepers, Superseded: n.remotes.Superseded, StatusChanged: n.changes.Changed,
	})
	n.revocations = site.NewRevocations(site.RevocationOptions{
		Machine: n.machine, Local: n.local, Members: n.members, Quorum: n.quorum, Presence: n.peers.Presence,
		Level: n.proposer.Level, Changed: n.changes.Notify, Log: n.log,
	})
}

// newAccess returns what admits logins, links and devices. It must follow wireDrive and wireHost.
func (n *node) newAccess() *access.Shares { return access.New(accessOptions(n)) }

func accessOptions(n *node) access.Options {
	return access.Options{
		Machine: n.machine, Reader: n.reader, Writer: n.writer, Receiver: n.receiver,
		Now: n.quorum.LeaderTime, CheckInformed: n.host.CheckInformed, Touch: n.host.Touch,
		History: n.history.CommittedOnly(), Rewind: n.rewind, Log: n.log,
		HasLeader: func() bool { return !n.quorum.Leader().IsZero() },
		// What these need is wired later, because it needs the gateway.
		Admin:   func() access.Admin { return newShareAdmin(n, n.gateway.URL) },
		Status:  func(ctx context.Context, r api.StatusRequest) (api.Status, error) { return n.reporter.Status(ctx, r) },
		Uploads: resumable.Open(spool.Dir{Path: n.home.Path(home.SharedUploadsDir), Reserve: n.settings.Reserve}),
	}
}
