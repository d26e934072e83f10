package notify

import (
	"cmp"
	"fmt"
	"regexp"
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

	backup string // the name of the one that the event is about, if any
}

func problemEvent(p api.Problem) event {
	cause := p.Reason
	if cause.Code == reason.FolderProblem.Code() || cause.Code == reason.UrgentAlert.Code() {
		cause = cause.Cause // Programs get the specific reason, without these wrappers.
	}
	text := p.Headline()
	if p.Hint != "" {
		text += "; " + p.Hint
	}
	return event{Message: render.WithCommands(text, p.Actions), Folder: p.Subject.Folder, Cause: cause, backup: p.Subject.Backup}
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
func newAlerts(all api.Problems, reported []uint64) (events []event, next []uint64) {
	for _, p := range all.Where(isAlert) {
		next = append(next, p.AlertID)
		if !slices.Contains(reported, p.AlertID) {
			e := problemEvent(p)
			e.Path = e.Cause.Path
			events = append(events, e)
		}
	}
	if len(events) == 0 {
		// Keep the old IDs. A halted node lists no alerts, and they would all be reported again later.
		return nil, reported
	}
	return events, next
}

func isAlert(p api.Problem) bool { return p.AlertID != 0 }

// isCondition reports whether p is a lasting problem that this machine notifies of. Other machines report their own.
// What only waits is left out, because it is routine on a laptop. So is a missing quorum, unless a machine turns this one
// away: after a change of network, the others seem to be on for a while. unsentFinder tells of the saves that it holds up.
func isCondition(p api.Problem) bool {
	matters := p.Severity.AtLeast(reason.SeverityError) || p.Reason.Topic() != ""
	isRoutine := p.Code == reason.NoQuorum.Code() && !p.Reason.Is(reason.NotRecognized, reason.WrongNode)
	return matters && !isRoutine && p.Subject.Machine == "" && !isAlert(p)
}

// conditions returns the held deletions and errors of this node. Each path that cannot sync is an event of its own.
func conditions(st api.Status) (out []event) {
	for _, p := range st.AllProblems.Where(isCondition) {
		if p.Code == reason.PathsBlocked.Code() {
			out = append(out, blockedEvents(folderOf(st, p.Subject.Folder))...)
		} else {
			out = append(out, problemEvent(p))
		}
	}
	return out
}

// blockedEvents reads the paths from the folder, because its problem has only a sample.
func blockedEvents(f api.FolderStatus) (out []event) {
	for _, b := range f.Blocked {
		if b.Cause != nil && !b.Cause.Is(reason.NeverSynced) {
			out = append(out, event{
				Message: fmt.Sprintf("%s: cannot sync %q: %s", cmp.Or(f.Title, f.Name), b.Path, b.Reason),
				Folder:  f.Name, Path: b.Path, PathB64: b.PathB64, Cause: b.Cause,
			})
		}
	}
	return out
}

// folderOf returns the folder with the given name, or the zero value if this node does not sync it.
func folderOf(st api.Status, name string) api.FolderStatus {
	for _, f := range st.Folders {
		if f.Name == name {
			return f
		}
	}
	return api.FolderStatus{}
}

// tracker reports each condition once for as long as it lasts. The zero value is ready to use.
type tracker struct {
	active map[conditionKey]conditionState
}

// conditionKey omits the path, so that a full disk is not reported again for every file.
type conditionKey struct {
	folder, backup string
	code           reason.Code
	words          string // tells apart the conditions that have no code of their own
}

// particulars matches quoted names, paths and numbers. They differ between files and between retries, so a key with them
// would report one condition many times, or never last long enough to be reported.
var particulars = regexp.MustCompile(`"[^"]*"|\S*[\d./\\]\S*`)

func keyOf(e event) conditionKey {
	key := conditionKey{folder: e.Folder, backup: e.backup, code: e.Cause.Code}
	if key.code == reason.Other.Code() {
		key.words = particulars.ReplaceAllString(e.Cause.Detail, "")
	}
	return key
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
		key := keyOf(e)
		state, ok := t.active[key]
		if !ok {
			state.since = now
		}
		k, delay := kindError, errorDelay
		if e.Cause.Topic() == reason.TopicHeld {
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
