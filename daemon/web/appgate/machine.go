package appgate

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	// machineNote is the key of the machineState in the local store.
	machineNote = "apps"
	// maxPause is the longest stop after which a machine is still sure that it was not restored. maxReboot is the longest in
	// which an app is unlikely to have quit, started, synced with a later state and crashed.
	maxPause, maxReboot = 2 * time.Minute, 15 * time.Minute
	// maxEras limits machineState.Eras. A cookie from an era that has dropped out proves its restore once more.
	maxEras = 16
)

// machineState is what all apps share. It is zero, and not stored, until the first app is admitted.
type machineState struct {
	// Key signs cookies, so that an app cannot make up a restore.
	Key    string `json:"key"`
	Doubts doubts `json:"doubts"`
	// Eras has a random name for the time since the last proven restore, and then those of the times before.
	Eras []string `json:"eras"`
	// Stop is zero while the machine runs, and after a crash.
	Stop stopMark `json:"stop,omitzero"`
}

func (s *machineState) era() string { return s.Eras[0] }

// doubts has random names for the last starts that may have followed a restore.
type doubts struct {
	// Reboot is for a short, clean stop. Any cookie can settle that, and Gap only one that cannot be out of date.
	Reboot string `json:"reboot"`
	Gap    string `json:"gap"`
}

// stopMark describes a clean stop.
type stopMark struct {
	At time.Time `json:"at"`
	// Original identifies the very file home.StoppedFile. No copy of the home has the same value.
	Original string `json:"original"`
	// Boot counts because a machine without a clock of its own resumes at the time that its disk remembers.
	Boot string `json:"boot"`
}

// after returns the doubts of a machine that made the mark stop, and that reads the mark start now.
func (d doubts) after(stop, start stopMark) doubts {
	elapsed := start.At.Sub(stop.At)
	isOriginal := stop.Original != "" && stop.Original == start.Original
	switch {
	case !isOriginal, elapsed < 0, elapsed >= maxReboot:
		d.Gap = rand.Text()
	case stop.Boot != start.Boot, elapsed >= maxPause:
		d.Reboot = rand.Text()
	}
	return d
}

// readMark returns a mark without an Original if the file cannot be read.
func readMark(h home.Dir) stopMark {
	mark := stopMark{At: time.Now().UTC(), Boot: vfs.BootID(string(h))}
	dir, err := vfs.OpenReal(string(h))
	if err != nil {
		return mark
	}
	defer dir.Close()
	if st, err := dir.Lstat(home.StoppedFile); err == nil && st.Kind == vfs.File {
		mark.Original = fmt.Sprint(st.Ino, " ", st.CTime)
	}
	return mark
}

// noteStart decides whether this start is in doubt. The decision is stored, so that a quick restart cannot end the
// doubt before an app has called.
func (g *Gate) noteStart() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	var state machineState
	if found, err := g.opts.Local.ReadNote(machineNote, &state); err != nil || !found {
		return err
	}
	state.Doubts = state.Doubts.after(state.Stop, readMark(g.opts.Home))
	state.Stop = stopMark{}
	return g.setMachine(state)
}

// noteStop leaves the mark of a clean stop. If that fails, the next start is merely in doubt.
func (g *Gate) noteStop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.machine.Key == "" || os.WriteFile(g.opts.Home.Path(home.StoppedFile), []byte(rand.Text()), 0o600) != nil {
		return
	}
	state := g.machine
	state.Stop = readMark(g.opts.Home)
	_ = g.setMachine(state)
}

// beginFirstEra creates the machine's state, unless it has one. The caller must hold mu.
func (g *Gate) beginFirstEra() error {
	if g.machine.Key != "" {
		return nil
	}
	return g.setMachine(machineState{Key: rand.Text(), Eras: []string{rand.Text()}})
}

// noteRestore renews every app's fingerprint and tells the owner, because a cookie from the given era names history
// that is gone. It does nothing if that era has already been ended in this way. The caller must hold mu.
func (g *Gate) noteRestore(era, app string) error {
	if slices.Index(g.machine.Eras, era) > 0 {
		return nil
	}
	state := g.machine
	state.Eras = slices.Compact(slices.Concat([]string{rand.Text(), era}, state.Eras))
	state.Eras = state.Eras[:min(len(state.Eras), maxEras)]
	if err := g.setMachine(state); err != nil {
		return err
	}
	g.opts.Raise(reason.RestoreSeenByApp(app, time.Now()))
	return nil
}

// setMachine durably replaces the machine's state. The caller must hold mu.
func (g *Gate) setMachine(state machineState) error {
	if err := g.writeNote(machineNote, state, true); err != nil {
		return err
	}
	g.machine = state
	return nil
}

func (g *Gate) writeNote(name string, value any, durably bool) error {
	data, err := json.Marshal(value)
	if err == nil {
		err = g.opts.Local.SetNote(name, data, durably)
	}
	if err != nil {
		return fmt.Errorf("record what apps have seen: %w", err)
	}
	return nil
}
