// Package host is a member's side of sharing: it serves guests, and knows when each was last in contact.
//
// A guest's key is all that identifies it. Every call, and every run of its feed, reads the share from the
// state again. One goroutine, the hub, ends the access of guests whose shares have ended and wakes the
// feeds that have news. It sleeps until the first guest connects.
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
	// Superseded returns the name of the bucket from which a newer cluster was recovered, or "". StatusChanged
	// returns a channel that is closed when that may have changed.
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

	// current is true while this member has a leader, and has caught up with it once. It ignores
	// later lag, which would tell guests when other folders are busy.
	current atomic.Bool
	// recheck makes the hub look at all guests. Its first signal starts the hub.
	recheck chan struct{}

	readers, backlog *semaphore.Weighted // see feed.go
	accepts          *rate.Limiter
	strangerLog      *rate.Limiter

	// mu is held while a view is compared with guests, so that no guest is added from an older view
	// than the hub has dealt with.
	mu     sync.Mutex
	guests map[id.Node]*guest // those that have connected since their share became active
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
		if errors.Is(err, net.ErrClosed) { // The transport has stopped, and reports why.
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

// CheckInformed fails if this machine cannot be expected to know of a revocation: it has been removed, or has been
// cut off for too long.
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

// Notice says that this machine turns visitors away because it has been cut off for too long, or returns nil.
func (s *Server) Notice() *reason.Reason {
	if !s.opts.Contact.HasLapsed() {
		return nil
	}
	shares, _ := cluster.Shares(s.opts.Machine) // Failures of the store are reported elsewhere.
	isActive := func(share cluster.NamedShare) bool { return share.State(s.now()) == meta.ShareActive }
	if !slices.ContainsFunc(shares, isActive) {
		return nil
	}
	return reason.SiteLapsed()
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

// servedShare is like activeShare, but also fails while the folder is paused here. That is no refusal,
// so the guest keeps its saves and tries the other members.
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

// now returns the time by which the log decides whether a share has expired.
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

// lookUp returns the guest with the given key and its share, which is active.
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

// logFailure logs a few of the failed calls of each guest, and of all strangers together.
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
