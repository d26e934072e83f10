package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control/render"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

const (
	knownTimeKey = "time" // a note in the local store: knownTime
	// clockLeap is by how much a clock may differ from what the node knows and be believed at
	// once: machines are off at night. History may go too early by as much.
	clockLeap = 24 * time.Hour
	// clockWait is for how long a node runs with a clock that differs by more before it goes by
	// it: a person, or a time server, has a day to set it.
	clockWait = 24 * time.Hour
)

// knownTime is what a node knows of the time, whatever its clock shows after a start.
type knownTime struct {
	// Time is the last that was believed, and moves on while the node runs.
	Time time.Time `json:"time"`
	// Shown is what the clock shows instead, zero if it is believed. Where it leaps again and
	// again, as that of a machine that is on for an hour a week, it is the first of those.
	Shown time.Time `json:"shown,omitzero"`
	// Ran is for how long the node has run since it showed that.
	Ran time.Duration `json:"ran,omitempty"`
}

// pass takes in that the node has run for some time, and what the clock shows now. confirmed
// says that another member's clock does not show less.
func (k knownTime) pass(ran time.Duration, now time.Time, confirmed bool) knownTime {
	known, shown, waited := k.Time.Add(ran), k.Shown.Add(ran), k.Ran+ran
	switch {
	case confirmed, k.Time.IsZero(), now.Sub(known).Abs() <= clockLeap:
		return knownTime{Time: now}
	case k.Shown.IsZero(), now.Before(shown.Add(-clockLeap)):
		return knownTime{Time: known, Shown: now}
	case now.Before(shown.Add(clockLeap)):
		shown = now
	}
	if waited >= clockWait {
		return knownTime{Time: shown}
	}
	return knownTime{Time: known, Shown: shown, Ran: waited}
}

// timekeeper keeps the known time while the node runs.
type timekeeper struct {
	mu     sync.Mutex // guards the rest
	known  knownTime
	looked time.Time // when known was true: how long ago that is no setting of the clock changes
}

// loadTime reads what the node knew of the time when it last ran, or else goes by its newest
// commit. No new one may have been applied since the start: its stamp may be the wrong clock's.
func (n *Node) loadTime() error {
	if found, err := home.ReadNote(n.local, knownTimeKey, &n.time.known); errors.Is(err, home.ErrBadNote) {
		n.log.Warn("it is not known when this node last ran", "error", err)
		n.time.known = knownTime{}
	} else if found || err != nil {
		return err
	}
	v := n.machine.View()
	all, err := v.Folders()
	for _, f := range all {
		head, herr := v.Head(f.ID)
		if err = errors.Join(err, herr); head.Revision > 0 && head.Time.After(n.time.known.Time) {
			n.time.known.Time = head.Time
		}
	}
	if err = errors.Join(err, v.Close()); err != nil || n.time.known.Time.IsZero() {
		return err
	}
	return n.noteTime(true)
}

// noteTime writes down what the node knows of the time.
func (n *Node) noteTime(sync bool) error {
	n.time.mu.Lock()
	defer n.time.mu.Unlock()
	note, err := json.Marshal(n.time.known)
	if err != nil {
		return fmt.Errorf("keep which time is known: %w", err)
	}
	return n.local.SetNote(knownTimeKey, note, sync)
}

// keepTime looks at the clock, and writes down what the node knows. The notice is earliest's.
func (n *Node) keepTime(now time.Time) (notice string) {
	_, notice = n.earliest(now)
	if err := n.noteTime(false); err != nil {
		n.log.Warn("look at the clock", "error", err)
	}
	return notice
}

// earliest is the time by which history is dropped: now, or where members that are online
// have an earlier one, theirs. A clock that is ahead must not make history look old: where
// nobody is online, and it has leapt, it is the time that this node knows, and notice says so.
func (n *Node) earliest(now time.Time) (at time.Time, notice string) {
	ahead, heard := time.Duration(0), false
	for _, m := range n.members.Nodes() {
		if c, ok := n.peers.Clock(m); ok && n.peers.Online(m) {
			ahead, heard = min(ahead, c.Ahead), true
		}
	}
	at = now.Add(ahead).Round(0) // what the clock shows, not how long it has run
	n.time.mu.Lock()
	defer n.time.mu.Unlock()
	ran := time.Duration(0)
	if !n.time.looked.IsZero() {
		ran = max(0, now.Sub(n.time.looked))
	}
	n.time.known, n.time.looked = n.time.known.pass(ran, at, heard), now
	k := n.time.known
	if !k.Time.Before(at) {
		return at, ""
	}
	return k.Time, fmt.Sprintf("this machine's clock is %d days ahead of what this node knows, and no other member is online to confirm it: "+
		"until the node has run for %s more, revisions are as old as they were on %s; if the clock is wrong, set it",
		at.Sub(k.Time)/(24*time.Hour), render.Duration((clockWait - k.Ran).Round(time.Minute)), k.Time.Local().Format(time.DateOnly))
}
