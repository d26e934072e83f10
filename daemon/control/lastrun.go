package control

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

// LastRun is what a daemon leaves in its home's lock file: from its start on, and after an end
// that nobody asked for. The next daemon, and commands while there is none, say what happened.
type LastRun struct {
	Started time.Time `json:"started"`
	// Boot names the run of the machine and the mount of the home's disk: see vfs.Boot.
	Boot string `json:"boot,omitempty"`
	// Ended is the error that the daemon ended with.
	Ended string `json:"ended,omitempty"`
}

// LockPath is the file that a home's daemon keeps locked.
func LockPath(home string) string { return filepath.Join(home, "lock") }

// ReadLastRun returns what the last daemon left, or the one that runs. ok is false after an end
// in order, and where nothing is known.
func ReadLastRun(home string) (r LastRun, ok bool) {
	b, err := atomicfile.ReadSmall(LockPath(home))
	if err != nil || json.Unmarshal(bytes.TrimRight(b, " \n"), &r) != nil {
		return LastRun{}, false
	}
	return r, !r.Started.IsZero()
}

// Reason reports how the run ended. boot is the current value of vfs.Boot, or ""
// if that is unknown.
func (r LastRun) Reason(boot string) *reason.Reason {
	switch {
	case r.Ended != "":
		firstLine, _, _ := strings.Cut(r.Ended, "\n")
		return &reason.Reason{Code: reason.DaemonFailed, Detail: firstLine}
	case r.Boot != boot && r.Boot != "" && boot != "":
		return reason.New(reason.DaemonLostPower)
	}
	return reason.New(reason.DaemonKilled)
}
