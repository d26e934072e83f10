package control

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"time"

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

// Explain says how it ended, for somebody on a machine whose present run is boot.
func (r LastRun) Explain(boot string) string {
	switch {
	case r.Ended != "":
		return "ended by itself: " + firstLine(r.Ended)
	case r.Boot != boot && r.Boot != "" && boot != "":
		return "was cut short: the machine lost its power, or the home its disk"
	}
	return "was killed, or crashed"
}

// lastEnd explains why there is no daemon.
func lastEnd(home string) string {
	r, ok := ReadLastRun(home)
	if !ok {
		return ""
	}
	return fmt.Sprintf("; the last one, of %s, %s", r.Started.Local().Format("2006-01-02 15:04"), r.Explain(""))
}
