// Package appgate keeps Nextcloud's desktop apps from deleting files that this machine has forgotten.
//
// Such an app takes a file that is missing from a listing for deleted, and deletes its own copy. It uploads the file
// instead if the server's data fingerprint has changed. A machine cannot know that it was not restored from a
// snapshot, so each app is its own witness, and gets a new fingerprint in doubt:
//
//   - Evidence. A cookie names the history that an app was last shown. One from history that this machine lacks proves a
//     restore, and renews every app's fingerprint.
//   - Doubt. After a start, an app that does not return the very cookie that it was last given gets a new fingerprint,
//     unless the machine has only paused; see doubts.
//
// A needless renewal must be harmless. It makes the app upload what others have deleted or replaced since it last
// synced, so the package also knows which revisions each app has taken; see progress.
//
// All state is local, so none of this depends on the cluster's level or on a quorum. Fingerprints are random, because a
// counter would be rolled back with everything else.
package appgate

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// stallTime is how long a machine may take to start before its owner is told that apps are waiting.
const stallTime = 20 * time.Second

// Options holds the dependencies of a Gate. All are required.
type Options struct {
	Home    home.Dir
	Machine *meta.StateMachine
	Local   *local.DB
	// WaitReplayed waits until the machine has applied all that it may have shown before it started.
	WaitReplayed func(context.Context) error
	// IsSuperseded reports whether another cluster was recovered from this one's backup.
	IsSuperseded func() bool
	// Raise raises alerts.
	Raise func(...*reason.Reason)
	// Changed is called when Notice may have changed. It must not block.
	Changed func()
}

// Gate admits apps, and remembers what they were shown. It is closed until Run opens it. It is safe for concurrent use.
type Gate struct {
	opts Options
	// isStalled means that the start is taking so long that the owner should know. It may be waiting for a quorum.
	isStarted, isStalled atomic.Bool

	mu      sync.Mutex // guards the fields below, and all records
	machine machineState
	records map[client]*record
}

// New returns a closed Gate. It does no I/O.
func New(opts Options) *Gate { return &Gate{opts: opts, records: map[client]*record{}} }

// IsOpen reports whether apps may be served now. It does not block.
func (g *Gate) IsOpen() bool { return g.isStarted.Load() && !g.opts.IsSuperseded() }

// Notice tells the owner why apps are kept out. It returns nil if they are not, if there are none, and during an
// ordinary start.
func (g *Gate) Notice() *reason.Reason {
	var notice *reason.Reason
	switch {
	case g.opts.IsSuperseded():
		notice = reason.Saying("people's apps are paused on this machine, because another was recovered from its backup").
			WithHint("connect the apps to that machine, or join this one to it")
	case g.isStalled.Load() && !g.isStarted.Load():
		notice = reason.Saying("people's apps are paused, because this machine has not caught up since it started").
			WithHint("switch on or reconnect your other machines").
			WithActions(action.Recover().If("if they are gone for good"))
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

// Run opens the gate once the machine has started, and records the machine's stop when ctx is done. It fails if the
// local store does. Call it once.
func (g *Gate) Run(ctx context.Context) error {
	if err := g.noteStart(); err != nil {
		return err
	}
	overdue := time.AfterFunc(stallTime, func() {
		g.isStalled.Store(true)
		g.opts.Changed()
	})
	err := g.opts.WaitReplayed(ctx)
	overdue.Stop()
	if err == nil { // Otherwise the machine is stopping, and the component that has failed says why.
		g.isStarted.Store(true)
		g.opts.Changed()
		<-ctx.Done()
	}
	g.noteStop()
	return nil
}
