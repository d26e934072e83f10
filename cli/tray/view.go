package tray

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

const (
	maxDetails  = 3
	maxControls = 3
	maxFolders  = 8
	maxRecent   = 5
	// maxLabel is in characters. Menus do not wrap their lines.
	maxLabel = 64
)

// state names an icon.
type state string

const (
	synced    state = "synced"
	working   state = "working"
	paused    state = "paused"
	attention state = "attention"
)

// view is everything that the tray shows.
type view struct {
	state    state
	headline string
	details  []entry
	recent   []entry
	folders  []entry
	controls []entry
}

// entry is a line of the menu. It is hidden without a label, and greyed out without an action.
type entry struct {
	label  string
	action action
}

// action is what a click does: one of the types below, or an api.FolderPauseRequest.
type action any

type (
	openPage      string // a route of the web interface
	openDirectory string
	startDaemon   struct{}
	quit          struct{}
)

const homePage = openPage("")

// connecting is shown until the daemon first answers.
var connecting = view{state: working, headline: "Connecting"}

var pauseChoices = []entry{
	{"Pause for 2 hours", api.FolderPauseRequest{Paused: true, ForSeconds: 2 * 60 * 60}},
	{"Pause until I resume", api.FolderPauseRequest{Paused: true}},
}

// isStopped reports whether err means that there is no daemon. One that waits to be set up gives the same code.
func isStopped(err error) bool { return api.CodeOf(err) == api.CodeNotRunning && !api.IsNotSetUp(err) }

// viewOfError describes a daemon that gave no status.
func viewOfError(err error) view {
	switch {
	case isStopped(err):
		return view{state: attention, headline: "Not running", controls: []entry{{"Start Lockstep", startDaemon{}}}}
	case api.IsNotSetUp(err):
		return view{state: attention, headline: "Not set up yet", details: []entry{{"Set up this machine", homePage}}}
	}
	return view{state: attention, headline: "Not responding", details: []entry{{label: api.ErrorText(err)}}}
}

func viewOf(st api.Status, recent []api.RecentChange) view {
	v := view{recent: recentEntries(st.Folders, recent)}
	// History waits for machines that are off, as it does daily in a household of two.
	isWaiting := st.AllProblems.Has(reason.SeverityWaiting)
	var busy, resting, waiting []entry
	for _, p := range st.AllProblems {
		if p.Severity == reason.SeverityWaiting && st.Cluster.HasQuorum { // It is a backup or a relay, so no member explains it.
			waiting = append(waiting, entry{p.Headline(), homePage})
		}
	}
	for _, f := range st.Folders {
		title := cmp.Or(f.Title, f.Name)
		v.folders = append(v.folders, entry{title, openDirectory(f.Path)})
		switch {
		case f.State == api.StatePaused:
			resting = append(resting, entry{title + ": paused" + render.PauseEnd(f.Pause.Reason(f.Name)), homePage})
		case isWaiting && hasDoneAllItCan(f):
			repeatsHeadline := f.Reasons[0].Is(reason.NewSavesAwaitHistory) || f.Reasons[0].Is(reason.CannotCommit)
			if !repeatsHeadline {
				waiting = append(waiting, entry{title + ": " + render.Message(f.Reasons[0]), homePage})
			}
		case !f.InSync:
			busy = append(busy, entry{title + ": " + f.Summary, homePage})
		}
	}
	v.folders = atMost(maxFolders, v.folders)

	machinePaused := st.Node.PausedBy != ""
	allPaused := machinePaused && len(resting) == len(st.Folders)
	if machinePaused || len(resting) > 0 {
		v.controls = []entry{{"Resume syncing", api.FolderPauseRequest{}}}
	}
	if !allPaused {
		v.controls = append(v.controls, pauseChoices...)
	}

	switch problems := problemEntries(st); {
	case len(problems) > 0:
		v.say(attention, "Needs attention", problems)
	case allPaused:
		v.say(paused, "Paused"+render.PauseEnd(st.Node.Pause.Reason("")), nil)
	case st.Cluster.Following != nil:
		v.say(working, "Not in sync yet", []entry{{render.Message(st.Cluster.Following), homePage}})
	case len(busy) > 0:
		v.say(working, "Not in sync yet", slices.Concat(busy, resting))
	case isWaiting:
		v.say(paused, "Waiting for another machine", slices.Concat(absentMachines(st.Cluster), waiting, resting))
	case len(resting) > 0:
		v.say(paused, "Paused", resting)
	case len(st.Folders) == 0:
		v.say(paused, "No folders sync here", []entry{{"Add a folder", homePage}})
	default:
		v.say(synced, "In sync", absentMachines(st.Cluster))
	}
	return v
}

// hasDoneAllItCan reports whether nothing moves in f until more machines are online.
func hasDoneAllItCan(f api.FolderStatus) bool {
	return len(f.Reasons) > 0 && f.Reasons[0].Is(
		reason.NewSavesAwaitHistory, reason.SavesAwaitHistory, reason.SyncedWith, reason.CannotCommit, reason.ChangesQueued)
}

func (v *view) say(s state, headline string, details []entry) {
	v.state = s
	v.headline = headline
	v.details = atMost(maxDetails, details)
}

func atMost(limit int, entries []entry) []entry {
	if len(entries) <= limit {
		return entries
	}
	kept := limit - 1
	return append(entries[:kept], entry{fmt.Sprintf("and %d more", len(entries)-kept), homePage})
}

func problemEntries(st api.Status) (out []entry) {
	for _, p := range st.AllProblems.NeedingUser() {
		page := homePage
		if len(p.Actions) > 0 && p.Actions[0].Op == "conflicts" {
			page = "/conflicts"
		}
		out = append(out, entry{p.Headline(), page})
	}
	return out
}

// absentMachines qualifies "in sync", which says nothing about machines that are offline.
func absentMachines(c api.ClusterStatus) []entry {
	var offline []string
	for _, machine := range c.Nodes {
		if !machine.Online {
			offline = append(offline, cmp.Or(machine.Title, machine.Name))
		}
	}
	if len(offline) == 0 {
		return nil
	}
	return []entry{{render.Message(reason.NodesOffline(offline)), openPage("/machines")}}
}

var pastTense = map[string]string{"create": "added", "recover": "recovered", "rename": "moved", "delete": "deleted"}

// recentEntries has no ages, because those would need a timer.
func recentEntries(folders []api.FolderStatus, changes []api.RecentChange) (out []entry) {
	for _, change := range changes {
		what := path.Base(path.Join(summary.Title(folders, change.Folder), change.Path))
		if change.Count > 0 {
			what = fmt.Sprintf("%d files in %s", change.Count, what)
		}
		label := fmt.Sprintf("%s — %s on %s", what, cmp.Or(pastTense[change.Action], "changed"), cmp.Or(change.NodeTitle, change.Node))
		out = append(out, entry{label, reveal(folders, change)})
	}
	return out
}

// reveal leads to the directory of a change. Opening the file itself could run a program that a guest has sent.
func reveal(folders []api.FolderStatus, change api.RecentChange) action {
	timeline := openPage(api.FolderPage(change.Folder, "timeline", ""))
	i := slices.IndexFunc(folders, func(f api.FolderStatus) bool { return f.Name == change.Folder })
	if i < 0 || change.Action == "delete" {
		return timeline
	}
	place, err := api.DecodePath(change.Path, change.PathB64)
	if change.CurrentPath != "" {
		place, err = api.DecodePath(change.CurrentPath, change.CurrentPathB64)
	}
	if change.Count == 0 {
		place = path.Dir(place)
	}
	if err != nil || !filepath.IsLocal(path.Clean(place)) {
		return timeline
	}
	return openDirectory(filepath.Join(folders[i].Path, place))
}

// fit makes one short line of any text. A session bus refuses invalid UTF-8.
func fit(text string) string {
	letters := []rune(text)
	if len(letters) > maxLabel {
		letters = append(letters[:maxLabel-1], '…')
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			return ' '
		}
		return r
	}, string(letters))
}
