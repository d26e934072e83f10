// Package render turns reason codes into English for clients of the control API.
//
// It fills in the templates of each [reason.Message]. The commands are in a reason's
// actions, and not in its sentences. The functions do no I/O and return plain text, which the
// caller escapes for a terminal or for HTML.
package render

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/bytesize"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

// Text returns the message and hint of each reason, separated by semicolons. It skips nil reasons, and has no commands;
// see ForTerminal.
func Text(reasons ...*reason.Reason) string {
	var clauses []string
	for _, r := range reasons {
		clauses = append(clauses, Message(r), Hint(r))
	}
	return joinClauses(clauses...)
}

// Message describes r without suggesting what to do. It returns "" for nil, and
// the bare code for a reason that has no message.
func Message(r *reason.Reason) string {
	if r == nil {
		return ""
	}
	m, ok := r.Code.Message()
	if !ok {
		return string(r.Code)
	}
	template := m.Text
	if m.Singular != "" && cmp.Or(r.Count, len(r.Nodes)) == 1 {
		template = m.Singular
	}
	if r.Since != nil {
		return expand(template, r) + " (" + Message(r.Since) + ")"
	}
	return expand(template, r)
}

// Hint returns the advice for r, or else for its cause. It returns "" if there is none.
func Hint(r *reason.Reason) string {
	return ownHint(adviserOf(r))
}

func ownHint(r *reason.Reason) string {
	m, _ := r.Code.Message()
	return cmp.Or(r.Hint, expand(m.Advice, r))
}

// adviserOf returns the first of r and its causes that has advice or actions.
func adviserOf(r *reason.Reason) *reason.Reason {
	for ; r != nil; r = r.Cause {
		if r.Since != nil {
			return adviserOf(r.Since)
		}
		if m, _ := r.Code.Message(); m.Advice != "" || r.Hint != "" || len(m.Actions)+len(r.Actions) > 0 {
			return r
		}
	}
	return &reason.Reason{}
}

// Advice returns the advice for e. Unlike Hint, it does not fall back on the
// advice for the cause. If e is due to missing voters, it ends with which to switch on.
func Advice(e *reason.Error) string {
	m, _ := e.Reason.Code.Message()
	advice := ownHint(&e.Reason)
	if e.HasAdviceOfCause {
		advice = Hint(e.Reason.Cause)
	}
	voters := e.Reason.MissingVoters()
	if voters == nil {
		if m.Retry {
			advice += "; try again when enough machines are online"
		}
		return advice
	}
	if voters.Is(reason.FollowingRecovery) {
		if m.Retry {
			advice = joinClauses(advice, "try again in a minute")
		}
		return joinClauses(Message(voters), advice)
	}
	start := startVoters(voters)
	if m.Retry {
		start += " and try again"
	}
	return joinClauses(advice, start)
}

// WithVoters adds to advice which machines to switch on. voters is a result of summary.VotersAdvice other than nil.
func WithVoters(advice string, voters *reason.Reason) string {
	return joinClauses(advice, startVoters(voters))
}

func isUpgrade(r *reason.Reason) bool { return r.Is(reason.UpgradeThisNode, reason.UpgradeOtherNodes) }

func startVoters(voters *reason.Reason) string {
	switch {
	case isUpgrade(voters):
		return Hint(voters)
	case voters.Count == len(voters.Nodes):
		return expand("switch on or reconnect {nodes:all}", voters)
	case voters.Count == 1:
		return expand("switch on or reconnect {nodes:any}", voters)
	}
	return expand("switch on or reconnect any {count} of {nodes:all}", voters)
}

// joinClauses separates the clauses that are not empty with semicolons.
func joinClauses(clauses ...string) string {
	return strings.Join(slices.DeleteFunc(clauses, func(s string) bool { return s == "" }), "; ")
}

var placeholder = regexp.MustCompile(`\{[\w:]+\}`)

// Inert escapes the backticks in text that a stranger may have chosen, such as an error that names a file.
// Otherwise a part of the text would look like a suggested command.
func Inert(text string) string { return strings.ReplaceAll(text, "`", `\x60`) }

// windowsPath matches the start of an absolute path on Windows: a drive, or a server on the network.
var windowsPath = regexp.MustCompile(`^([A-Za-z]:|\\)\\`)

// Quoted puts a name or a path in quotes. Unlike %q, it does not double the backslashes of a Windows path.
func Quoted(name string) string {
	text := strconv.Quote(name)
	if windowsPath.MatchString(name) {
		text = strings.ReplaceAll(text, `\\`, `\`)
	}
	return Inert(text)
}

// expand fills in the template of a sentence, which calls folders and machines by their titles.
func expand(template string, r *reason.Reason) string {
	folder := cmp.Or(r.Title, r.Folder)
	nodes := r.Titles.OfAll(r.Nodes)
	return placeholder.ReplaceAllStringFunc(template, func(name string) string {
		switch name {
		case "{folder}":
			return cmp.Or(folder, "FOLDER")
		case "{folder:quoted}":
			return strconv.Quote(folder)
		case "{path}":
			return Quoted(r.Path)
		case "{path:plain}":
			return Inert(r.Path)
		case "{path:argument}": // for the user to paste into a command
			return shell.Quote(r.Path)
		case "{nodes}":
			return Nodes(nodes)
		case "{author}":
			return author(r)
		case "{maker}":
			return maker(r)
		case "{when}":
			return when(r)
		case "{nodes:all}":
			return AllNodes(nodes, "and")
		case "{nodes:any}":
			return AllNodes(nodes, "or")
		case "{nodes:plain}":
			return strings.Join(nodes, ", ")
		case "{nodes:or}":
			return strings.Join(nodes, " or ")
		case "{count}":
			return humanize.Comma(int64(r.Count))
		case "{count:plain}":
			return strconv.Itoa(r.Count)
		case "{count:places}":
			return places(r)
		case "{revision:history}": // for the part of history that starts at the revision
			if r.Revision > 1 {
				return "recent history"
			}
			return "history"
		case "{total}":
			return humanize.Comma(int64(r.Total))
		case "{total:rest}":
			return strconv.Itoa(r.Total - r.Count)
		case "{revision}":
			return strconv.FormatUint(r.Revision, 10)
		case "{bytes}":
			return bytesize.Format(r.Bytes)
		case "{total_bytes}":
			return bytesize.Format(r.TotalBytes)
		case "{seconds}":
			return Duration(time.Duration(r.Seconds) * time.Second)
		case "{time}":
			return r.Time.Local().Format(time.TimeOnly)
		case "{time:date}":
			return Date(r.Time)
		case "{time:day}":
			return r.Time.Local().Format(time.DateOnly)
		case "{detail:quoted}":
			return Quoted(r.Titles.Of(r.Detail))
		case "{detail}":
			return Inert(strings.ReplaceAll(r.Detail, "\n", "; "))
		case "{detail:worded}": // for a detail that is a message already, and may have advice of its own
			return strings.ReplaceAll(r.Detail, "\n", "; ")
		case "{detail:plain}":
			return Inert(r.Detail)
		case "{detail:argument}":
			return shell.Quote(r.Detail)
		case "{cause}":
			return Message(r.Cause)
		case "{cause:it}": // for a message that has named the folder already
			if rest, ok := strings.CutPrefix(Message(r.Cause), "folder "+strconv.Quote(folder)+" "); ok {
				return "it " + rest
			}
			return Message(r.Cause)
		case "{copy:newest}":
			return newestCopy(r.Time)
		case "{pause:end}":
			return PauseEnd(r)
		case "{voters:start}":
			return startVoters(r)
		case "{cause:hint}":
			return Hint(r.Cause)
		}
		return name
	})
}

// places says in how many places something is stored, of those that it should be in.
func places(r *reason.Reason) string {
	if r.Count == 0 {
		return "not safely stored anywhere"
	}
	return fmt.Sprintf("stored in only %s, but should be in %d", english.Plural(r.Count, "place", "places"), r.Total)
}

// Nodes formats a list of node names, such as `"a", "b" and "c"`. It abbreviates
// lists of more than three.
func Nodes(names []string) string { return listNodes(names, 3, "and") }

// AllNodes is like Nodes, but leaves none out, and puts the conjunction before the last.
func AllNodes(names []string, conjunction string) string {
	return listNodes(names, len(names), conjunction)
}

func listNodes(names []string, limit int, conjunction string) string {
	var items []string
	for _, name := range names[:min(len(names), limit)] {
		items = append(items, strconv.Quote(name))
	}
	if len(names) > limit {
		items = append(items, fmt.Sprintf("%d more", len(names)-limit))
	}
	if last := len(items) - 1; last > 0 {
		return strings.Join(items[:last], ", ") + " " + conjunction + " " + items[last]
	}
	return strings.Join(items, "")
}

// Date formats a day and a time of day, in the local time zone.
func Date(t time.Time) string { return t.Local().Format("2006-01-02 15:04") }

// RoundTrip formats a round-trip time that is given in seconds, such as "0.4ms" or "82ms".
func RoundTrip(seconds float64) string {
	if ms := seconds * 1000; ms < 10 {
		return fmt.Sprintf("%.1fms", max(ms, 0.1))
	}
	return fmt.Sprintf("%.0fms", seconds*1000)
}

// Duration formats d, rounded down to its largest unit, such as "3 min". The
// minimum is "1 s".
func Duration(d time.Duration) string {
	switch d = max(d, time.Second); {
	case d < time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}
