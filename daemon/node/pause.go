package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/home/pause"
	"github.com/lockstep-sync/lockstep/daemon/network/metered"
	"github.com/lockstep-sync/lockstep/daemon/share/guest"
)

// connectionTimeout limits how long the start waits to learn whether the connection is metered.
const connectionTimeout = 2 * time.Second

// startPause keeps the machine's pause up to date until stop is called.
func (d *daemon) startPause(ctx context.Context) (stop func()) {
	o := pause.Options{Home: d.home, Now: d.opts.now, Log: d.log}
	if _, err := guest.LoadSettings(string(d.home)); !errors.Is(err, guest.ErrNoShare) {
		o.Home = home.Dir(filepath.Dir(filepath.Dir(string(d.home))))
		o.Follower = true
	}
	d.pause = pause.Open(o)
	d.metered = &meteredRule{machine: d.pause, live: d.live}

	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { d.pause.Run(ctx) })
	if d.opts.FollowMetered && !o.Follower {
		d.metered.portable = metered.IsPortable(os.DirFS(metered.PowerSupplies))
		unknown, learned := context.WithTimeout(ctx, connectionTimeout)
		defer learned()
		running.Go(func() { d.metered.followSettings(ctx) })
		running.Go(func() {
			metered.Watch(ctx, func(c metered.Connection) {
				d.metered.update(func() { d.metered.connection = &c })
				learned()
			})
		})
		<-unknown.Done() // No transfer may slip through at the start.
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// meteredRule applies the setting pause_on_metered. It is safe for concurrent use.
type meteredRule struct {
	machine  *pause.Switch
	live     *config.Live
	portable bool

	mu         sync.Mutex          // guards the fields below
	connection *metered.Connection // nil while it is not known
	server     bool
}

func (r *meteredRule) setServer(server bool) { r.update(func() { r.server = server }) }

func (r *meteredRule) followSettings(ctx context.Context) {
	for {
		changed := r.live.Changed()
		r.update(func() {})
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// update calls change with mu held, and tells the machine the outcome.
func (r *meteredRule) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
	if r.connection == nil {
		return
	}
	setting := r.live.Get().PauseOnMetered
	enabled := setting == "true"
	if setting == "auto" {
		// A machine that stays in one place would never get to a better connection.
		enabled = r.portable && !r.server
	}
	r.machine.SetConnection(r.connection.ID, enabled && r.connection.Metered)
}
