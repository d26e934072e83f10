package manager

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/daemon/home/pause"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// RegistryOptions holds the dependencies of a Registry.
type RegistryOptions struct {
	Home    home.Dir
	Machine *meta.StateMachine
	Local   *local.DB
	Chunks  *chunks.Store
	Pause   *pause.Switch
	Log     *slog.Logger
}

// Registry knows the folders of a node and their current engines. It is what the rest of the daemon uses to
// find them, while only a Manager adds, replaces and removes them. It is safe for concurrent use.
type Registry struct {
	home    home.Dir
	machine *meta.StateMachine
	local   *local.DB
	chunks  *chunks.Store
	pause   *pause.Switch
	log     *slog.Logger

	recreated chan struct{} // closed by RecreateMissing

	mu   sync.Mutex // guards live, and the engine of each runner
	live map[id.Folder]*runner
}

// NewRegistry returns a Registry without engines. Manager.Load registers them.
func NewRegistry(o RegistryOptions) *Registry {
	return &Registry{
		home: o.Home, machine: o.Machine, local: o.Local, chunks: o.Chunks, pause: o.Pause, log: o.Log,
		recreated: make(chan struct{}),
		live:      make(map[id.Folder]*runner),
	}
}

// Engine returns a folder's current engine, or nil if it is not synced on this node.
func (r *Registry) Engine(f id.Folder) *folder.Engine {
	r.mu.Lock()
	defer r.mu.Unlock()
	if run := r.live[f]; run != nil {
		return run.engine
	}
	return nil
}

// Engines returns a snapshot of the current engines.
func (r *Registry) Engines() map[id.Folder]*folder.Engine {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make(map[id.Folder]*folder.Engine, len(r.live))
	for f, run := range r.live {
		out[f] = run.engine
	}
	return out
}

// runner returns nil if the folder is not synced on this node.
func (r *Registry) runner(f id.Folder) *runner {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.live[f]
}

// insert makes a folder visible, unless it already is.
func (r *Registry) insert(run *runner) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if other := r.live[run.id]; other != nil {
		return fmt.Errorf("folder %s is already synced at %s", run.id, other.root)
	}
	r.live[run.id] = run
	return nil
}

// replace swaps a folder's runner in one step, so that the folder never appears to be missing.
func (r *Registry) replace(run *runner) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.live[run.id] = run
}

// renewEngine gives run a new engine, unless run has been removed or replaced.
func (r *Registry) renewEngine(run *runner) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.live[run.id] == run {
		run.engine = folder.New(run.options)
	}
}

// remove returns the runner that the folder had, or nil.
func (r *Registry) remove(f id.Folder) *runner {
	r.mu.Lock()
	defer r.mu.Unlock()
	run := r.live[f]
	delete(r.live, f)
	return run
}

// ResumeRemounted replaces the halted engines whose roots are back, without waiting for their backoff.
// It returns early if ctx is done.
func (r *Registry) ResumeRemounted(ctx context.Context) {
	r.mu.Lock()
	live := maps.Clone(r.live)
	r.mu.Unlock()
	for f, e := range r.Engines() {
		for live[f] != nil && r.Engine(f) == e && e.RootReturned() && diskguard.CheckSpace(r.home) == nil {
			select {
			case live[f].retry <- struct{}{}:
			case <-time.After(10 * time.Millisecond): // The engine is being replaced.
			case <-ctx.Done():
				return
			}
		}
	}
}

// States returns each folder's progress for heartbeats. Unknown progress is reported as
// revision 0, because peers do not wait for a folder that is omitted.
func (r *Registry) States() []peers.FolderState {
	out := r.pendingStates()
	engines := r.Engines()
	out = slices.DeleteFunc(out, func(st peers.FolderState) bool { return engines[st.Folder] != nil })
	for f, e := range engines {
		head, onDisk, err := e.Inspect().Progress()
		if err != nil {
			r.log.Warn("cannot read folder head for heartbeat", "folder", f, "error", err)
		}
		st := peers.FolderState{Folder: f, Revision: head.Revision, Hash: head.Hash, Applied: onDisk}
		st.Blocked, st.NoSpace = e.Inspect().Lacking()
		st.Halted = e.Halted()
		st.Paused = e.Paused()
		st.Partial = e.Inspect().Part()
		st.Subset = !e.Whole()
		st.Problems = reportProblems(e.Inspect().Problems(peers.SampleSize))
		out = append(out, st)
	}
	return out
}

// Mapped reports whether the folder is in the local store. It assumes so on error.
func (r *Registry) Mapped(f id.Folder) bool {
	mappings, err := r.local.Folders()
	return err != nil || slices.ContainsFunc(mappings, func(mapping local.Folder) bool { return mapping.ID == f })
}

// saveMappings updates folders.json. A failure is only logged, because the next start writes it
// again.
func (r *Registry) saveMappings() {
	v := r.machine.View()
	defer v.Close()
	all, _ := v.Folders() // The saved names remain.
	names := make(map[id.Folder]string)
	for _, f := range all {
		names[f.ID] = f.Name
	}
	if err := mappings.Save(r.home, r.local, names); err != nil {
		r.log.Warn("cannot update folders.json", "error", err)
	}
}

// Offer returns this node's offer to keep the history of f. A node that syncs only part of f does
// so to save space, and makes no offer unless it has history=full.
func (r *Registry) Offer(f id.Folder) command.Offer {
	set, err := r.local.Settings(f)
	switch {
	case err != nil || r.Engine(f) == nil || set.History == HistoryThin:
		return command.OfferNone
	case set.History != "":
		return command.OfferFull
	case set.Only != "":
		return command.OfferNone
	}
	return command.OfferAuto
}
