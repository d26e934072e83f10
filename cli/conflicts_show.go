package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/client/merge"
	"github.com/lockstep-sync/lockstep/internal/shell"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/internal/textdiff"
)

func newConflictsShowCommand(a *app) *cobra.Command {
	var sideName string
	cmd := &cobra.Command{
		Use:   "show ID",
		Short: "Compare the versions involved in a conflict",
		Long: `Show what each machine changed in a text file, and whether the edits can be
merged. The versions are the one that both started from (base), the one now at
the path (current) and the one in the conflict copy (other).

ID has the form FOLDER#N. If this machine syncs only one folder, N is enough.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch sideName {
			case "", "base", api.KeepCurrent, api.KeepOther:
				return runConflictsShow(cmd.Context(), a, args[0], sideName)
			}
			return badUsage("invalid --side %q: use base, current or other", sideName)
		},
	}
	cmd.Flags().StringVar(&sideName, "side", "", "print only the contents of `SIDE`: base, current or other")
	return cmd
}

// conflictDiff is the difference between two sides of a conflict.
type conflictDiff struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Text is a unified diff. If none can be produced, Note gives the reason.
	Text string `json:"text"`
	Note string `json:"note"`
}

func runConflictsShow(ctx context.Context, a *app, id, sideName string) error {
	if a.out.JSON && sideName != "" {
		return badUsage("conflicts show: --side prints raw file contents and cannot be combined with --json")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	r, err := conflictID(ctx, a.env, svc, "conflicts show", id)
	if err != nil {
		return err
	}
	d, err := api.OpConflictShow.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	sides := []*conflictText{{name: "base", side: d.Base}, {name: "current", side: d.Current}, {name: "other", side: d.Other}}
	if sideName != "" {
		for _, s := range sides {
			if s.name == sideName {
				return s.write(ctx, a, svc, d)
			}
		}
	}
	diffs, err := conflictDiffs(ctx, svc, d, sides)
	if err != nil {
		return err
	}
	draft, err := merge.Load(ctx, svc, d)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, struct {
			api.ConflictDetail
			Diffs []conflictDiff `json:"diffs"`
			Merge merge.State    `json:"merge"`
		}{d, diffs, draft.State})
	}
	return writeConflict(a, d, sides, diffs, draft.State)
}

// conflictText is one side of a conflict, with lazily loaded content.
type conflictText struct {
	name string
	side *api.ConflictSide
	read bool
	text []byte
	note string // why there is no text
}

// cat streams the side's content from the daemon.
func (s *conflictText) cat(ctx context.Context, svc api.Service, d api.ConflictDetail, start func(api.CatInfo) io.Writer) error {
	p, err := api.DecodePath(s.side.Path, s.side.PathB64)
	if err != nil {
		return err
	}
	return api.OpCat.Call(ctx, svc, api.CatRequest{
		Target: api.Target{Folder: d.Folder, Rel: api.RawPath(p)},
		Rev:    api.Rev{Kind: api.RevNumber, Number: s.side.Revision, Text: api.FormatRevision(s.side.Revision)},
	}, start)
}

// write implements `conflicts show --side`.
func (s *conflictText) write(ctx context.Context, a *app, svc api.Service, d api.ConflictDetail) error {
	if s.side == nil {
		return fmt.Errorf("conflict %s has no %s version", d.ID, s.name)
	}
	started := false
	err := s.cat(ctx, svc, d, func(api.CatInfo) io.Writer {
		started = true
		return a.out.Stdout
	})
	if err != nil && started {
		return fmt.Errorf("conflicts show %s: the output is incomplete: %w", d.ID, err)
	}
	return err
}

// load reads the side's text, or notes why it has none.
func (s *conflictText) load(ctx context.Context, svc api.Service, d api.ConflictDetail) error {
	if s.read {
		return nil
	}
	s.read = true
	switch {
	case s.side == nil:
		s.note = s.name + " is absent"
		return nil
	case s.side.Kind == "symlink":
	case s.side.Kind != "file":
		s.note = fmt.Sprintf("%s is a %s", s.name, s.side.Kind)
		return nil
	case s.side.Size > textdiff.MaxSize:
		s.note = s.name + " is larger than 4 MB"
		return nil
	}
	var buf bytes.Buffer
	err := s.cat(ctx, svc, d, func(api.CatInfo) io.Writer { return &buf })
	switch {
	case ctx.Err() != nil:
		return err
	case err != nil:
		s.note = s.name + " cannot be read: " + output.OneLine(err.Error())
		return nil
	case s.side.Kind == "symlink":
		s.text = []byte("symlink to " + buf.String() + "\n")
		return nil
	case !textdiff.IsText(buf.Bytes()):
		s.note = s.name + " is binary"
	}
	s.text = buf.Bytes()
	return nil
}

// label returns the side's name for a diff header.
func (s *conflictText) label(machines spelling.Titles) string {
	revision := api.FormatRevision(s.side.Revision)
	return fmt.Sprintf("%s\t%s revision %s by %s", s.name, output.Printable(s.side.Path), revision, machines.Of(s.side.Node))
}

// conflictDiffs compares the base with each side, and the two sides with each other.
func conflictDiffs(ctx context.Context, svc api.Service, d api.ConflictDetail, sides []*conflictText) ([]conflictDiff, error) {
	out := []conflictDiff{}
	for _, pair := range [][2]int{{0, 1}, {0, 2}, {1, 2}} {
		x, y := sides[pair[0]], sides[pair[1]]
		bothAbsent := x.side == nil && y.side == nil
		noBase := x.side == nil && x.name == "base"
		if bothAbsent || noBase {
			continue
		}
		c := conflictDiff{From: x.name, To: y.name}
		if x.side != nil && y.side != nil && x.side.Content != "" && x.side.Content == y.side.Content {
			c.Note = "identical content"
			out = append(out, c)
			continue
		}
		for _, s := range []*conflictText{x, y} {
			if err := s.load(ctx, svc, d); err != nil {
				return nil, err
			}
			if s.note != "" && c.Note == "" {
				c.Note = s.note
			}
		}
		if c.Note == "" {
			c.Text = textdiff.Unified(x.label(d.Titles), y.label(d.Titles), x.text, y.text)
		}
		out = append(out, c)
	}
	return out, nil
}

// writeConflict prints the text form of `conflicts show`.
func writeConflict(a *app, d api.ConflictDetail, sides []*conflictText, diffs []conflictDiff, state merge.State) error {
	var sb strings.Builder
	fmt.Fprintf(&sb, "%s: %s, %s\n", d.ID, d.Kind, conflictState(d))
	fmt.Fprintf(&sb, "path: %s\n", output.Printable(d.Path))
	switch {
	case d.CopyPath != "" && d.State == "resolved" && d.Resolution != api.KeepBoth:
		fmt.Fprintf(&sb, "copy: %s (removed)\n", output.Printable(d.CopyPath))
	case d.CopyPath != "":
		fmt.Fprintf(&sb, "copy: %s\n", output.Printable(d.CopyPath))
	case d.State != "automatic":
		sb.WriteString("copy: none; the other version is only in history (conflicts=history)\n")
	}
	sb.WriteByte('\n')
	t := output.NewTable("SIDE", "REVISION", "SAVED", "MACHINE", "KIND", "SIZE")
	t.Right = map[int]bool{1: true, 5: true}
	for _, s := range sides {
		switch {
		case s.side == nil && s.name == "base":
			t.Add(s.name, "-", "-", "-", "none", "-")
		case s.side == nil && s.name == "other" && d.Kind == "edit/delete":
			at := "-" // a discarded deletion has no revision
			if d.LoserRevision > 0 {
				at = fmt.Sprint(d.LoserRevision)
			}
			t.Add(s.name, at, "-", output.Truncate(merge.Machine(d, d.LoserNode), 20), "deleted", "-")
		case s.side == nil:
			t.Add(s.name, "-", "-", "-", "absent", "-")
		default:
			length := output.Size(s.side.Size)
			if s.side.Kind == "directory" {
				length = "-"
			}
			revision := api.FormatRevision(s.side.Revision)
			t.Add(s.name, revision, output.Time(s.side.Time), output.Truncate(merge.Machine(d, s.side.Node), 20), s.side.Kind, length)
		}
	}
	if err := t.Print(&sb); err != nil {
		return err
	}
	writeSideChanges(&sb, d, diffs, a.out.IsTerminal(a.out.Stdout))
	if d.State == "open" {
		if err := writeChoices(&sb, d, state); err != nil {
			return err
		}
	}
	_, err := io.WriteString(a.out.Stdout, sb.String())
	return err
}

// writeSideChanges writes what each machine changed. It compares the two sides with each other only if
// that fails, since such a diff does not tell who changed a line.
func writeSideChanges(sb *strings.Builder, d api.ConflictDetail, diffs []conflictDiff, terminal bool) {
	current, other := merge.Authors(d)
	authors := map[string]string{api.KeepCurrent: current, api.KeepOther: other}
	shown := 0
	for _, x := range diffs {
		switch {
		case x.From == "base":
			fmt.Fprintf(sb, "\nWhat %s changed:", authors[x.To])
		case shown == len(authors):
			return
		default:
			fmt.Fprintf(sb, "\nHow the versions of %s (-) and %s (+) differ:", current, other)
		}
		if x.Note != "" {
			sb.WriteString(" " + output.Printable(x.Note) + "\n")
			continue
		}
		sb.WriteByte('\n')
		writeDiff(sb, x.Text, terminal)
		shown++
	}
}

// writeChoices lists the ways to resolve an open conflict.
func writeChoices(sb *strings.Builder, d api.ConflictDetail, state merge.State) error {
	current, other := merge.Authors(d)
	fmt.Fprintf(sb, "\nTo resolve it, run `%s` with one of:\n", shell.Commandf("lockstep conflicts resolve %s", d.ID))
	t := &output.Table{}
	switch state {
	case merge.Clean:
		t.Add("  --merge", "keep both edits, which do not overlap")
	case merge.Overlapping:
		t.Add("  --tool", "combine the edits, which overlap, in an editor or merge tool")
	case merge.Unavailable:
	}
	t.Add("  --keep current", "keep the version from "+current)
	t.Add("  --keep other", "keep the version from "+other)
	t.Add("  --keep both", "keep both as separate files")
	t.Add("  --with FILE", "use the contents of FILE")
	return t.Print(sb)
}

func conflictState(d api.ConflictDetail) string {
	switch d.State {
	case "open":
		return "open since " + output.Time(d.Time)
	case "automatic":
		return "resolved automatically at " + output.Time(d.Time)
	}
	return fmt.Sprintf("resolved by %s at revision %s: %s", d.ResolvedBy, api.FormatRevision(d.Resolved), d.Resolution)
}

// writeDiff writes a diff. For a terminal it escapes control characters, so that file contents
// cannot inject escape sequences.
func writeDiff(sb *strings.Builder, text string, terminal bool) {
	if !terminal {
		sb.WriteString(text)
		return
	}
	for line := range strings.Lines(text) {
		body, end := strings.CutSuffix(line, "\n")
		for i, part := range strings.Split(body, "\t") {
			if i > 0 {
				sb.WriteByte('\t')
			}
			sb.WriteString(output.Printable(part))
		}
		if end {
			sb.WriteByte('\n')
		}
	}
}
