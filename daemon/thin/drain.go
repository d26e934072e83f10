package thin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folders"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// DrainerOptions holds the dependencies of a Drainer.
type DrainerOptions struct {
	Machine *meta.Machine
	Local   *local.DB
	Members *cluster.Members
	Peers   *peers.Peers     // may be nil for MembersLeft during startup
	Folders *folders.Manager // likewise
}

// Drainer re-replicates the current versions that a departing member has stored.
type Drainer struct {
	self    id.Node
	machine *meta.Machine
	local   *local.DB
	members *cluster.Members
	peers   *peers.Peers
	folders *folders.Manager
}

// NewDrainer returns a Drainer.
func NewDrainer(o DrainerOptions) *Drainer {
	return &Drainer{
		self:    o.Members.Self(),
		machine: o.Machine,
		local:   o.Local,
		members: o.Members,
		peers:   o.Peers,
		folders: o.Folders,
	}
}

// MembersLeft schedules packing of the current versions that removed members had stored.
// Content that exists only as a file would be lost to history when the file is overwritten. One
// member does this per folder. A thin node also packs its own versions, since a removed member
// may have been its keeper.
func (d *Drainer) MembersLeft(departed []id.Node) error {
	departed, err := d.withoutRejoined(departed)
	if err != nil || len(departed) == 0 || d.members.SelfRemoved() {
		return err
	}
	return d.takeOver(departed, false)
}

// takeOver schedules this node's share of the packing for departing members. With all, it
// leaves no folder to another member.
func (d *Drainer) takeOver(departed []id.Node, all bool) error {
	maps, err := d.local.Folders()
	if err != nil {
		return err
	}
	for _, f := range maps {
		set, err := d.local.Settings(f.ID)
		if err != nil {
			return err
		}
		var from []id.Node
		if other, err := d.peerTakesOver(f.ID, departed); err != nil {
			return err
		} else if all || !other {
			from = departed
		}
		if set.History == folders.HistoryThin && !set.Lossy {
			from = append(slices.Clone(from), d.self)
		}
		for _, m := range from {
			if err := d.local.RequestReplication(f.ID, m); err != nil {
				return err
			}
		}
		if d.folders != nil {
			if e := d.folders.Engine(f.ID); e != nil && len(from) > 0 {
				e.Replicator().Wake()
			}
		}
	}
	return nil
}

// takeOverPoll is the polling interval of WaitPacked. takeOverWait is how long Inherit waits
// before it answers.
const (
	takeOverPoll = 20 * time.Millisecond
	takeOverWait = 2 * time.Second
)

// maxRequests limits the pending re-replication requests per folder.
const maxRequests = 64

// WaitPacked waits until the scheduled packing of f's current versions has finished or failed.
func (d *Drainer) WaitPacked(ctx context.Context, f id.Folder) error {
	for {
		e := d.folders.Engine(f)
		if e == nil {
			return nil
		}
		if pending, _, err := e.Replicator().Status(); err != nil || !pending {
			return err
		}
		if e.Halted() {
			return errors.New("the folder is halted")
		}
		if err := ctxutil.Sleep(ctx, takeOverPoll); err != nil {
			return err
		}
	}
}

// Drain handles a request to pack the current versions of a member that is being removed. It
// waits briefly and reports whether the work is done.
func (d *Drainer) Drain(ctx context.Context, leaving id.Node, step peers.DrainStep) (done bool, err error) {
	if leaving == d.self || !slices.Contains(d.members.Nodes(), leaving) {
		return true, nil // an unknown member has no versions here
	}
	if step != peers.DrainPoll {
		if err := d.checkBacklog(); err != nil {
			return false, err
		}
		if err := d.takeOver([]id.Node{leaving}, step == peers.DrainAll); err != nil {
			return false, err
		}
	}
	wait, cancel := context.WithTimeout(ctx, takeOverWait)
	defer cancel()
	for f, e := range d.folders.Engines() {
		if e.Halted() && !e.Thin() {
			continue // peers do not rely on a halted folder; see peerTakesOver
		}
		if err := d.WaitPacked(wait, f); errors.Is(err, context.DeadlineExceeded) {
			return false, context.Cause(ctx)
		} else if err != nil {
			return false, fmt.Errorf("folder %q: %w", d.folders.Name(f), err)
		}
	}
	return true, nil
}

// checkBacklog rejects further requests while too many are pending, since each costs a pass
// over the folder.
func (d *Drainer) checkBacklog() error {
	for f := range d.folders.Engines() {
		if from, err := d.local.ReplicationRequests(f); err != nil {
			return err
		} else if len(from) >= maxRequests {
			return fmt.Errorf("%d earlier re-replication requests are still pending", len(from))
		}
	}
	return nil
}

// withoutRejoined filters out the nodes that have rejoined under a new key.
func (d *Drainer) withoutRejoined(departed []id.Node) (out []id.Node, err error) {
	v := d.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	for _, g := range departed {
		rejoined := slices.ContainsFunc(d.members.Records(), func(m meta.NodeRecord) bool {
			same, serr := v.SameNode(m.ID, g)
			err = errors.Join(err, serr)
			return same
		})
		if !rejoined {
			out = append(out, g)
		}
	}
	return out, err
}

// peerTakesOver reports whether a remaining online member with a lower ID has all of f.
func (d *Drainer) peerTakesOver(f id.Folder, departed []id.Node) (ok bool, err error) {
	if d.peers == nil {
		return false, nil
	}
	v := d.machine.View()
	head, err := v.Head(f)
	if err = errors.Join(err, v.Close()); err != nil {
		return false, err
	}
	return slices.ContainsFunc(d.members.Nodes(), func(m id.Node) bool {
		if bytes.Compare(m[:], d.self[:]) > 0 || !d.peers.Online(m) || slices.Contains(departed, m) {
			return false
		}
		h, ok := d.peers.Last(m)
		return ok && slices.ContainsFunc(h.Folders, func(st peers.FolderState) bool {
			return st.Folder == f && st.HasComplete(head.Revision) && !st.Suspended()
		})
	}), nil
}
