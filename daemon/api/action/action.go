// Package action declares what users can do about a problem or an error.
//
// An Action is an operation of package api with its arguments. The CLI prints it as a command, and the browser shows it
// as a button. No sentence from the daemon names a command or a flag, so nothing has to be read back out of one:
//
//	action.RemoveMachine("nas").If("if it is gone for good")
//
// In a reason.Message, a value can be a placeholder such as {folder}, which package render fills in.
package action

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// Args are some fields of a request, as they are in JSON. An empty text is a value that the user has to supply.
type Args = map[string]any

// Action is one thing that a user can do.
type Action struct {
	// Op names an api.Operation, and Args are its arguments. Op is empty in the results of Shell and TerminalAdvice.
	Op   string `json:"op,omitempty"`
	Args Args   `json:"args,omitempty"`
	// Label is the text of a button. Without Op, it says in plain words what Command does.
	Label string `json:"label,omitempty"`
	// Page names one of the web interface, if Op does not tell which.
	Page string `json:"page,omitempty"`
	// Command does the same in a terminal. It is quoted for the shell of the machine that has made the action.
	Command string `json:"command,omitempty"`
	// OnlyShows is true if the action changes nothing.
	OnlyShows bool `json:"only_shows,omitempty"`
	// Lead says when or why to do it, such as "if it is gone for good". It may be empty.
	Lead string `json:"lead,omitempty"`
	// Machines names those on which it can be done, and Place describes one that has no name, such as "on the copy".
	// Both are empty for this machine.
	Machines []string `json:"machines,omitempty"`
	Place    string   `json:"place,omitempty"`
	// Titles has the names in Machines as people write them, if that is known and differs.
	Titles spelling.Titles `json:"titles,omitempty"`

	kind   *kind
	values []string
}

// Shell returns an action that only a terminal can do, such as a change of the firewall. The administrator's browser shows
// the command, or the words given to Called in its place, which a command with flags must have. The format is that of
// shell.Commandf, with only the verb %s.
func Shell(format string, values ...string) Action {
	return (&kind{pattern: strings.ReplaceAll(format, "%s", "{}")}).make(values...)
}

// TerminalAdvice returns advice that only makes sense to someone who has typed a command, such as to add a flag.
// Browsers leave it out.
func TerminalAdvice(text string) Action { return Action{Lead: text} }

// OnlyInTerminal returns a's words as TerminalAdvice. It is for a command of which a browser has no need.
func (a Action) OnlyInTerminal() Action { return TerminalAdvice(a.String()) }

// WithoutCommand returns a for a terminal to print only its Lead, which must then say what to do by hand.
func (a Action) WithoutCommand() Action {
	a.Command = ""
	return a
}

// If returns a with the given Lead.
func (a Action) If(lead string) Action {
	a.Lead = lead
	return a
}

// On returns a with the given Machines.
func (a Action) On(machines ...string) Action {
	a.Machines = machines
	return a
}

// At returns a with the given Place.
func (a Action) At(place string) Action {
	a.Place = place
	return a
}

// Called returns a with the given Label.
func (a Action) Called(label string) Action {
	a.Label = label
	return a
}

// Fill returns a with fn's result in place of each of the values that it was made from.
func (a Action) Fill(fn func(value string) string) Action {
	if a.kind == nil {
		return a
	}
	var values []string
	for _, value := range a.values {
		values = append(values, fn(value))
	}
	filled := a.kind.make(values...)
	a.Args = filled.Args
	a.Command = filled.Command
	a.values = values
	return a
}

// Reword returns a with fn's result in place of each of its texts for people, and of each of its Machines.
func (a Action) Reword(fn func(text string) string) Action {
	a.Label = fn(a.Label)
	a.Lead = fn(a.Lead)
	a.Place = fn(a.Place)
	var machines []string
	for _, name := range a.Machines {
		machines = append(machines, fn(name))
	}
	return a.On(machines...)
}

// String words a for a terminal, such as "if it is gone for good, run `lockstep recover`".
func (a Action) String() string {
	if a.Command == "" {
		return a.Lead
	}
	text := "run `" + a.Command + "`"
	if a.OnlyShows {
		text = "see `" + a.Command + "`"
	}
	if place := cmp.Or(a.Place, onMachines(a.Titles.OfAll(a.Machines))); place != "" {
		text += " " + place
	}
	if a.Lead == "" {
		return text
	}
	if a.Lead == "then" {
		return "then " + text
	}
	return a.Lead + ", " + text
}

func onMachines(names []string) string {
	if len(names) == 0 {
		return ""
	}
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, strconv.Quote(name))
	}
	return "on " + strings.Join(quoted, " or ")
}
