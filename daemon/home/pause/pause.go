// Package pause decides whether a whole machine is paused, by the user or by a metered connection.
//
// That pause lies over the pauses of single folders, and leaves them as they are when it ends. It is kept in a file of
// the home directory, so that it holds from the first moment after a restart, also in the processes of accepted shares.
package pause

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

// clockCheck is how late a pause may end if the machine has slept, or its clock was set. Timers notice neither.
const clockCheck = 10 * time.Second

// State is the pause of a machine. It is zero if there is none.
type State struct {
	api.Pause
	// Since tells this pause from earlier ones.
	Since time.Time
}

// Paused reports whether there is a pause.
func (s State) Paused() bool { return s.PausedBy != "" }

// record is the content of home.PauseFile.
type record struct {
	// Since is set while the user's pause lasts, and Until if it is timed.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// Metered outlives a disconnection, so that a laptop's sleep does not undo the user's choice.
	Metered connection `json:"metered,omitzero"`
}

// connection is a metered network connection.
type connection struct {
	ID     string    `json:"id"`
	Since  time.Time `json:"since"`
	Active bool      `json:"active"`
	// Allowed is true if the user has resumed syncing on it.
	Allowed bool `json:"allowed"`
}

// Options configures a Machine.
type Options struct {
	// Home is the home directory of the machine, also for the node of a share.
	Home home.Dir
	// Follower is true for the node of a share, which only reads what the machine's daemon has decided.
	Follower bool
	Now      func() time.Time
	Log      *slog.Logger
}

// Switch holds the pause of a machine. It is safe for concurrent use.
type Switch struct {
	opts Options

	mu      sync.Mutex // guards the fields below
	record  record
	changed chan struct{}
}

// Open reads the pause from the home directory.
func Open(o Options) *Switch {
	m := &Switch{opts: o, changed: make(chan struct{})}
	if err := m.reload(); err != nil {
		o.Log.Warn("ignoring the saved pause", "error", err)
	}
	m.expire()
	return m
}

// State returns the present pause.
func (m *Switch) State() State {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch r := m.record; {
	case !r.Since.IsZero():
		return State{Pause: api.Pause{PausedBy: api.PausedByMachine, PausedUntil: r.Until}, Since: r.Since}
	case r.Metered.Active && !r.Metered.Allowed:
		return State{Pause: api.Pause{PausedBy: api.PausedByMetered}, Since: r.Metered.Since}
	}
	return State{}
}

// Changed returns a channel that is closed when the State may have changed.
func (m *Switch) Changed() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changed
}

// IsFollower returns Options.Follower.
func (m *Switch) IsFollower() bool { return m.opts.Follower }

// Set durably pauses the machine, for good if until is zero, or resumes it. Resuming also allows the present metered
// connection. A follower ignores the arguments, and catches up with the machine's daemon.
func (m *Switch) Set(paused bool, until time.Time) error {
	if m.opts.Follower {
		return m.reload()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	next := record{Metered: m.record.Metered}
	if paused {
		next.Since = m.now()
		next.Until = until
	} else if next.Metered.Active {
		next.Metered.Allowed = true
	}
	if err := m.save(next); err != nil {
		return err
	}
	m.publish(next)
	return nil
}

// SetConnection says which network connection is in use, or "" for none, and whether syncing should pause on it.
func (m *Switch) SetConnection(id string, metered bool) {
	m.update(func(r *record) {
		switch {
		case id == "":
			r.Metered.Active = false
		case id == r.Metered.ID:
			r.Metered.Active = metered
		case metered:
			r.Metered = connection{ID: id, Since: m.now(), Active: true}
		default:
			r.Metered = connection{}
		}
	})
}

// Run ends timed pauses until ctx is done.
func (m *Switch) Run(ctx context.Context) {
	for {
		changed := m.Changed()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-m.Alarm(m.State().PausedUntil):
			m.expire()
		}
	}
}

// End returns when a pause of the given length ends if it begins now. That is the zero time for a length of 0.
func (m *Switch) End(length time.Duration) time.Time {
	if length == 0 {
		return time.Time{}
	}
	return m.now().Add(length)
}

// IsOver reports whether a result of End has passed.
func (m *Switch) IsOver(end time.Time) bool { return !end.IsZero() && !m.now().Before(end) }

// Alarm returns a channel that says when to ask IsOver again.
func (m *Switch) Alarm(end time.Time) <-chan time.Time {
	if end.IsZero() {
		return nil
	}
	return time.After(min(end.Sub(m.now()), clockCheck))
}

// now has no monotonic reading, which would leave out the time that the machine sleeps.
func (m *Switch) now() time.Time { return m.opts.Now().Round(0) }

func (m *Switch) expire() {
	m.update(func(r *record) {
		if m.IsOver(r.Until) {
			*r = record{Metered: r.Metered}
		}
	})
}

// update makes a change that nobody has asked for, and that therefore holds even if it cannot be saved.
func (m *Switch) update(change func(*record)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := m.record
	change(&next)
	if next == m.record {
		return
	}
	if err := m.save(next); err != nil {
		m.opts.Log.Warn("shared folders may not follow the machine's pause", "error", err)
	}
	m.publish(next)
}

func (m *Switch) reload() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	var saved record
	if err := home.ReadJSON(m.opts.Home.Path(home.PauseFile), &saved); err != nil {
		return err
	}
	m.publish(saved)
	return nil
}

func (m *Switch) save(r record) error {
	if m.opts.Follower {
		return nil
	}
	if err := home.WriteJSON(m.opts.Home.Path(home.PauseFile), r); err != nil {
		return fmt.Errorf("save the pause: %w", err)
	}
	return nil
}

// publish replaces the record. The caller holds mu.
func (m *Switch) publish(r record) {
	m.record = r
	close(m.changed)
	m.changed = make(chan struct{})
}
