package peers

import (
	"context"
	"errors"
	"maps"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// ErrPaused is the reason why a transfer has ended if one of its two machines has paused the folder.
var ErrPaused = errors.New("the folder is paused")

// Pauses knows which folders are paused on this node. For those of other nodes, see Presence.PausedOn.
// It is safe for concurrent use.
type Pauses struct {
	watchers *watchers

	mu      sync.Mutex
	folders map[id.Folder]pauseState
	// machine applies to the folders that are not in decided, such as those that this node only stores or mounts.
	machine bool
	decided map[id.Folder]bool
}

func newPauses(w *watchers) *Pauses {
	return &Pauses{watchers: w, folders: make(map[id.Folder]pauseState), decided: make(map[id.Folder]bool)}
}

// pauseState says whether a folder is paused on this node. Each change replaces it.
type pauseState struct {
	paused bool
	// lasts ends when the state is replaced.
	lasts context.Context
	end   context.CancelFunc
}

func newPauseState(paused bool) pauseState {
	lasts, end := context.WithCancel(context.Background())
	return pauseState{paused: paused, lasts: lasts, end: end}
}

// SetPaused pauses or resumes the transfers of a folder's objects, to and from this node. Pausing also
// ends those that are under way. To pulls, it is as if all sources were offline.
func (p *Pauses) SetPaused(folder id.Folder, paused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.decided[folder] = true
	p.setLocked(folder, paused)
}

// Forget undoes SetPaused, so that the folder follows the machine.
func (p *Pauses) Forget(folder id.Folder) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.decided, folder)
	p.setLocked(folder, p.machine)
}

// SetMachinePaused is SetPaused for all folders for which that was not called. It reports whether this is a change.
func (p *Pauses) SetMachinePaused(paused bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed := p.machine != paused
	p.machine = paused
	for folder := range p.folders {
		if !p.decided[folder] {
			p.setLocked(folder, paused)
		}
	}
	return changed
}

// MachinePaused returns what SetMachinePaused has set.
func (p *Pauses) MachinePaused() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.machine
}

func (p *Pauses) setLocked(folder id.Folder, paused bool) {
	old := p.pauseLocked(folder)
	if old.paused == paused {
		return
	}
	p.folders[folder] = newPauseState(paused)
	old.end()
	p.watchers.notify()
}

func (p *Pauses) pause(folder id.Folder) pauseState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pauseLocked(folder)
}

func (p *Pauses) pauseLocked(folder id.Folder) pauseState {
	state, ok := p.folders[folder]
	if !ok {
		state = newPauseState(p.machine)
		p.folders[folder] = state
	}
	return state
}

// Paused reports whether a folder is paused on this node.
func (p *Pauses) Paused(folder id.Folder) bool { return p.pause(folder).paused }

// UntilPaused returns a context that ends, with the cause ErrPaused, once a folder is paused on this node.
func (p *Pauses) UntilPaused(ctx context.Context, folder id.Folder) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	state := p.pause(folder)
	if state.paused {
		cancel(ErrPaused)
	}
	stop := context.AfterFunc(state.lasts, func() { cancel(ErrPaused) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// AwaitResumed waits while a folder is paused on this node.
func (p *Pauses) AwaitResumed(ctx context.Context, folder id.Folder) error {
	state := p.pause(folder)
	if !state.paused {
		return nil
	}
	select {
	case <-state.lasts.Done():
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// PausedHere reports whether a folder is paused on this node.
func (p *Presence) PausedHere(folder id.Folder) bool { return p.isPaused(folder) }

// PausedOn reports whether a folder is paused on a member, as of its last heartbeat.
func (p *Presence) PausedOn(node id.Node, folder id.Folder) bool {
	if node == p.transport.Self() {
		return p.isPaused(folder)
	}
	last, _ := p.Last(node)
	return last.hasPaused(folder)
}

func (h Heartbeat) hasPaused(folder id.Folder) bool {
	if state, syncs := h.folder(folder); syncs {
		return state.Paused
	}
	return h.Paused
}

// CanAsk reports whether a member is online, and neither it nor this node has paused the folder.
func (p *Presence) CanAsk(node id.Node, folder id.Folder) bool {
	return p.Online(node) && !p.isPaused(folder) && !p.PausedOn(node, folder)
}

// pausedFolders returns the folders that the sender has paused.
func (h Heartbeat) pausedFolders() map[id.Folder]bool {
	paused := map[id.Folder]bool{}
	for _, state := range h.Folders {
		if state.Paused {
			paused[state.Folder] = true
		}
	}
	return paused
}

// samePauses reports whether two heartbeats have the same folders paused.
func samePauses(a, b Heartbeat) bool {
	return a.Paused == b.Paused && maps.Equal(a.pausedFolders(), b.pausedFolders())
}

// stopPausedRequests ends the requests to peers that have paused the folder. Such a peer stops writing,
// but its kernel would go on sending the megabytes that it has buffered.
func (l *pull) stopPausedRequests() {
	for f := range l.requests {
		if l.objects.presence.PausedOn(l.members[f.member].source.node, l.folder) {
			f.stop(ErrPaused)
		}
	}
}
