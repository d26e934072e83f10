package accepted

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/share/guest"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
)

const (
	// The pause before a restart doubles from minBackoff to maxBackoff. It starts over once the node has
	// run for steadyAfter.
	minBackoff  = 250 * time.Millisecond
	maxBackoff  = 5 * time.Minute
	steadyAfter = 10 * time.Minute
	// startTimeout limits how long a call waits for a node that is starting.
	startTimeout = 20 * time.Second
	// hangTimeout is how long a node may fail to answer before it is restarted.
	hangTimeout = 2 * time.Minute
	// retryInterval separates attempts to reach a node.
	retryInterval = 100 * time.Millisecond
	// eventRate, per second, and eventBurst keep a share from displacing the events of other folders at once.
	eventRate  = 100
	eventBurst = 1000
)

var errHung = errors.New("its process did not answer")

// phase is the condition of a share's node.
type phase int

const (
	starting phase = iota
	running
	stalled // it runs, but has failed to report its status in time
	down    // it keeps failing and waits for the next attempt, or was stopped
)

// state is a phase with its circumstances.
type state struct {
	phase phase
	since time.Time
	err   error // why the phase is down
	// over is closed when the next state begins.
	over chan struct{}
}

// share supervises the node of one accepted share. It is safe for concurrent use.
type share struct {
	home   home.Dir
	name   string
	folder id.Folder
	node   api.Service
	run    RunFunc
	event  func(api.Event)
	log    *slog.Logger

	pauseChanged func() <-chan struct{}
	phaseChanged func()
	cancel       context.CancelFunc
	stopped      chan struct{}

	mu    sync.Mutex // guards the fields below
	root  string
	state state
}

func newShare(dir home.Dir, o Options, phaseChanged func()) *share {
	s := &share{
		home: dir, name: filepath.Base(string(dir)), node: o.Connect(string(dir)), run: o.Run, event: o.Event,
		pauseChanged: o.PauseChanged, phaseChanged: phaseChanged, stopped: make(chan struct{}),
		state: state{phase: starting, since: time.Now(), over: make(chan struct{})},
	}
	// If the settings are unreadable, the node says so when it fails to start.
	if settings, err := guest.LoadSettings(string(dir)); err == nil {
		s.name = settings.Name
		s.folder = settings.Folder
		s.root = settings.Path
	}
	for _, m := range mappings.List(dir) { // They follow a move first.
		s.folder = m.ID
		s.root = m.Root
	}
	s.log = o.Log.With("share", s.name)
	return s
}

// path returns the folder's directory.
func (s *share) path() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.root
}

func (s *share) setPath(root string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.root = root
}

func (s *share) current() state {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

func (s *share) enter(next phase, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enterLocked(next, err)
}

// advance enters the next phase unless the state has changed since the caller saw it.
func (s *share) advance(seen state, next phase) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.over == seen.over {
		s.enterLocked(next, nil)
	}
}

func (s *share) enterLocked(next phase, err error) {
	close(s.state.over)
	s.state = state{phase: next, since: time.Now(), err: err, over: make(chan struct{})}
	s.phaseChanged()
}

// stop stops the node for good, and waits for that.
func (s *share) stop() {
	s.cancel()
	<-s.stopped
}

// supervise keeps the node running until ctx is done.
func (s *share) supervise(ctx context.Context) {
	defer close(s.stopped)
	defer s.enter(down, errors.New("it was stopped"))
	pauses := retry.Doubling(minBackoff, maxBackoff)
	for ctx.Err() == nil {
		began := time.Now()
		err := s.runOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) >= steadyAfter {
			pauses.Reset()
		}
		backoff := pauses.NextBackOff()
		s.log.Error("the process of a shared folder has stopped", "error", err, "restart_in", backoff)
		if backoff == minBackoff { // A single failure needs no attention.
			s.enter(starting, nil)
		} else {
			s.enter(down, err)
		}
		if ctxutil.Sleep(ctx, backoff) != nil {
			return
		}
	}
}

// runOnce runs the node until it ends, and returns why it did.
func (s *share) runOnce(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer cancel(nil)

	s.awaitPredecessor(ctx)
	pauseChanged := s.pauseChanged() // The node reads the pause by itself as it starts.
	err := s.run(ctx, string(s.home), s.log, func() {
		s.enter(running, nil)
		helpers.Go(func() { s.forwardEvents(ctx) })
		helpers.Go(func() { s.forwardPauses(ctx, pauseChanged) })
		helpers.Go(func() { cancel(s.watch(ctx)) })
	})
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err == nil:
		return errors.New("its process was stopped")
	}
	return err
}

// awaitPredecessor gives the child of a daemon that was killed the time to exit.
func (s *share) awaitPredecessor(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*stopTimeout)
	defer cancel()
	for {
		locked, err := s.home.Locked()
		if !locked || err != nil {
			return
		}
		if ctxutil.Sleep(ctx, retryInterval) != nil {
			return
		}
	}
}

// watch ends each stall as soon as the node answers again. It returns errHung if that does not happen,
// and nil when ctx is done.
func (s *share) watch(ctx context.Context) error {
	for {
		seen := s.current()
		if seen.phase == stalled {
			if !s.answersAgain(ctx) {
				return errHung
			}
			s.advance(seen, running)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-seen.over:
		}
	}
}

func (s *share) answersAgain(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, hangTimeout)
	defer cancel()
	for ctxutil.Sleep(ctx, retryInterval) == nil {
		if _, err := api.OpStatus.Call(ctx, s.node, api.StatusRequest{}); err == nil {
			return true
		}
	}
	return false
}

// forwardEvents passes on the events of the folder until ctx is done. The rest concern only the share's
// private cluster.
func (s *share) forwardEvents(ctx context.Context) {
	limiter := rate.NewLimiter(eventRate, eventBurst)
	next := api.EventsRequest{Since: new(uint64)}
	pauses := retry.Doubling(retryInterval, maxBackoff)
	for {
		// The stream ends when the node restarts, and is refused while it is halted.
		_ = api.OpEvents.Call(ctx, s.node, next, func(e api.Event) error {
			pauses.Reset()
			next = api.EventsRequest{Since: &e.Seq, Epoch: e.Epoch}
			if e.Folder != s.name && e.Kind != "gap" {
				return nil
			}
			e.Folder = s.name
			s.event(e)
			return limiter.Wait(ctx)
		})
		if ctxutil.Sleep(ctx, pauses.NextBackOff()) != nil {
			return
		}
	}
}

// Do implements api.Service. It waits for a node that is starting.
func (s *share) Do(ctx context.Context, c *api.Call) error {
	if err := s.awaitStart(ctx); err != nil {
		return err
	}
	err := s.node.Do(ctx, c)
	if api.CodeOf(err) == api.CodeNotRunning { // That would be taken to mean the machine's daemon.
		return s.failure(reason.ShareUnresponsive())
	}
	return err
}

func (s *share) awaitStart(ctx context.Context) error {
	timeout := time.NewTimer(startTimeout)
	defer timeout.Stop()
	for {
		seen := s.current()
		if seen.phase == down {
			return s.failure(seen.cause())
		}
		if seen.phase != starting {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout.C:
			return s.failure(reason.ShareUnresponsive())
		case <-seen.over:
		}
	}
}

// failure returns the error for a call that the node cannot answer.
func (s *share) failure(cause *reason.Reason) error {
	return api.NewError(reason.FolderProblem(s.name, cause))
}

// cause explains why a node in this state has not answered. It is nil if it is merely starting.
func (st state) cause() *reason.Reason {
	switch {
	case st.phase == down:
		return reason.ShareProcessFailed(api.ErrorText(st.err))
	case st.phase == starting && time.Since(st.since) < hangTimeout:
		return nil
	}
	return reason.ShareUnresponsive()
}
