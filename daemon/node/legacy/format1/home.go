// Package format1 converts a home directory of format 1, whose history is keyed by path. No other package reads that
// format.
//
// It converts the metadata, the queued saves and the synced trees, and leaves the rest to the daemon's usual repairs.
// The Raft log is set aside. One node then recovers the cluster, and the others rejoin it. Each rebuilds its chunk
// index from the packs and the synced files.
//
// The old stores are only read through copies, so the program that wrote them can still open them.
package format1

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// NotReadyError means that the home has work left that only the program that wrote it can finish. It is unchanged.
type NotReadyError struct{ Problem string }

// Error implements error.
func (e *NotReadyError) Error() string { return e.Problem }

// DamagedError means that a part of the home is missing or corrupt. The home is unchanged.
type DamagedError struct{ Err error }

// Error implements error.
func (e *DamagedError) Error() string { return e.Err.Error() }

// asDamage returns a *DamagedError if err is about a missing or corrupt store, and err otherwise.
func asDamage(err error) error {
	for _, damage := range []error{fs.ErrNotExist, kv.ErrCorrupt, store.ErrCorrupt, meta.ErrCorrupt} {
		if errors.Is(err, damage) {
			return &DamagedError{err}
		}
	}
	return err
}

// ChooseFirst returns the name of the member whose history the cluster continues. It must be one of members.
type ChooseFirst func(members []string) (string, error)

// Result describes what Convert did.
type Result struct {
	// OldStores is the directory with the replaced stores. It is empty if nothing was converted.
	OldStores string
	// First is the name of the member that goes first. It is empty if the cluster has no other member.
	First string
	// Rejoins is true if First is another member.
	Rejoins bool
}

// switching is the version in node.json while the stores are being replaced. No daemon accepts it.
const switching = -1

// config is the content of node.json.
type config struct {
	Version int `json:"version"`
	home.Config
}

// conversion holds the state of one Convert call.
type conversion struct {
	home        home.Dir
	staged      home.Dir // has the new stores until they are installed
	kept        home.Dir // gets the old stores
	self        id.Node
	config      config
	folders     []mappings.Mapping
	chooseFirst ChooseFirst
	result      Result
}

// IsNeeded reports whether the home directory dir has format 1, or its conversion is unfinished.
func IsNeeded(dir string) bool { return errors.Is(home.Dir(dir).CheckFormat(), home.ErrOldFormat) }

// Convert converts the home directory of a stopped node, and does nothing if it has a later format. It calls
// chooseFirst if the cluster has several members. After an error or a crash it can be repeated.
func Convert(ctx context.Context, dir string, chooseFirst ChooseFirst) (Result, error) {
	h := home.Dir(dir)
	release, err := h.Lock()
	if errors.Is(err, home.ErrLocked) {
		return Result{}, &NotReadyError{"its daemon is still running"}
	}
	if err != nil {
		return Result{}, err
	}
	defer release()
	if !IsNeeded(dir) {
		return Result{}, nil
	}
	c := conversion{home: h, staged: home.Dir(h.Path("migrating")), kept: home.Dir(h.Path("format-1")), chooseFirst: chooseFirst}
	if err := c.run(ctx); err != nil {
		return Result{}, err
	}
	if c.result.Rejoins {
		return c.result, nil
	}
	ctx, cancel := context.WithTimeout(ctx, recoverTimeout)
	defer cancel()
	return c.result, rejoin.Resume(ctx, h)
}

// recoverTimeout limits how long Convert tries to recover the cluster. The daemon finishes the work otherwise.
const recoverTimeout = 20 * time.Second

func (c *conversion) run(ctx context.Context) error {
	if err := home.ReadJSON(c.home.ConfigFile(), &c.config); err != nil {
		return err
	}
	identity, err := transport.LoadIdentity(c.home.IdentityDir())
	if err != nil {
		return err
	}
	c.self = identity.ID()
	if c.config.Version == switching {
		if err := c.chooseRole(); err != nil {
			return err
		}
		return c.install()
	}
	hasRun := exists(c.home.MetaDir()) || exists(c.home.LocalDir()) || exists(c.home.RaftDir())
	if !hasRun {
		return c.home.SaveConfig(c.config.Config)
	}
	if c.folders, err = mappings.Read(c.home); err != nil {
		return &DamagedError{err}
	}
	if err := c.checkStopped(); err != nil {
		return err
	}
	err = diskguard.Run(c.home, func(fatal func(error)) error { return c.stage(ctx, fatal) })
	if err != nil {
		return errors.Join(asDamage(err), fileops.RemoveAll(string(c.staged)))
	}
	if err := c.beginSwitch(); err != nil {
		return err
	}
	return c.install()
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// chooseRole decides whether this node recovers the cluster or rejoins it.
func (c *conversion) chooseRole() error {
	if len(c.config.Members) < 2 {
		return nil
	}
	var names []string
	var ownName string
	for _, member := range c.config.Members {
		names = append(names, member.Name)
		if member.ID == c.self {
			ownName = member.Name
		}
	}
	first, err := c.chooseFirst(names)
	if err != nil {
		return err
	}
	c.result.First = first
	c.result.Rejoins = first != ownName
	return nil
}

// checkStopped refuses a node that has left work unfinished outside its stores.
func (c *conversion) checkStopped() error {
	if exists(c.kept.MetaDir()) {
		return fmt.Errorf("%s is left from an earlier conversion; move it away", c.kept)
	}
	if _, crashed := api.ReadLastRun(string(c.home)); crashed {
		return &NotReadyError{"its daemon did not stop cleanly"}
	}
	if exists(c.home.Path(home.RecoveringFile)) || exists(c.home.Path(home.NextIdentityDir)) {
		return &NotReadyError{"a rejoin or recovery is unfinished"}
	}
	for _, f := range c.folders {
		for _, journals := range []string{"/tmp/intents-*", "/kept/*.batch"} {
			found, _ := fs.Glob(os.DirFS(f.Root), id.ReservedName+journals) // Only a malformed pattern is an error.
			if len(found) > 0 {
				return &NotReadyError{fmt.Sprintf("recently replaced files in %q have not been checked for late writes yet", f.Root)}
			}
		}
	}
	return nil
}

// stage writes the new stores, and changes nothing else.
func (c *conversion) stage(ctx context.Context, fatal func(error)) error {
	if err := fileops.RemoveAll(string(c.staged)); err != nil {
		return err
	}
	state, err := readLocal(c.home.LocalDir(), c.staged.Path("copy"), fatal)
	if err != nil {
		return err
	}
	if err := state.addSettings(c.folders); err != nil {
		return err
	}
	if len(state.members.Nodes) > 0 {
		c.config.Members = state.members.Nodes
	}
	if err := c.chooseRole(); err != nil {
		return err
	}
	for _, dir := range append(c.home.Branches(), c.home.MetaDir()) {
		var finish func(*converted) error
		if dir == c.home.MetaDir() {
			finish = func(m *converted) error { return state.addTo(m, c.self, c.staged.LocalDir(), fatal) }
		}
		if err := convertStore(ctx, dir, c.staged.Path(filepath.Base(dir)), fatal, finish); err != nil {
			return err
		}
	}
	return nil
}

// beginSwitch marks the home as half converted. Until then, the program that wrote it can still use it.
func (c *conversion) beginSwitch() error {
	original, err := os.ReadFile(c.home.ConfigFile())
	if err != nil {
		return err
	}
	if err := os.MkdirAll(string(c.kept), 0o700); err != nil {
		return err
	}
	if err := atomicfile.Write(c.kept.ConfigFile(), original, 0o600); err != nil {
		return err
	}
	if err := c.sync(); err != nil {
		return err
	}
	c.config.Version = switching
	c.config.First = false
	return home.WriteJSON(c.home.ConfigFile(), c.config)
}

// install replaces the stores with the staged ones. Every step can be repeated.
func (c *conversion) install() error {
	if err := os.MkdirAll(string(c.staged), 0o700); err != nil {
		return err
	}
	if err := c.move("raft", c.home, c.kept); err != nil {
		return err
	}
	stores, err := os.ReadDir(string(c.staged))
	if err != nil {
		return err
	}
	for _, s := range stores {
		if err := c.move(s.Name(), c.home, c.kept); err != nil {
			return err
		}
		if err := c.move(s.Name(), c.staged, c.home); err != nil {
			return err
		}
	}
	if err := c.recordRole(); err != nil {
		return err
	}
	if err := c.sync(); err != nil {
		return err
	}
	if err := fileops.Remove(string(c.staged)); err != nil {
		return err
	}
	c.result.OldStores = string(c.kept)
	return c.home.SaveConfig(c.config.Config)
}

// move durably moves an entry to another directory, unless an earlier attempt has.
func (c *conversion) move(name string, from, to home.Dir) error {
	if !exists(from.Path(name)) {
		return nil
	}
	if err := fileops.Rename(from.Path(name), to.Path(name)); err != nil {
		return err
	}
	return c.sync()
}

// recordRole makes the next start recover the cluster or rejoin it. An interrupted attempt may have recorded the other role.
func (c *conversion) recordRole() error {
	for _, name := range []string{home.RecoveringFile, home.NextIdentityDir} {
		if err := fileops.RemoveAll(c.home.Path(name)); err != nil {
			return err
		}
	}
	const why = "its home directory was converted"
	if c.result.Rejoins {
		_, err := rejoin.Begin(c.home, why)
		return err
	}
	return rejoin.BeginRecover(c.home, &cluster.FatalError{Remedy: cluster.Recover, Reason: why})
}

// sync makes a step durable.
func (c *conversion) sync() error {
	for _, dir := range []home.Dir{c.kept, c.home, c.staged} {
		if err := atomicfile.SyncDir(string(dir)); err != nil {
			return err
		}
	}
	return failpoint.Hit("format1/step")
}
