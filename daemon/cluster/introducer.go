package cluster

import (
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// introduceInterval is how often a node without a leader looks for members that it does not know.
const introduceInterval = time.Second

// Introducer finds the members that joined while this node was offline. The node would otherwise
// refuse them, and would never get the log if one of them is the leader. All fields are required.
type Introducer struct {
	Home      home.Dir
	Members   *Members
	Machine   *meta.Machine
	Quorum    *Quorum
	Peers     *peers.Peers
	Addresses *addrbook.Book
	Log       *slog.Logger
}

// SaveIntroduction durably passes the members in r to the Introducer of the node in h, which may
// be running.
func SaveIntroduction(h home.Dir, r join.Response) error {
	return home.WriteJSON(h.Path(home.IntroductionFile), peers.MemberList{Index: r.Index, Nodes: r.Addresses})
}

// ListMembers implements peers.MemberLister. It lists only the members in the applied log.
func (in *Introducer) ListMembers() (list peers.MemberList, err error) {
	v := in.Machine.View()
	defer v.Close()
	if list.Index, err = v.AppliedIndex(); err != nil {
		return list, err
	}
	records, err := v.Nodes()
	list.Nodes = make(map[id.Node][]string)
	for _, r := range records {
		list.Nodes[r.ID] = in.Addresses.Lookup(r.ID)
	}
	return list, err
}

// Run introduces members whenever no leader is known, until ctx is done.
func (in *Introducer) Run(ctx context.Context) error {
	asked := make(map[id.Node]uint64) // each peer's applied index when it last sent a list
	searching := true
	for {
		if in.Members.hasProvisional() { // a proof may have been accepted since the last look
			searching = true
		}
		switch leader := in.Quorum.Leader(); {
		case leader.IsZero():
			searching = true
			if err := in.search(ctx, asked); err != nil {
				return err
			}
		case searching && in.Machine.AppliedIndex() >= in.Quorum.AppliedIndex(leader):
			searching = false
			clear(asked)
			_ = os.Remove(in.Home.Path(home.IntroductionFile)) // an outdated list is ignored anyway
			if err := in.Members.EndIntroductions(); err != nil {
				return err
			}
		}
		if ctxutil.Sleep(ctx, introduceInterval) != nil {
			return nil
		}
	}
}

// search introduces the members named by the user's invite and by peers that are further ahead.
func (in *Introducer) search(ctx context.Context, asked map[id.Node]uint64) error {
	var saved peers.MemberList
	if err := home.ReadJSON(in.Home.Path(home.IntroductionFile), &saved); err != nil {
		in.Log.Debug("cannot read the members from the last invite", "error", err)
	}
	if err := in.introduce(in.Members.Self(), saved); err != nil {
		return err
	}
	for _, r := range in.Members.Records() {
		applied := in.Quorum.AppliedIndex(r.ID)
		if applied <= max(asked[r.ID], in.Machine.AppliedIndex()) || !in.Peers.Online(r.ID) {
			continue
		}
		list, err := in.Peers.ListMembers(ctx, r.ID)
		if err != nil {
			in.Log.Debug("cannot get a peer's member list", "node", r.Name, "error", err)
			continue
		}
		asked[r.ID] = applied
		if err := in.introduce(r.ID, list); err != nil {
			return err
		}
	}
	return nil
}

func (in *Introducer) introduce(by id.Node, list peers.MemberList) error {
	if list.Index <= in.Machine.AppliedIndex() {
		return nil
	}
	added, err := in.Members.Introduce(by, list)
	for _, n := range added {
		in.Log.Info("accepting a new member until the log confirms it", "node", n, "introduced_by", in.Members.Name(by))
		if err := in.Addresses.Seed(n, list.Nodes[n]...); err != nil {
			in.Log.Warn("cannot save a member's address", "node", n, "error", err)
		}
	}
	return err
}
