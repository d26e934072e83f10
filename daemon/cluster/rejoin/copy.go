package rejoin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// copyJoinTimeout limits the wait for the cluster to admit a copy.
const copyJoinTimeout = 40 * time.Second

// originalTimeout limits the wait for a copy's original to answer at one address.
const originalTimeout = 5 * time.Second

// Why a copy rejoined; see cluster.RejoinRecord.
const (
	reasonSeparated = "it was a copy of another machine"
	reasonTookOver  = "it took over from a copy of itself"
)

// copyRecord is the content of home.CopyFile, which keeps a copy halted until the user decides.
type copyRecord struct {
	// Node is the shared key. The record lapses as soon as the home directory has another.
	Node   id.Node `json:"node"`
	Reason string  `json:"reason"`
	// Original is the address of the other machine, if it is known.
	Original string `json:"original,omitempty"`
}

// haltedCopy returns the record of a node that has halted as a copy. An unreadable record still
// keeps the node halted.
func haltedCopy(h home.Dir) (r copyRecord, ok bool) {
	if err := home.ReadJSON(h.Path(home.CopyFile), &r); err != nil {
		return copyRecord{Reason: reasonCopy}, true
	}
	if r.Node.IsZero() {
		return r, false
	}
	ident, err := transport.LoadIdentity(h.IdentityDir())
	return r, err == nil && ident.ID() == r.Node
}

// endHalt lets a halted copy start again.
func endHalt(h home.Dir) error {
	if err := fileops.RemoveAll(h.Path(home.CopyFile)); err != nil {
		return err
	}
	return atomicfile.SyncDir(string(h))
}

// haltAsCopy durably halts the node, and waits until ctx is done.
func (n *stoppedNode) haltAsCopy(ctx context.Context, c *cluster.FatalError) error {
	if err := n.recordCopy(c); err != nil {
		return err
	}
	n.setStatus(reason.StoppedDuplicate(c.Reason))
	<-ctx.Done()
	return nil
}

// recordCopy writes home.CopyFile, unless the node has already halted.
func (n *stoppedNode) recordCopy(c *cluster.FatalError) error {
	if _, halted := haltedCopy(n.home); halted {
		return nil
	}
	r := copyRecord{Node: n.self, Reason: c.Reason}
	if found, ok := errors.AsType[*foundOriginalError](c.Err); ok {
		r.Original = found.address
	}
	return home.WriteJSON(n.home.Path(home.CopyFile), r)
}

// Rejoin handles api.OpRejoin for a halted copy. It returns once the cluster has admitted it.
func (n *stoppedNode) Rejoin(ctx context.Context, r api.RejoinRequest) (res api.RejoinResult, err error) {
	n.joiner.mu.Lock()
	defer n.joiner.mu.Unlock()
	switch {
	case n.remedy != cluster.Halt:
		return res, n.Why()
	case n.joiner.switched:
		return res, api.Failf("rejoin: this machine is already joining a cluster").WithActions(action.ShowStatus())
	case r.TakeOver && r.Name != "":
		return res, api.Usagef("rejoin: a machine that takes over keeps the name of its original")
	case r.Resume && r != (api.RejoinRequest{Resume: true}):
		return res, api.Usagef("rejoin: a machine that resumes keeps its name and replaces no other")
	case r.Resume:
		res, err = n.resume(ctx)
	case r.TakeOver:
		res, err = n.takeOver(ctx)
	default:
		res, err = n.joinAsNewMachine(ctx, r.Name)
	}
	n.joiner.switched = err == nil
	return res, err
}

// joinAsNewMachine makes a halted copy a member of its own, beside its original. If the name is empty
// or taken, the cluster derives one.
func (n *stoppedNode) joinAsNewMachine(ctx context.Context, written string) (none api.RejoinResult, _ error) {
	name := spelling.MachineName(written)
	if err := n.checkNewName(name); err != nil {
		return none, err
	}
	if err := n.home.SaveTitle(written); err != nil {
		return none, err
	}
	old, err := transport.LoadIdentity(n.home.IdentityDir())
	if err != nil {
		return none, err
	}
	name = cmp.Or(name, n.cfg.Name)
	advertise := n.cfg.Advertise
	if own := n.addresses.Get(n.self, addrbook.Announced); len(own) > 0 {
		advertise = own[0]
	}
	members := append(n.contacts(), n.original())
	return n.leaveHalt(ctx, reasonSeparated, func(ctx context.Context, next *transport.Identity) (join.Response, error) {
		return join.RequestAsCopy(ctx, old, next, n.cfg.Cluster, members, name, advertise)
	})
}

// checkNewName rejects a name that is invalid, or that config.toml would override.
func (n *stoppedNode) checkNewName(name string) error {
	if name != "" {
		if err := spelling.CheckPlain(name); err != nil {
			return api.Usagef("rejoin: %w", err)
		}
	}
	settings, err := config.Load(string(n.home))
	if err != nil {
		return err
	}
	if settings.Name != "" && spelling.MachineName(settings.Name) != name {
		return api.Failf("rejoin: %s sets \"name\" to %q", n.home.SettingsFile(), settings.Name).WithActions(action.ChangeSetting)
	}
	return nil
}

// original returns where the other machine with this node's key may be.
func (n *stoppedNode) original() join.Member {
	m := join.Member{ID: n.self}
	if r, _ := haltedCopy(n.home); r.Original != "" {
		m.Addresses = append(m.Addresses, r.Original)
	}
	for _, r := range n.nodes {
		if r.ID == n.self && r.Address != "" {
			m.Addresses = append(m.Addresses, r.Address)
		}
	}
	return m
}

// takeOver gives a halted copy the name and the place of its original, which must not be running.
// The copy gets a new key, so the original cannot return.
func (n *stoppedNode) takeOver(ctx context.Context) (api.RejoinResult, error) {
	if len(n.contacts()) == 0 { // there is nobody to tell
		return n.resume(ctx)
	}
	return n.leaveHalt(ctx, reasonTookOver, func(ctx context.Context, next *transport.Identity) (join.Response, error) {
		return n.requestAdmission(ctx, next, n.contacts())
	})
}

// resume ends the halt under the same key, unless another machine answers with that key.
func (n *stoppedNode) resume(ctx context.Context) (none api.RejoinResult, _ error) {
	ident, err := transport.LoadIdentity(n.home.IdentityDir())
	if err != nil {
		return none, err
	}
	if n.originalAnswers(ctx, ident) {
		return none, n.explainRefusal(join.ErrOriginalRunning)
	}
	// A refused attempt to leave the halt must not continue. A rejoin from before the halt must.
	if why, _ := pendingRejoin(n.home); why == reasonSeparated || why == reasonTookOver {
		if err := endRejoin(n.home); err != nil {
			return none, err
		}
	}
	if err := endHalt(n.home); err != nil {
		return none, err
	}
	n.request(&cluster.FatalError{Remedy: cluster.Restart, Reason: "you chose to resume it"})
	return api.RejoinResult{ID: n.self.String(), Name: n.cfg.Name}, nil
}

// originalAnswers reports whether this node's key answers at an address of its original. A halted node
// does not listen, so that is another machine.
func (n *stoppedNode) originalAnswers(ctx context.Context, ident *transport.Identity) bool {
	for _, address := range n.original().Addresses {
		dialCtx, cancel := context.WithTimeout(ctx, originalTimeout)
		c, err := transport.DialKey(dialCtx, ident, address, n.self, transport.ProtoJoin)
		cancel()
		if err == nil {
			_ = c.Close()
			return true
		}
	}
	return false
}

// admitFunc asks the cluster to admit a new key. It may be called repeatedly.
type admitFunc func(ctx context.Context, next *transport.Identity) (join.Response, error)

// leaveHalt has a new key admitted, switches the home directory to it and restarts the node. After
// an error or a crash the node is still halted, and the call can be repeated.
func (n *stoppedNode) leaveHalt(ctx context.Context, why string, admit admitFunc) (none api.RejoinResult, _ error) {
	if earlier, ok := pendingRejoin(n.home); ok && earlier != why {
		if err := endRejoin(n.home); err != nil { // the cluster may know that key in another role
			return none, err
		}
	}
	next, err := Begin(n.home, why)
	if err != nil {
		return none, err
	}
	var r join.Response
	next, err = withNewKey(n.home, next, func(next *transport.Identity) (err error) {
		r, err = awaitAdmission(ctx, next, admit)
		return err
	})
	if err != nil {
		return none, n.explainRefusal(err)
	}
	n.releaseStores()
	separate := why == reasonSeparated
	if err := n.requeue(ctx, next, r.From, separate); err != nil {
		return none, fmt.Errorf("rejoin: prepare this machine's changes: %w", err)
	}
	if separate {
		if err := n.dropOriginalsRoles(); err != nil {
			return none, err
		}
	}
	if err := n.adopt(r, why); err != nil {
		return none, err
	}
	defer n.request(&cluster.FatalError{Remedy: cluster.Restart, Reason: why})
	return api.RejoinResult{ID: next.ID().String(), Name: r.Name}, endHalt(n.home)
}

// awaitAdmission repeats admit for as long as the cluster may only need time, for example to elect
// a leader. It gives up at once if no member is reachable.
func awaitAdmission(ctx context.Context, next *transport.Identity, admit admitFunc) (join.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, copyJoinTimeout)
	defer cancel()
	r, err := admit(ctx, next)
	if errors.Is(err, errNoAnswer) || errors.Is(err, join.ErrUnreachable) {
		return r, err
	}
	for err != nil && !join.IsFinal(err) && ctxutil.Sleep(ctx, rejoinRetry) == nil {
		r, err = admit(ctx, next)
	}
	return r, err
}

// explainRefusal tells the user why a copy was not admitted.
func (n *stoppedNode) explainRefusal(err error) error {
	n.log.Warn("the cluster did not admit this copy", "error", err)
	why := reason.Saying("the other machines cannot be reached, or too few of them are online to admit this one").
		WithHint("your files are untouched; try again when they are on").
		DueTo(cluster.AdmissionAdvice(err))
	switch {
	case errors.Is(err, join.ErrOriginalRunning):
		why = reason.Sayingf("this machine cannot carry on under its name, because the other %q is still running", n.cfg.Name).
			WithHint("switch that machine off first").
			WithActions(action.RejoinAsNew().If("to keep both"))
	case errors.Is(err, join.ErrRemoved):
		why = reason.Saying("this machine's key is no longer a member of the cluster").
			WithHint("your files are kept").
			WithActions(action.Invite().At("on another machine"), action.JoinAgain().If("with that invite"))
	case errors.Is(err, join.ErrBadRequest), errors.Is(err, transport.ErrIncompatible):
		return cluster.JoinError(string(n.home), err)
	}
	return reason.Explain(why)
}

// dropOriginalsRoles forgets what belongs to the original alone: its backups, which must have one
// writer, its web site, and its entry in the address book, which by now holds the copy's addresses too.
func (n *stoppedNode) dropOriginalsRoles() error {
	// The file may be the last one with the backups' recovery keys.
	err := fileops.Rename(n.home.Path(home.BackupsFile), n.home.Path(home.BackupsFile+"."+n.self.Short()))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := fileops.RemoveAll(n.home.Path(home.BackupsDir)); err != nil {
		return err
	}
	if err := fileops.RemoveAll(n.home.Path(home.PublicDir)); err != nil {
		return err
	}
	return n.addresses.Forget(n.self)
}
