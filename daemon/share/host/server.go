// Package host is the owner's side of sharing. It runs on each member (each of the owner's machines), serves guests,
// and knows when each guest was last in contact.
//
// A guest is identified only by its key. The share is read from the state again for every call, and for every group of
// items in a feed, so that changed rights take effect at once. One goroutine, the hub, ends the access of guests whose
// shares have ended, and wakes the feeds that have news. The hub sleeps until the first guest connects.
package host

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// Options holds the dependencies of a Server.
type Options struct {
	// Listener is the transport's guest listener.
	Listener  net.Listener
	Machine   *meta.StateMachine
	Local     *local.DB
	Raft      *raftnode.Node
	Members   *cluster.Members
	Quorum    *cluster.Quorum
	Contact   *cluster.Contact
	Peers     *peers.Presence
	Pauses    *peers.Pauses
	Limits    protocol.Limits
	Proposer  *propose.Proposer
	Addresses *addrbook.Book
	Source    *transfer.Source
	Receiver  *transfer.Receiver
	Keepers   Keepers
	// Superseded returns the name of the backup from which a newer cluster was recovered to replace this one, or "" if
	// there is none. StatusChanged returns a channel that is closed when the result of Superseded may have changed.
	Superseded    func() string
	StatusChanged func() <-chan struct{}
	// Changed is called soon after a guest has connected or disconnected.
	Changed func()
	Log     *slog.Logger
}

// Server serves the guests of all shares. It is safe for concurrent use.
type Server struct {
	opts     Options
	presence *presence

	// current is true while this member has a leader and has caught up with that leader at least once. Guests see it
	// as protocol.CaughtUp.Current. It stays true if the member later lags briefly, because each change is sent to
	// guests and would reveal when the owner's other folders are busy.
	current atomic.Bool
	// recheck makes the hub look at all guests. Its first signal starts the hub.
	recheck chan struct{}

	readers, backlog *semaphore.Weighted // enforce maxFeedReaders and maxBacklog
	accepts          *rate.Limiter
	strangerLog      *rate.Limiter

	// mu guards guests. It is also held while the state is read to decide whether to add or remove a guest. Otherwise
	// lookUp could read a share just before its revocation, and add the guest after the hub has handled that
	// revocation, so that the guest would keep its access.
	mu     sync.Mutex
	guests map[id.Node]*guest // the guests that have connected since their share became active
}

// New returns a Server. It accepts no connection until Run is called.
func New(o Options) *Server {
	o.Log = o.Log.With("component", "guests")
	return &Server{
		opts:        o,
		presence:    newPresence(o),
		recheck:     make(chan struct{}, 1),
		readers:     semaphore.NewWeighted(maxFeedReaders),
		backlog:     semaphore.NewWeighted(maxBacklog),
		accepts:     rate.NewLimiter(acceptRate, acceptBurst),
		strangerLog: rate.NewLimiter(rate.Every(logInterval), logBurst),
		guests:      make(map[id.Node]*guest),
	}
}

// Run serves guests until ctx is done. It must be called at most once.
func (s *Server) Run(ctx context.Context) error {
	options := protocol.ServeOptions{
		Admit: s.admit, MayCommit: s.mayCommit, Told: s.told, Prove: s.prove, Recall: s.recall, Supply: s.supply,
		Limits: s.opts.Limits, Failed: s.logFailure,
	}
	ownerFor := func(key id.Node) protocol.Owner { return owner{s, key} }
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer s.opts.Receiver.Close()
		defer s.presence.save()
		err := protocol.Serve(ctx, s.opts.Listener, ownerFor, options)
		if errors.Is(err, net.ErrClosed) { // The transport has stopped, and reports the cause itself.
			return nil
		}
		return err
	})
	g.Go(func() error { s.runHub(ctx); return nil })
	g.Go(func() error { s.followLeader(ctx); return nil })
	g.Go(func() error { s.watchSupersession(ctx); return nil })
	g.Go(func() error { s.presence.run(ctx); return nil })
	return g.Wait()
}

// IsGuest reports whether key has an active share.
func (s *Server) IsGuest(key id.Node) bool {
	v := s.opts.Machine.View()
	defer v.Close()
	_, err := s.activeShare(v, key)
	return err == nil
}

var (
	errRemoved = errors.New("this machine is not a member of the cluster")
	errLapsed  = errors.New("this machine has not heard from the others for too long")
)

// CheckInformed fails if this machine could have missed the revocation of a share, and so must not serve anyone. That
// is the case if it has been removed from the cluster, or has been cut off from the others for too long.
func (s *Server) CheckInformed(v *meta.View) error {
	_, isMember, err := v.Members().Get(s.opts.Members.Self())
	if err != nil {
		return err
	}
	if !isMember || s.opts.Quorum.Removed() {
		return errRemoved
	}
	if s.opts.Contact.HasLapsed() {
		return errLapsed
	}
	return nil
}

// Notice returns a warning for the owner if this machine has been cut off for so long that it has stopped serving its
// active shares. Otherwise it returns nil.
func (s *Server) Notice() *reason.Reason {
	if !s.opts.Contact.HasLapsed() {
		return nil
	}
	shares, _ := cluster.Shares(s.opts.Machine) // Failures of the store are reported elsewhere.
	isActive := func(share cluster.NamedShare) bool { return share.State(s.now()) == meta.ShareActive }
	if !slices.ContainsFunc(shares, isActive) {
		return nil
	}
	return reason.Saying("this machine turns away phones, links, logins and guests, because it has been without your other " +
		"machines for about a day and may have missed a revocation").
		WithHint("switch on or reconnect your other machines").
		WithActions(action.MakeServer().If("to let this one work alone once they are back"))
}

// checkServing fails if this machine serves no guests at all.
func (s *Server) checkServing(v *meta.View) error {
	if err := s.CheckInformed(v); err != nil {
		return err
	}
	if s.opts.Superseded() != "" {
		return errSuperseded
	}
	return nil
}

// activeShare returns the share of key, or the reason why this machine does not serve it.
func (s *Server) activeShare(v *meta.View, key id.Node) (meta.Share, error) {
	if err := s.checkServing(v); err != nil {
		return meta.Share{}, err
	}
	share, ok, err := v.Shares().OfGuest(key)
	if err != nil {
		return meta.Share{}, err
	}
	if !ok {
		return meta.Share{}, &protocol.Refusal{Code: protocol.UnknownGuest}
	}
	return share, s.checkNotEnded(share)
}

// servedShare is like activeShare, but also fails while the folder is paused on this machine. That error is
// deliberately not a *protocol.Refusal, so the guest treats it as temporary, keeps its saves and tries other members.
func (s *Server) servedShare(v *meta.View, key id.Node) (meta.Share, error) {
	share, err := s.activeShare(v, key)
	if err == nil && s.opts.Pauses.Paused(share.Folder) {
		return share, peers.ErrPaused
	}
	return share, err
}

// checkNotEnded returns the refusal for a share that has ended.
func (s *Server) checkNotEnded(share meta.Share) error {
	switch share.State(s.now()) {
	case meta.ShareInvited, meta.ShareActive:
		return nil
	case meta.ShareExpired:
		return &protocol.Refusal{Code: protocol.Expired}
	case meta.ShareSuspended:
		return &protocol.Refusal{Code: protocol.Suspended}
	}
	return &protocol.Refusal{Code: protocol.Revoked}
}

// now returns the current time by the leader's clock. The state machine decides by that clock whether a share has
// expired, so using this machine's own clock could give a different answer.
func (s *Server) now() time.Time { return s.opts.Quorum.LeaderTime() }

// admit implements protocol.ServeOptions.Admit.
func (s *Server) admit(key id.Node) (context.Context, error) {
	g, _, err := s.lookUp(key)
	if err != nil {
		return nil, err
	}
	return g.access, nil
}

// mayCommit implements protocol.ServeOptions.MayCommit.
func (s *Server) mayCommit(ctx context.Context, key id.Node) error {
	g, share, err := s.lookUp(key)
	if err != nil {
		return err
	}
	if err := g.commits.Wait(ctx); err != nil {
		return err
	}
	if !share.Write {
		return &protocol.Refusal{Code: protocol.ReadOnly}
	}
	return s.opts.Receiver.Pace(ctx, share.ID)
}

// lookUp returns the guest with the given key and its share, and fails unless this machine serves the share now. It
// registers the guest on first use, and records the contact.
func (s *Server) lookUp(key id.Node) (*guest, meta.Share, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.opts.Machine.View()
	defer v.Close()
	share, err := s.servedShare(v, key)
	if err != nil {
		return nil, share, err
	}
	g := s.guests[key]
	if g == nil {
		g = newGuest(share)
		s.guests[key] = g
		signal(s.recheck)
	}
	s.presence.touch(share.ID)
	return g, share, nil
}

// logFailure logs a failed call. Lines are rate-limited for each guest, and for all unknown keys together, so that
// nobody can flood the log.
func (s *Server) logFailure(key id.Node, err error) {
	s.mu.Lock()
	g := s.guests[key]
	s.mu.Unlock()
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, errReplaced):
	case g != nil && g.logLines.Allow():
		s.opts.Log.Info("a guest's request failed", "guest", g.name, "error", err)
	case g == nil && s.strangerLog.Allow():
		s.opts.Log.Debug("refused a key without a share", "key", key, "error", err)
	}
}

// signal sends on a channel of capacity 1 without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
