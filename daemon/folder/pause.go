package folder

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/daemon/control/render"
	"github.com/lockstep-sync/lockstep/daemon/local"
)

// ErrPaused is why a paused folder is not waited for, and takes no commands.
var ErrPaused = errors.New("the folder is paused on this node")

// rest is what an engine does that was made for a paused folder: nothing is watched,
// proposed or brought. History goes on in the state machine, and the next engine finds
// by a full scan and a comparison with the head what came meanwhile on both sides,
// which is what it does after every start. Only what is committed by location is
// still packed, for that is about history's bytes.
func (e *Engine) rest(ctx context.Context) error {
	if err := e.loadHeld(); err != nil { // for status
		return err
	}
	e.st.set(StatePaused)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return e.packLoop(ctx) })
	g.Go(func() error { return e.takeOverLoop(ctx) })
	return g.Wait()
}

// Paused reports whether the engine was made for a paused folder.
func (e *Engine) Paused() bool { return e.o.Paused }

// HeldError says that deletions wait for the user.
type HeldError struct{ Held local.Held }

// Error implements error.
func (e *HeldError) Error() string { return render.Message(HeldReason(e.Held)) }

// HeldReason describes deletions that are held by the mass-delete guard.
func HeldReason(h local.Held) *reason.Reason {
	return &reason.Reason{Code: reason.MassDelete, Count: h.Deletes, Total: h.Paths}
}

// Stopped says at once why there is nothing to wait for: the folder is paused, or
// deletions are held. It is nil where waiting makes sense.
func (e *Engine) Stopped() error {
	if e.o.Paused {
		return ErrPaused
	}
	if err := e.recountHeld(); err != nil {
		return err
	}
	e.st.mu.Lock()
	defer e.st.mu.Unlock()
	if h := e.st.held; h != nil {
		return &HeldError{*h}
	}
	return e.st.ended
}
