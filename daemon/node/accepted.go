package node

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/node/memory"
	"github.com/lockstep-sync/lockstep/daemon/share/accepted"
)

// shareHeapLimit is the live heap, in bytes, at which the process of a share gives up. Only a hostile
// owner brings it near that.
const shareHeapLimit = 2 << 30

// startShares starts the shares that this machine has accepted. They outlive each run of its node.
func (d *daemon) startShares() *accepted.Set {
	run := runShare
	if d.opts.ShareCommand != nil {
		run = accepted.InChildProcess(d.opts.ShareCommand)
	}
	return accepted.Start(accepted.Options{
		Home: d.home, Accept: AcceptShare, Run: run, Event: d.recordEvent, Log: d.opts.Log,
		PauseChanged: d.pause.Changed,
		Connect:      func(dir string) api.Service { return api.NewClient(dir) },
	})
}

// recordEvent adds a share's event to those of the node, if that has run.
func (d *daemon) recordEvent(e api.Event) {
	if observer := d.observer.Load(); observer != nil {
		observer.Record(e)
	}
}

// runShare is an accepted.RunFunc that uses this process.
func runShare(ctx context.Context, dir string, log *slog.Logger, ready func()) error {
	return Run(ctx, RunOptions{Home: dir, Log: log, Ready: func(string) { ready() }})
}

// ServeShare is the main function of a process that RunOptions.ShareCommand has started for the home
// directory dir. log must write JSON to stderr.
func ServeShare(ctx context.Context, dir string, log *slog.Logger) error {
	abort := make(signal[error], 1)
	memory.Confine(ctx, shareHeapLimit, func() {
		abort.send(fmt.Errorf("it needs more than %s of memory", FormatSize(shareHeapLimit)))
	})
	return accepted.ServeParent(ctx, dir, log, runShare, abort)
}

// continueAlone gives a machine that has left its cluster a new one of its own, if it has shares. They need
// a node that reports on them. previous is the configuration of the node that has left, or zero.
func (d *daemon) continueAlone(previous home.Config) bool {
	if !accepted.Exist(d.home) {
		return false
	}
	err := Init(InitOptions{Home: string(d.home), Name: previous.Name, Listen: previous.Listen})
	if err != nil {
		d.log.Error("cannot set this machine up again for its shared folders", "error", err)
	}
	return err == nil
}
