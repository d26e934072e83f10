package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

type conflictsOptions struct {
	all    bool
	folder string // empty for all folders
}

func newConflictsCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "conflicts [PATH]",
		Short: "List, inspect and resolve conflicts",
		Long: `When a file is changed on two machines at once, Lockstep keeps both versions.
The one committed first stays in place and is called "current". The "other"
version is saved next to it as a conflict copy, named
"name (conflict MACHINE rREVISION).ext".

Without a subcommand, this lists the open conflicts in PATH, or in all folders.
PATH is a folder, a directory or a file, as for "lockstep log". For a folder
that is named like a subcommand, add a colon: "lockstep conflicts show:".

You can also resolve a conflict by hand: delete the copy to keep the current
version, move it over the file to keep the other one, or rename it to keep both.`,
		Example: `  lockstep conflicts
  lockstep conflicts docs
  lockstep conflicts docs:reports --all
  lockstep conflicts .`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) <= 1:
				return nil
			case len(suggestCommands(cmd, args[0])) > 0:
				return unknownCommand(cmd, args[0])
			}
			return errors.New("wrong arguments; usage: `lockstep conflicts [PATH]`")
		},
	}
	var o conflictsOptions
	add := func(c *cobra.Command) {
		c.Flags().BoolVar(&o.all, "all", false, "include resolved conflicts")
		c.Flags().StringVar(&o.folder, "folder", "", "list only the conflicts in `FOLDER`")
		c.RunE = func(cmd *cobra.Command, args []string) error { return runConflicts(cmd.Context(), a, o, args) }
	}
	ls := &cobra.Command{
		Use:   "ls [PATH]",
		Short: "List open conflicts",
		Args:  cobra.MaximumNArgs(1),
	}
	add(ls)
	add(cmd)
	cmd.AddCommand(ls, newConflictsShowCommand(a), newConflictsResolveCommand(a))
	return cmd
}

func runConflicts(ctx context.Context, a *app, o conflictsOptions, args []string) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	scope := conflictScope{folder: o.folder}
	if len(args) == 1 {
		if scope, err = scopeOfConflicts(ctx, a.env, svc, args[0]); err != nil {
			return err
		}
	}
	if o.folder != "" && o.folder != scope.folder {
		return badUsage("conflicts: %s is not in the folder %q; leave out --folder", render.Quoted(args[0]), o.folder)
	}
	if a.out.JSON {
		out := output.NewJSONArray(a.out.Stdout)
		err := scope.list(ctx, svc, o.all, func(c api.Conflict) error { return out.Add(c) })
		if err := warnIfPartial(a.out, err); err != nil {
			return err
		}
		return out.Close()
	}
	head := []string{"ID", "KIND", "CURRENT", "OTHER", "SINCE", "PATH"}
	if o.all {
		head = []string{"ID", "KIND", "CURRENT", "OTHER", "RESOLUTION", "PATH"}
	}
	t := output.NewTable(head...)
	t.MaxWidth = output.TerminalWidth(a.out.Stdout)
	n, open := 0, false
	machines := machineTitlesOf(ctx, svc)
	err = scope.list(ctx, svc, o.all, func(c api.Conflict) error {
		n++
		open = open || c.State == "open"
		winner := formatSide(machines.Of(c.WinnerNode), c.WinnerRevision)
		loser := formatSide(machines.Of(c.LoserNode), c.LoserRevision)
		row := []string{c.ID, c.Kind, winner, loser, c.Time.Local().Format("Jan _2 15:04")}
		if o.all {
			row[4] = formatResolution(c)
		}
		return t.AddTo(a.out.Stdout, append(row, output.Printable(c.Path))...)
	})
	if err := warnIfPartial(a.out, err); err != nil {
		return err
	}
	defer writeComingConflicts(ctx, a.out.Stdout, svc, scope)
	if n == 0 {
		what := "no open conflicts\n"
		if o.all {
			what = "no conflicts\n"
		}
		_, err = io.WriteString(a.out.Stdout, what)
		return err
	}
	if err := t.Print(a.out.Stdout); err != nil {
		return err
	}
	if !open {
		return nil
	}
	_, err = io.WriteString(a.out.Stdout, `
inspect: lockstep conflicts show ID
resolve: lockstep conflicts resolve ID --keep current|other|both
         (or --merge, --tool or --with FILE)
`)
	return err
}

// writeComingConflicts lists the paths that were changed on both sides without a quorum, within the
// scope. This only adds to the list of conflicts, so it writes nothing if the status is unavailable.
func writeComingConflicts(ctx context.Context, w io.Writer, svc api.Service, scope conflictScope) {
	st, err := api.OpStatus.Call(ctx, svc, api.StatusRequest{})
	if err != nil {
		return
	}
	var paths strings.Builder
	for _, f := range st.Folders {
		selected := scope.folder == "" || scope.folder == f.Name
		if !selected || f.Tentative == nil {
			continue
		}
		unlisted := f.Tentative.EditedOnBothSides
		for _, p := range f.Tentative.Waiting {
			if !p.Cause.Is(reason.EditedOnBothSides) {
				continue
			}
			unlisted--
			if scope.contains(p.Path, p.PathB64) {
				fmt.Fprintf(&paths, "  %s:%s\n", f.Name, output.Printable(p.Path))
			}
		}
		if unlisted > 0 {
			fmt.Fprintf(&paths, "  and %s more in %s\n", output.Count(uint64(unlisted)), f.Name)
		}
	}
	if paths.Len() == 0 {
		return
	}
	fmt.Fprintf(w, `
changed on more than one machine, and likely to become conflicts when enough
machines are back:
%s
Until then, the conflict copies that "log" and "ls" show for these are
provisional, and each machine keeps its own version.
`, paths.String())
}

// maxNodeWidth is the width to which node names are truncated.
const maxNodeWidth = 10

func formatSide(node string, rev uint64) string {
	switch {
	case rev == 0:
		return "-"
	case node == "":
		return fmt.Sprintf("r%d", rev)
	}
	return fmt.Sprintf("%s r%d", output.Truncate(node, maxNodeWidth), rev)
}

func formatResolution(c api.Conflict) string {
	if c.State == "resolved" {
		kept := c.Resolution
		if kept == api.KeepWith {
			kept = "file"
		}
		return fmt.Sprintf("%s (%s)", kept, output.Truncate(c.ResolvedBy, maxNodeWidth))
	}
	return c.State
}

// conflictID parses FOLDER#N. The folder is optional if this node syncs only one.
func conflictID(ctx context.Context, env *environment, svc api.Service, verb, arg string) (r api.ConflictRequest, err error) {
	name, number, ok := strings.Cut(arg, "#")
	if !ok {
		name, number = "", arg
	}
	r.Number, err = strconv.ParseUint(number, 10, 64)
	validNumber := err == nil && isDigits(number) && r.Number > 0
	validName := name == "" || isName(name)
	if !validNumber || !validName {
		return r, badUsage("%s: invalid conflict ID %q: use FOLDER#N as listed by `lockstep conflicts`, such as docs#1", verb, arg)
	}
	r.Folder = name
	if name == "" {
		t, err := onlyFolder(ctx, env, svc, verb)
		if err != nil {
			return r, err
		}
		r.Folder = t.Folder
	}
	return r, nil
}
