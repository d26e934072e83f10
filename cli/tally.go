package cli

import (
	"strings"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

// actions lists the kinds of change, with their labels, in summary order.
var actions = []struct{ action, done string }{
	{"create", "created"}, {"modify", "modified"}, {"attributes", "with new attributes"}, {"rename", "renamed"}, {"delete", "deleted"},
}

// changeTotal returns the size of a change, such as "3 files".
func changeTotal(t api.Tally) string {
	if t.Files == 0 && t.Directories > 0 {
		return output.Plural(t.Directories, "directory", "directories")
	}
	return output.Plural(t.Files, "file", "files")
}

// summarizeChanges returns a line such as "2 files created, 1 renamed". It is empty if nothing changes.
func summarizeChanges(t api.Tally) string {
	if t.Files == 0 && t.Directories > 0 {
		return changeTotal(t) + " changed"
	}
	var parts []string
	for _, x := range actions {
		n := t.Actions[x.action]
		if n == 0 {
			continue
		}
		number := output.Count(n)
		if len(parts) == 0 {
			number = output.Plural(n, "file", "files")
		}
		parts = append(parts, number+" "+x.done)
	}
	return strings.Join(parts, ", ")
}
