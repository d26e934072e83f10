package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// errorDelay is how long an error must last before it is reported. Many clear on the next retry.
const errorDelay = 10 * time.Second

type kind string

const (
	kindConflict kind = "conflict"
	kindHeld     kind = "held"
	kindError    kind = "error"
	kindAlert    kind = "alert"
)

// event is one conflict, held mass deletion, error or alert. Its JSON form is documented for users.
type event struct {
	Message  string         `json:"message"`
	Folder   string         `json:"folder,omitempty"`
	Path     string         `json:"path,omitempty"`
	PathB64  string         `json:"path_b64,omitempty"`
	Cause    *reason.Reason `json:"cause,omitempty"`
	Conflict *api.Conflict  `json:"conflict,omitempty"`
}

func exitEvent(err error) event {
	return event{Message: "the daemon has stopped: " + api.ErrorText(err), Cause: reason.Other(api.ErrorText(err))}
}

// conflictMark holds the highest number and the latest time among the reported conflicts of a folder. A conflict is new
// if it exceeds either. The number alone is not enough, because numbers are reused after a cluster recovers with a
// shorter history.
type conflictMark struct {
	Number uint64    `json:"number"`
	Time   time.Time `json:"time"`
}

// advance returns an event for each open conflict after m, and the mark that covers them. title is what
// the messages call the folder.
func (m conflictMark) advance(title string, open []api.Conflict) (events []event, next conflictMark) {
	next.Time = m.Time
	for _, c := range open {
		number, _ := strconv.ParseUint(strings.TrimPrefix(c.ID, c.Folder+"#"), 10, 64)
		next.Number = max(next.Number, number)
		if c.Time.After(next.Time) {
			next.Time = c.Time
		}
		if number > m.Number || c.Time.After(m.Time) {
			events = append(events, event{
				Message: fmt.Sprintf("%s: %q has a conflict", title, c.Path),
				Folder:  c.Folder, Path: c.Path, PathB64: c.PathB64, Conflict: &c,
			})
		}
	}
	if len(events) == 0 {
		// Keep the old mark, because the list may be outdated while the log is being replayed.
		return nil, m
	}
	return events, next
}

// newAlerts returns an event for each alert whose ID is not in reported, and the IDs to pass next time.
func newAlerts(alerts []api.Alert, reported []uint64) (events []event, next []uint64) {
	for _, a := range alerts {
		next = append(next, a.ID)
		if !slices.Contains(reported, a.ID) {
			events = append(events, event{Message: render.Text(a.Cause), Folder: a.Cause.Folder, Path: a.Cause.Path, Cause: a.Cause})
		}
	}
	if len(events) == 0 {
		// Keep the old IDs. A halted node lists no alerts, and they would all be reported again later.
		return nil, reported
	}
	return events, next
}

// conditions returns the held deletions and errors of this node. Other nodes report their own.
// A lost quorum is not an error, because it is routine on a laptop.
func conditions(st api.Status) (out []event) {
	for _, p := range st.Problems {
		switch p.Code {
		case reason.Halted.Code(), reason.NodeRemoved.Code(), reason.ClusterSuperseded.Code(), reason.Corruption.Code(), reason.FolderPendingFailed.Code(),
			reason.SplitRecoveredHere.Code(), reason.SplitRecoveredThere.Code(), reason.UpgradeThisNode.Code(), reason.UpgradeOtherNodes.Code(), reason.HistoryFillsDisk.Code(), reason.HistoryCrowdsDisk.Code(),
			reason.MountUnsaved.Code(), reason.MountIncomplete.Code(), reason.MountWriteLost.Code():
			out = append(out, event{Message: render.Text(p), Folder: p.Folder, Cause: p})
		case reason.FolderProblem.Code():
			c := p.Cause
			needsUser := c.Is(reason.Halted) || c.Is(reason.DeletionsHeld) || c.Is(reason.SuspectFiles) || c.Is(reason.FilesStranded) ||
				c.Is(reason.NewestLost)
			if needsUser && !st.Cluster.Halted {
				out = append(out, event{Message: render.Text(p), Folder: p.Folder, Cause: c})
			}
		}
	}
	for _, r := range st.NoticeReasons {
		if r.Is(reason.DiskError) || r.Is(reason.SnapshotFailed) || r.Is(reason.SnapshotDiskFull) || r.Is(reason.HistoryDiskFull) {
			out = append(out, event{Message: render.Text(r), Cause: r})
		}
	}
	for _, f := range st.Folders {
		for _, b := range f.Blocked {
			if b.Cause != nil && !b.Cause.Is(reason.NeverSynced) {
				out = append(out, event{
					Message: fmt.Sprintf("%s: cannot sync %q: %s", cmp.Or(f.Title, f.Name), b.Path, b.Reason),
					Folder:  f.Name, Path: b.Path, PathB64: b.PathB64, Cause: b.Cause,
				})
			}
		}
	}
	return out
}

// tracker reports each condition once for as long as it lasts. The zero value is ready to use.
type tracker struct {
	active map[conditionKey]conditionState
}

// conditionKey omits the path, so that a full disk is not reported again for every file.
type conditionKey struct {
	folder string
	code   reason.Code
}

type conditionState struct {
	since    time.Time
	reported bool
}

// update returns the conditions in st that are now due to be reported.
func (t *tracker) update(st api.Status, now time.Time) map[kind][]event {
	due := make(map[kind][]event)
	active := make(map[conditionKey]conditionState)
	for _, e := range conditions(st) {
		key := conditionKey{e.Folder, e.Cause.Code}
		state, ok := t.active[key]
		if !ok {
			state.since = now
		}
		k, delay := kindError, errorDelay
		if key.code == reason.DeletionsHeld.Code() || e.Cause.Cause.Is(reason.RootRestored) {
			k, delay = kindHeld, 0
		}
		if !state.reported && now.Sub(state.since) >= delay {
			due[k] = append(due[k], e)
			state.reported = true
		}
		active[key] = state
	}
	t.active = active
	return due
}

// waiting reports whether a condition will become due even if the status does not change.
func (t *tracker) waiting() bool {
	for _, state := range t.active {
		if !state.reported {
			return true
		}
	}
	return false
}
