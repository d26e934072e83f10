// Package appgate keeps people's apps away from a machine that may be showing an older state than they have seen.
//
// An app that syncs takes a file that is missing from a listing for deleted, and deletes its own copy. Once a machine
// has dealt with a loss of history, a new meta.Share.DataFingerprint prevents that. The gate covers the time before:
// while the machine is starting, and while it knows of history that it lacks.
package appgate

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// CompareTime is the usual value of Options.CompareTime. It gives a laptop that cannot be dialed the time to call.
	CompareTime = 20 * time.Second
	// drainTime is how long Hold gives the syncs that are under way to run into the closed gate.
	drainTime = 3 * time.Second
	// pollInterval is how often a machine that is starting looks whether it is ready.
	pollInterval = 50 * time.Millisecond
)

// Options holds the dependencies of a Gate. All are required.
type Options struct {
	Machine *meta.StateMachine
	// WaitReplayed waits until the machine has applied all that it may have shown before it started.
	WaitReplayed func(context.Context) error
	// IsCompared reports whether the machine has caught up with the leader, and has compared its history with every
	// member and backup. CompareTime limits the wait for that, because some of them may be switched off.
	IsCompared  func(context.Context) bool
	CompareTime time.Duration
	// Witnesses returns the names of the members and backups that are known to have history which the machine lacks.
	Witnesses func() []string
	// IsSuperseded reports whether another cluster was recovered from this one's backup.
	IsSuperseded func() bool
	// Changed is called when Notice may have changed. It must not block.
	Changed func()
}

// phase says how far the machine has started.
type phase uint8

const (
	starting phase = iota
	// stalled means that the replay is taking so long that the owner should know. It may be waiting for a quorum.
	stalled
	started
)

// Gate says whether apps may be served. It is closed until Run opens it. It is safe for concurrent use.
type Gate struct {
	opts Options

	mu    sync.Mutex // guards the fields below
	phase phase
	holds int // counts the calls of Hold that have not returned
	// excused has the witnesses that were known when the fingerprints were last renewed. Apps then upload what is
	// missing, so a witness that is gone, or whose history cannot be taken, need not keep them out any longer.
	excused []string
}

// New returns a closed Gate.
func New(opts Options) *Gate { return &Gate{opts: opts, phase: starting} }

// IsOpen reports whether apps may be served now. It does not block.
func (g *Gate) IsOpen() bool {
	phase, witnesses := g.state()
	return phase == started && len(witnesses) == 0 && !g.opts.IsSuperseded() && !g.isHeld()
}

// Hold keeps apps out for a few seconds, and then while it calls renew, which is to change the fingerprints. An app
// reads the fingerprint only at the start of a sync, so a sync that went on across the change would act on the old one.
// Hold returns the error of renew, or that of ctx.
func (g *Gate) Hold(ctx context.Context, renew func() error) error {
	g.addHolds(1)
	defer g.addHolds(-1)
	if err := ctxutil.Sleep(ctx, drainTime); err != nil {
		return err
	}
	return renew()
}

func (g *Gate) addHolds(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.holds += n
}

func (g *Gate) isHeld() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.holds > 0
}

// Notice tells the owner why apps are kept out. It returns nil if they are not, if there are none, and during an
// ordinary start.
func (g *Gate) Notice() *reason.Reason {
	var notice *reason.Reason
	phase, witnesses := g.state()
	switch {
	case g.opts.IsSuperseded():
		notice = reason.AppsSuperseded()
	case len(witnesses) > 0:
		notice = reason.AppsAwaitHistory(witnesses)
	case phase == stalled:
		notice = reason.AppsAwaitStart()
	default:
		return nil
	}
	shares, _ := cluster.Shares(g.opts.Machine) // Failures of the store are reported elsewhere.
	isApp := func(share cluster.NamedShare) bool { return share.Kind == command.ShareApp }
	if !slices.ContainsFunc(shares, isApp) {
		return nil
	}
	return notice
}

// state returns the phase, and the witnesses that are not excused.
func (g *Gate) state() (phase, []string) {
	known := g.opts.Witnesses()
	g.mu.Lock()
	defer g.mu.Unlock()
	var witnesses []string
	for _, name := range known {
		if !slices.Contains(g.excused, name) {
			witnesses = append(witnesses, name)
		}
	}
	return g.phase, witnesses
}

// Run opens the gate once the machine has started, and then watches the fingerprints until ctx is done. It fails if
// a store cannot be read. Call it once.
func (g *Gate) Run(ctx context.Context) error {
	if g.awaitReplay(ctx) != nil {
		return nil // The machine is stopping, and the component that has failed says why.
	}
	changed, stop := g.opts.Machine.WatchRecords()
	defer stop()
	before, err := g.fingerprints()
	if err != nil {
		return err
	}
	g.awaitComparison(ctx)
	if ctx.Err() != nil {
		return nil
	}
	g.advance(started)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
		after, err := g.fingerprints()
		if err != nil {
			return err
		}
		if isRenewed(before, after) {
			g.excuse(g.opts.Witnesses())
		}
		before = after
	}
}

func (g *Gate) awaitReplay(ctx context.Context) error {
	overdue := time.AfterFunc(g.opts.CompareTime, func() { g.advance(stalled) })
	defer overdue.Stop()
	return g.opts.WaitReplayed(ctx)
}

func (g *Gate) awaitComparison(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, g.opts.CompareTime)
	defer cancel()
	for !g.opts.IsCompared(ctx) {
		if ctxutil.Sleep(ctx, pollInterval) != nil {
			return
		}
	}
}

// advance moves on to a phase, unless the gate is past it.
func (g *Gate) advance(to phase) {
	g.mu.Lock()
	g.phase = max(g.phase, to)
	g.mu.Unlock()
	g.opts.Changed()
}

func (g *Gate) excuse(witnesses []string) {
	g.mu.Lock()
	g.excused = witnesses
	g.mu.Unlock()
	g.opts.Changed()
}

// fingerprints returns the data fingerprint of each person.
func (g *Gate) fingerprints() (map[command.ShareID]string, error) {
	v := g.opts.Machine.View()
	defer v.Close()
	all, err := v.Shares().DataFingerprints()
	if err != nil {
		return nil, fmt.Errorf("read the data fingerprints: %w", err)
	}
	return all, nil
}

// isRenewed reports whether a person who is in both maps has another fingerprint. All are renewed together.
func isRenewed(before, after map[command.ShareID]string) bool {
	for person, old := range before {
		if current, exists := after[person]; exists && current != old {
			return true
		}
	}
	return false
}
