package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

// logSample is how many changes a folder's log names for each revision.
const logSample = 5

// changeVerbs says what each action did to a path, in the words of the web timeline.
var changeVerbs = map[string]string{
	"create": "added", "modify": "edited", "attributes": "changed", "rename": "renamed", "delete": "deleted",
	"conflict": "conflict", "set-aside": "kept",
}

// originLabels describes the revisions that are not ordinary edits, rollbacks or undos.
var originLabels = map[string]string{
	"resolve": "conflict resolved", "merge": "automatic merge", "import": "import", "transaction": "transaction",
	"forget": "folder forget", "set-aside": "set aside, not in the folder",
}

// formatRevision returns the lines of a folder's log for one revision.
func formatRevision(c api.LogCommit, withHash bool) string {
	var sb strings.Builder
	detail := func(label, text string) { fmt.Fprintf(&sb, "  %-8s  %s\n", label, text) }
	sb.WriteString(revisionHeading(c) + "\n")
	if withHash && c.Hash != "" {
		detail("hash", c.Hash)
	}
	if !c.Saved.IsZero() {
		detail("saved", output.Time(c.Saved))
	}
	if c.Carrier != "" {
		detail("carrier", describeCarrier(c.Save))
	}
	if c.Message != "" {
		detail("message", output.Printable(c.Message))
	}
	for _, x := range c.Sample {
		verb := changeVerbs[x.Action]
		if c.Origin == "forget" && x.Action == "delete" {
			verb = "forgot" // The file stays on every disk.
		}
		detail(verb, describeChange(x))
	}
	if unlistedChanges(c) > 0 {
		total := ""
		if c.Tally != nil {
			total = fmt.Sprintf(": %s in this revision", changeTotal(*c.Tally))
		}
		fmt.Fprintf(&sb, "  and more%s\n", total)
	}
	if c.PrunedBefore > 0 {
		noun := "revisions"
		if c.PrunedBefore == 1 {
			noun = "revision"
		}
		fmt.Fprintf(&sb, "%s %s  pruned by the retention policy\n", noun, revisionRange(c.Revision-c.PrunedBefore, c.Revision-1))
	}
	return sb.String()
}

// provisionalNote follows the path of a conflict copy that queued saves would create.
const provisionalNote = " (provisional, not on disk)"

// describeCarrier names the machine that carries a save for its author, or did so.
func describeCarrier(s api.Save) string {
	if s.Queued != "" {
		return s.Carrier + " (not in history yet)"
	}
	return s.Carrier
}

// revisionHeading says when, where and how a revision was made.
func revisionHeading(c api.LogCommit) string {
	heading := fmt.Sprintf("revision %s  %s  on %s", api.FormatRevision(c.Revision), output.Time(c.Time), cmp.Or(c.NodeTitle, c.Node))
	label := originLabels[c.Origin]
	switch c.Origin {
	case "rollback":
		label = "rollback"
		if c.Target != 0 {
			label += " to revision " + api.FormatRevision(c.Target)
		}
	case "undo":
		label = "undo of revision " + api.FormatRevision(c.Target)
	}
	if c.Move != nil {
		label = describeMove(*c.Move)
	}
	if label == "" {
		return heading
	}
	return heading + " (" + label + ")"
}

// describeMove says between which folders a revision has moved files.
func describeMove(m api.FolderMove) string {
	if m.Back {
		return fmt.Sprintf("moved back from %s to %s", m.From, m.To)
	}
	return fmt.Sprintf("moved from %s to %s", m.From, m.To)
}

// describeChange names the path of a change, and adds what its verb does not say.
func describeChange(x api.PathChange) string {
	state := x.New
	if state == nil {
		state = x.Old
	}
	suffix := ""
	if state != nil && state.Kind == "directory" {
		suffix = "/"
	}
	text := output.Printable(x.Path) + suffix
	if x.Action == "rename" {
		text = output.Printable(x.From) + suffix + " -> " + text
	}
	if x.Edited {
		text += " (edited)"
	}
	if x.Action == "attributes" {
		if what := changeSize(x); what != "" {
			text += " (" + what + ")"
		}
	}
	if state != nil && state.Provisional {
		text += provisionalNote
	}
	return text
}

// unlistedChanges returns how many changes of c did not fit in its sample.
func unlistedChanges(c api.LogCommit) uint64 {
	if len(c.Sample) < logSample || c.Changes < logSample {
		return 0
	}
	return c.Changes - logSample
}
