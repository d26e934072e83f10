package accepted

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/share/guest"
	"github.com/lockstep-sync/lockstep/internal/sysmem"
)

// RunFunc runs the node of the share in the home directory dir until ctx is done or the node fails. It
// calls ready at most once, when the node accepts commands.
type RunFunc func(ctx context.Context, dir string, log *slog.Logger, ready func()) error

// Options configures a Set. All fields are required.
type Options struct {
	// Home is the machine's home directory.
	Home home.Dir
	// Accept is guest.Accept.
	Accept func(context.Context, guest.AcceptOptions) (guest.Settings, error)
	Run    RunFunc
	// Connect returns a client for the node in a home directory.
	Connect func(dir string) api.Service
	// Event receives the events of the shares' folders. It must not block.
	Event func(api.Event)
	// PauseChanged returns a channel that is closed when the machine is next paused or resumed.
	PauseChanged func() <-chan struct{}
	Log          *slog.Logger
}

// Set holds the accepted shares, and keeps their nodes running. It is safe for concurrent use.
type Set struct {
	opts Options
	// changeMu is held while a share is accepted or removed. Lock it before mu.
	changeMu sync.Mutex

	mu      sync.Mutex // guards the fields below
	current snapshot
	outdate context.CancelFunc // cancels current.outdated
	closed  bool
}

// snapshot is the content of a Set at one moment. It must not be modified.
type snapshot struct {
	shares []*share // sorted by name
	// version increases, and the context outdated is canceled, when a share is added, is removed or enters another
	// phase.
	version  uint64
	outdated context.Context
}

// Start starts the shares in the home directory, without waiting for them. Call Close to stop them.
func Start(o Options) *Set {
	set := &Set{opts: o}
	set.current.outdated, set.outdate = context.WithCancel(context.Background())
	dirs, err := homes(o.Home)
	if err != nil {
		o.Log.Error("cannot start the shared folders", "error", err)
	}
	// Add all shares before starting any. The memory is divided by the number of shares, so a share that started
	// earlier would size its caches for too large a part.
	var supervisors []func()
	for _, dir := range dirs {
		_, supervise := set.add(dir)
		supervisors = append(supervisors, supervise)
	}
	for _, supervise := range supervisors {
		go supervise()
	}
	return set
}

// Exist reports whether the machine with the home directory h has accepted a share.
func Exist(h home.Dir) bool {
	dirs, _ := homes(h) // Start reports the error.
	return len(dirs) > 0
}

// homes lists the home directories of the accepted shares. It skips directories without settings, which only hold the
// key from an unfinished attempt to accept an invitation.
func homes(h home.Dir) ([]home.Dir, error) {
	entries, err := os.ReadDir(h.Path(home.SharesDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list shares: %w", err)
	}
	var dirs []home.Dir
	for _, entry := range entries {
		if !entry.IsDir() {
			continue
		}
		dir := filepath.Join(h.Path(home.SharesDir), entry.Name())
		if _, err := guest.LoadSettings(dir); !errors.Is(err, guest.ErrNoShare) {
			dirs = append(dirs, home.Dir(dir))
		}
	}
	return dirs, nil
}

// Close stops all shares, and waits for them.
func (set *Set) Close() {
	set.mu.Lock()
	set.closed = true
	shares := set.current.shares
	set.mu.Unlock()
	var stopping sync.WaitGroup
	for _, s := range shares {
		stopping.Go(s.stop)
	}
	stopping.Wait()
}

// start adds the share whose home directory is dir, and runs it. If the Set has been closed, the share does not run
// until the daemon next starts.
func (set *Set) start(dir home.Dir) *share {
	s, supervise := set.add(dir)
	go supervise()
	return s
}

// add lists the share in dir. The caller must call supervise, which runs the share until it is stopped.
func (set *Set) add(dir home.Dir) (s *share, supervise func()) {
	s = newShare(dir, set.opts, set.phaseChanged)
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel

	set.mu.Lock()
	defer set.mu.Unlock()
	if set.closed {
		cancel()
	}
	shares := append(slices.Clone(set.current.shares), s)
	slices.SortFunc(shares, func(a, b *share) int { return strings.Compare(a.name, b.name) })
	set.publish(shares)
	return s, func() { s.supervise(ctx) }
}

// drop forgets a share that has stopped.
func (set *Set) drop(s *share) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.publish(slices.DeleteFunc(slices.Clone(set.current.shares), func(other *share) bool { return other == s }))
}

func (set *Set) phaseChanged() {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.publish(set.current.shares)
}

// publish replaces the snapshot. The caller holds mu.
func (set *Set) publish(shares []*share) {
	sysmem.Divide(1 + len(shares)) // The daemon itself also needs a part of the memory.
	set.outdate()
	set.current.shares = shares
	set.current.version++
	set.current.outdated, set.outdate = context.WithCancel(context.Background())
}

func (set *Set) snapshot() snapshot {
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.current
}

// named returns the share whose folder has the given name, or nil.
func (sn snapshot) named(name string) *share {
	for _, s := range sn.shares {
		if s.name == name {
			return s
		}
	}
	return nil
}
