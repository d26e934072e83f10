package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	conf "github.com/lockstep-sync/lockstep/daemon/config"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/fetch"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/propose"
	"github.com/lockstep-sync/lockstep/daemon/status"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

// end ends the run of the node with an error, from a place that cannot return one.
func (n *Node) end(err error) {
	select {
	case n.ending <- err:
	default: // it is ending
	}
}

// run runs a node, and mends its home where that lets it run again.
func run(ctx context.Context, h home.Dir, o RunOptions) (err error) {
	if err := failpoint.Check(); err != nil {
		return err // a misspelt one must not be silent
	}
	release, err := h.LockExisting()
	if err != nil {
		return err
	}
	defer release()
	if err := h.ClearScratch(); err != nil {
		return err
	}
	o.run, o.disk = status.NewRunRecord(string(h)), &status.DiskErrors{}
	o.Log = slog.New(o.disk.Handler(o.Log.Handler()))
	defer func() { o.run.Stop(err) }()
	var once sync.Once
	ready := o.Ready
	o.Ready = func(addr string) { once.Do(func() { ready(addr) }) }
	var door *control.Door // opened by the first who serves it
	o.ctl = func() (net.Listener, error) {
		if door == nil {
			l, err := control.Listen(string(h))
			if err != nil {
				return nil, err
			}
			door = control.NewDoor(l)
			context.AfterFunc(ctx, func() { _ = door.Close() }) // who comes later is told that nobody is here
		}
		return door.Listener(), nil
	}
	defer func() {
		if door != nil {
			err = errors.Join(err, door.Close())
		}
	}()
	for {
		c := Pending(h)
		if c == nil {
			err := runOnce(ctx, h, o)
			again, aerr := h.QuarantineIfCorrupt(err, o.Log)
			if aerr != nil {
				return errors.Join(err, aerr)
			}
			if again {
				if ctx.Err() != nil {
					return nil
				}
				continue
			}
			if errors.Is(err, propose.ErrLate) && ctx.Err() == nil {
				o.Log.Warn("this node begins again", "reason", err)
				continue
			}
			if c = cluster.AsFatal(err); c == nil || ctx.Err() != nil {
				return err
			}
		}
		o.Log.Error("this node cannot go on as it is", "reason", c.Reason, "error", c.Err)
		err := h.Guard(func(stop func(error)) error {
			o.stop = stop
			return mend(ctx, h, o, c)
		})
		again, aerr := h.QuarantineIfCorrupt(err, o.Log)
		if aerr != nil || err != nil && !again {
			return errors.Join(err, aerr)
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}

func runOnce(ctx context.Context, h home.Dir, o RunOptions) error {
	cfg, err := h.LoadConfig()
	if err != nil {
		return err
	}
	set, err := conf.Load(string(h))
	if err != nil {
		return err
	}
	n := &Node{
		home: h, cfg: cfg.WithSettings(set), set: set, log: o.Log, now: o.now, started: time.Now(), fatal: make(chan error, 1), ending: make(chan error, 1), spoilt: make(chan *home.CorruptError, 1),
		share: fetch.NewShare(), moves: make(chan moved, 16),
		changes: status.NewNotifier(),
	}
	if o.made != nil {
		o.made(n)
	}
	n.lastEnd = o.run.Start(n.started, o.Log)
	ended := make(chan error, 1)
	go func() { ended <- n.run(ctx, o) }()
	select {
	case err := <-ended:
		select {
		case d := <-n.spoilt: // it may have shown as any other error
			d.Err = errors.Join(d.Err, err)
			return d
		default:
			return h.WithDiskHint(err)
		}
	case err := <-n.fatal:
		return h.AbortError(err)
	}
}
