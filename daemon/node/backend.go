package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/fetch"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// backend answers other members: peers.Backend.
type backend struct{ n *Node }

// Objects serves what the store and the files that are still being filled hold.
func (b backend) Objects() peers.Objects {
	return &objects{n: b.n, stored: b.n.chunks.Reader(), shared: b.n.share.Reader()}
}

// objects are read for one answer: peers.Objects.
type objects struct {
	n      *Node
	stored *chunks.Reader
	shared *fetch.ShareReader
	buf    []byte
}

// Object serves a chunk or a manifest node as it is stored, or as it is in a file that
// is still being filled.
func (o *objects) Object(ctx context.Context, k chunks.Kind, d id.Digest) (data []byte, zstd bool, err error) {
	if k == chunks.Chunk {
		data, err = o.shared.Get(ctx, d, o.buf)
	}
	if k != chunks.Chunk || err != nil {
		data, zstd, err = o.stored.Raw(ctx, d, k, o.buf)
	}
	if cap(data) > cap(o.buf) {
		o.buf = data[:0]
	}
	if k == chunks.Chunk && errors.Is(err, chunks.ErrMissing) && o.n.share.Expects(d) {
		err = fmt.Errorf("%w: %w", peers.ErrSoon, err)
	}
	return data, zstd, err
}

// Close implements peers.Objects.
func (o *objects) Close() error { return errors.Join(o.stored.Close(), o.shared.Close()) }

// Head is the newest revision of a folder that this node knows.
func (b backend) Head(f id.Folder) id.Revision {
	v := b.n.machine.View()
	defer v.Close()
	c, err := v.Head(f)
	if err != nil {
		return 0
	}
	return c.Revision
}

// Propose takes another member's proposal to the log, if this node leads.
func (b backend) Propose(ctx context.Context, from id.Node, env meta.Envelope, body meta.Body) (meta.Outcome, id.Node, error) {
	if env.Node != from {
		return meta.Outcome{}, id.Node{}, fmt.Errorf("a proposal of %s came from %s", env.Node.Short(), from.Short())
	}
	out, err := b.n.raft.Propose(ctx, env, body)
	var not *raftnode.NotLeaderError
	if errors.As(err, &not) {
		return out, not.Leader, fmt.Errorf("%w: %w", peers.ErrNotLeader, err)
	}
	return out, b.n.self, err
}

// Heartbeat tells how far this node is.
func (b backend) Heartbeat(from id.Node, h peers.Heartbeat) peers.Heartbeat {
	b.n.heardFrom(from, h.Address)
	b.n.past.heard(from, h)
	out := b.n.heartbeat(from)
	out.Past = b.n.past.answer(from, h.Past)
	return out
}

// State is what this node tells the others of itself.
func (b backend) State(to id.Node) peers.Heartbeat { return b.n.heartbeat(to) }

// heartbeat is what this node tells another one every second.
func (n *Node) heartbeat(to id.Node) peers.Heartbeat {
	h := peers.Heartbeat{Node: n.self, AppliedIndex: n.machine.AppliedIndex(), Version: Version, Level: meta.FeatureLevel, Address: n.address()}
	if n.folders != nil {
		h.Folders = n.folders.States()
	}
	h.Past = n.past.tell(to)
	return h
}

// sender proposes to the leader, wherever it is: propose.Sender.
type sender struct{ n *Node }

var errNoLeader = errors.New("no leader is known")

func (s sender) Propose(ctx context.Context, env meta.Envelope, body meta.Body) (meta.Outcome, error) {
	out, err := s.n.raft.Propose(ctx, env, body)
	var not *raftnode.NotLeaderError
	if !errors.As(err, &not) {
		return out, err
	}
	if not.Leader.IsZero() || not.Leader == s.n.self {
		return out, errNoLeader
	}
	out, _, err = s.n.peers.Propose(ctx, not.Leader, env, body)
	return out, err
}

// admit lets new nodes in: join.Admit.
type admit struct{ n *Node }

// Precheck implements join.Precheck.
func (a admit) Precheck(node id.Node, r join.AdmitRequest) error {
	if !r.Old.IsZero() {
		return a.mayReplace(node, r.Old)
	}
	secret := r.Secret.Hash()
	v := a.n.machine.View()
	defer v.Close()
	inv, ok, err := v.Invite(secret)
	switch {
	case err != nil:
		return err
	case !ok || inv.Revoked:
		return join.ErrUnknownToken
	case inv.UsedBy == node:
		return nil
	case !inv.UsedBy.IsZero():
		return join.ErrUsedToken
	case over(inv, a.n.quorum.LeaderTime()):
		return join.ErrExpiredToken
	}
	return nil
}

// over reports whether an invite's time is over. A clock that was set back since by more than that
// time ends it too: else it would be good for as long as the clock had been ahead.
func over(inv meta.Invite, now time.Time) bool {
	return now.After(inv.Expires) || inv.Added.Sub(now) > inv.Expires.Sub(inv.Added)
}

// Admit implements join.Admit: one entry of the log admits the node and uses the
// invite up.
func (a admit) Admit(ctx context.Context, from id.Node, r join.AdmitRequest) (join.Response, error) {
	if !r.Old.IsZero() {
		return a.replace(ctx, from, r)
	}
	rec := meta.NodeRecord{
		ID: from, Name: r.Name, Address: r.Advertise,
		AdmittedBy: a.n.self, Signature: a.n.sign(from),
	}
	if rec.Name == "" {
		rec.Name = "node"
	}
	wait, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := a.n.quorum.WaitLeader(wait); err != nil {
		if a.n.quorum.Removed() {
			return join.Response{}, join.ErrInviterRemoved
		}
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUnavailable, err)
	}
	out, err := a.n.propose.Do(ctx, meta.NodeCmd{Op: meta.NodeAdmit, Record: rec, Invite: r.Secret.Hash()})
	if errors.Is(err, context.DeadlineExceeded) {
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUndecided, err)
	}
	if err != nil {
		return join.Response{}, err
	}
	if out.Kind == meta.Refused {
		if out.Reason == meta.ReasonExpiredInvite {
			return join.Response{}, join.ErrExpiredToken
		}
		if err := a.Precheck(from, r); err != nil {
			return join.Response{}, err
		}
		return join.Response{}, fmt.Errorf("%w: %s", join.ErrBadRequest, out.Reason)
	}
	if err := a.n.members.Refresh(); err != nil {
		return join.Response{}, err
	}
	if err := a.readdress(ctx, from, r.Advertise); err != nil {
		return join.Response{}, err
	}
	resp := join.Response{Cluster: a.n.cfg.Cluster, Nodes: a.n.members.Records(), Index: a.n.machine.AppliedIndex()}
	resp.Name = a.n.members.Name(from)
	return resp, nil
}

// readdress makes the cluster dial a node that asks again, because the answer was
// lost or late, where it listens now: its port may be another one than before, and
// nobody could reach it to send it the log.
func (a admit) readdress(ctx context.Context, node id.Node, address string) error {
	if now, ok := a.n.members.Address(node); ok && now == address {
		return nil
	}
	out, err := a.n.propose.Do(ctx, meta.NodeCmd{Op: meta.NodeUpdate, Record: meta.NodeRecord{ID: node, Address: address}})
	switch {
	case errors.Is(err, context.DeadlineExceeded): // it is a member, and the same command finishes it
		return fmt.Errorf("%w: %w", join.ErrUndecided, err)
	case err != nil:
		return err
	case out.Kind == meta.Refused:
		return fmt.Errorf("tell the cluster the node's address: %s", out.Reason)
	}
	return a.n.members.Refresh()
}

// locations opens the files that chunk locations name: chunks.FileOpener.
type locations struct{ n *Node }

func (l locations) OpenLocation(file uint64) (chunks.LocationFile, error) {
	if l.n.folders == nil {
		return nil, errors.New("no folder is open")
	}
	return l.n.folders.OpenLocation(file)
}
