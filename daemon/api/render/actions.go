package render

import (
	"slices"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Actions returns those that go with the Hint of each reason. It skips nil reasons.
func Actions(reasons ...*reason.Reason) (actions []action.Action) {
	for _, r := range reasons {
		actions = append(actions, OwnActions(adviserOf(r))...)
	}
	return actions
}

// ErrorActions returns those that go with Advice(e).
func ErrorActions(e *reason.Error) []action.Action {
	if e.HasAdviceOfCause {
		return Actions(e.Reason.Cause)
	}
	return OwnActions(&e.Reason)
}

// OwnActions is like Actions, but does not fall back on those of r's cause, unless r's advice includes that of its cause.
func OwnActions(r *reason.Reason) (actions []action.Action) {
	if pausesAll(r) {
		return []action.Action{action.ResumeAll()}
	}
	m, _ := r.Code.Message()
	if strings.Contains(m.Advice, "{cause:hint}") {
		actions = Actions(r.Cause)
	}
	for _, a := range m.Actions {
		isOnNodes := slices.Equal(a.Machines, []string{"{nodes}"})
		a = a.Fill(func(value string) string { return argument(value, r) })
		a = a.Reword(func(text string) string { return expand(text, r) })
		if isOnNodes {
			a = a.On(r.Nodes...)
			a.Titles = r.Titles.Only(r.Nodes...)
		}
		actions = append(actions, a)
	}
	return append(actions, r.Actions...)
}

// argument fills in a value of an action, which is not formatted for a sentence. The action does the quoting.
func argument(template string, r *reason.Reason) string {
	values := map[string]string{
		"folder": r.Folder, "path": r.Path, "device": r.Device, "detail": r.Detail, "nodes": strings.Join(r.Nodes, ", "),
		"count": strconv.Itoa(r.Count), "total": strconv.Itoa(r.Total), "revision": strconv.FormatUint(r.Revision, 10),
	}
	return placeholder.ReplaceAllStringFunc(template, func(p string) string {
		name, _, _ := strings.Cut(strings.Trim(p, "{}"), ":")
		if value, ok := values[name]; ok {
			return value
		}
		return p
	})
}

// ForTerminal is like Text, and also has the commands.
func ForTerminal(reasons ...*reason.Reason) string {
	var clauses []string
	for _, r := range reasons {
		clauses = append(clauses, WithCommands(Text(r), Actions(r)))
	}
	return joinClauses(clauses...)
}

// WithCommands returns a text for a terminal, followed by some actions.
func WithCommands(text string, actions []action.Action) string {
	clauses := []string{text}
	for _, a := range actions {
		clauses = append(clauses, a.String())
	}
	return joinClauses(clauses...)
}
