package node

import (
	"context"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/home/pause"
	"github.com/lockstep-sync/lockstep/daemon/home/quarantine"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/status"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// environment is what every layer may use: who this node is, its settings, and the ways to stop it.
// It is complete before the first layer is built.
type environment struct {
	home     home.Dir
	watch    *home.Watch
	cfg      home.Config
	settings config.Config // config.toml
	live     *config.Live  // for the settings that apply at once
	ident    *transport.Identity
	self     id.Node
	log      *slog.Logger
	now      func() time.Time
	started  time.Time
	role     role
	pause    *pause.Switch
	metered  *meteredRule
	// changes is how any layer says that the status may have changed.
	changes *status.Notifier

	// Callbacks that cannot return an error use these to stop the node.
	failed  signal[error]                    // stops it in order
	corrupt signal[*quarantine.CorruptError] // also quarantines a store
	fatal   func(error)                      // abandons or interrupts it; see diskguard.Guard.Run
}

// loadIdentity sets ident and self.
func (env *environment) loadIdentity() error {
	ident, err := transport.LoadIdentity(env.home.IdentityDir())
	if err != nil {
		return err
	}
	env.ident = ident
	env.self = ident.ID()
	return nil
}

// guardHome abandons the node if its home directory is lost before ctx is done. An orderly shutdown could hang,
// because the stores retry the files that they cannot write.
func (env *environment) guardHome(ctx context.Context) {
	if err := env.watch.AwaitLoss(ctx); err != nil {
		env.fatal(err)
	}
}

// reportCorruption returns the callback with which an open store stops the node and has itself quarantined.
func (env *environment) reportCorruption(part string) func(error) {
	return func(err error) { env.corrupt.send(&quarantine.CorruptError{Part: part, Err: err}) }
}

// initialMembers returns the inviter's member list, including this node.
func (env *environment) initialMembers() []command.NodeRecord {
	out := append([]command.NodeRecord(nil), env.cfg.Members...)
	for _, r := range out {
		if r.ID == env.self {
			return out
		}
	}
	return append(out, command.NodeRecord{ID: env.self, Name: env.cfg.Name, Address: env.cfg.Advertise})
}

// fromHome resolves a path in the settings, which may be empty.
func (env *environment) fromHome(path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(string(env.home), path)
}

// spoolDir returns the directory for the uploads that do not outlast a restart.
func (env *environment) spoolDir() string { return filepath.Join(env.home.ScratchDir(), "uploads") }

// uploadBytes returns how many bytes have arrived of the uploads that are not complete.
func (env *environment) uploadBytes() (bytes int64) {
	for _, dir := range []string{env.home.Path(home.OwnUploadsDir), env.home.Path(home.SharedUploadsDir), env.spoolDir()} {
		bytes += resumable.DataSize(dir)
	}
	return bytes
}

// signal is a channel of capacity 1 that keeps the first value sent to it.
type signal[T any] chan T

// send never blocks.
func (s signal[T]) send(v T) {
	select {
	case s <- v:
	default:
	}
}
