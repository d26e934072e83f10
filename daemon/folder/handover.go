package folder

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/meta"
)

// InstallState says whether a folder has installed what other machines have saved. Entries that wait for
// a commit or for the user do not count.
type InstallState uint8

// Install states.
const (
	Installing InstallState = iota // it is starting, planning, downloading or installing
	Stalled                        // what remains cannot be installed for now, as when content or space is lacking
	Installed
)

// InstallState returns the current state. Changed signals that it may have changed.
func (e *Engine) InstallState() InstallState {
	head, _, err := e.Progress()
	s := e.board.get()
	isRunning := err == nil && s.phase == StateScanning
	if !isRunning || s.pulls.Working || s.pulls.Attempted < int64(head.Revision) {
		return Installing
	}
	if !s.tentative.Installed {
		return Stalled
	}
	return Installed
}

// AreInstalled reports for each version whether its entry had that content when it was last installed or
// saved. Revisions are ignored. It is safe for concurrent use.
func (e *Engine) AreInstalled(versions []meta.Content) ([]bool, error) {
	synced := e.ws.Local.Tree(e.ws.ID)
	installed := make([]bool, len(versions))
	for i, v := range versions {
		row := synced.Get(v.ID)
		installed[i] = row.Exists() && row.Content == v.Content
	}
	return installed, synced.Err()
}

// Unsent returns an error if the disk has changes that Capture does not queue, because they need the user
// or belong to an open transaction.
func (e *Engine) Unsent() error {
	if err := e.Stopped(); err != nil {
		return err
	}
	s := e.board.get()
	s.pulls.Blocked = nil // Those are the changes of other machines.
	unsent := slices.DeleteFunc(s.blocked(e.watch), func(b Blocked) bool { return b.Reason.Code == reason.NeverSynced })
	unsent = append(unsent, sorted(s.local.LocalOnly)...)
	for _, p := range s.reserved {
		unsent = append(unsent, Blocked{p, reason.New(reason.InTransaction)})
	}
	return blockedError(unsent)
}
