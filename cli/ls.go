package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func newLsCommand(a *app) *cobra.Command {
	var r api.ListRequest
	var checkpoint string
	cmd := &cobra.Command{
		Use:   "ls [PATH[@REV]]",
		Short: "List files as they were at any time, or deleted files",
		Long: `List a directory as it was at revision REV, by default the latest. That includes
queued saves. You can omit PATH if this machine syncs only one folder.

With --deleted, list the paths that "lockstep undo --deleted" can recover. Both
--deleted and --search include subdirectories. A deleted file is listed under
the path that it had then, even if its directory has been renamed since.
Temporary files, such as swap files, are listed only if you name or search them.

See "lockstep help revisions" for the syntax of PATH@REV. If the last name in
PATH contains an @, add @head.`,
		Example: `  lockstep ls "docs:letters@2h ago"
  lockstep ls --deleted docs
  lockstep ls docs@12 --search tax`,
		Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: func(_ *cobra.Command, args []string, toComplete string) ([]string, cobra.ShellCompDirective) {
			switch {
			case len(args) > 0:
				return nil, cobra.ShellCompDirectiveNoFileComp
			case hasRevision(toComplete):
				return a.complete.version("PATH@REV", toComplete)
			}
			return a.complete.pathInHistory(toComplete, r.Deleted)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			svc, err := a.daemon.service()
			switch {
			case err != nil:
			case len(args) == 0:
				r.Target, err = defaultFolder(cmd.Context(), a.env, svc, "ls", checkpoint)
			case hasRevision(args[0]), a.env.inHistoryMount(args[0]):
				r.Target, r.Rev, err = a.env.targetRev(args[0])
			default:
				r.Target, err = a.env.target(args[0])
			}
			if err != nil {
				return err
			}
			r.Target.Checkpoint = checkpoint
			r.Recursive = r.Recursive || r.Deleted || r.Search != ""
			return runLs(cmd.Context(), a, svc, r)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&r.Deleted, "deleted", false, "list deleted paths")
	f.BoolVarP(&r.Recursive, "recursive", "R", false, "include subdirectories")
	f.StringVar(&r.Search, "search", "", "list only names that match all `WORDS`, as in find")
	addCheckpointFlag(cmd, &checkpoint)
	return cmd
}

// hasRevision reports whether arg has the form PATH@REV. A revision never contains a slash.
func hasRevision(arg string) bool {
	return strings.LastIndexByte(arg, '@') > strings.LastIndexAny(arg, `/\`)
}

func runLs(ctx context.Context, a *app, svc api.Service, r api.ListRequest) error {
	when, none := "COMMITTED", "no files found"
	if r.Deleted {
		when, none = "DELETED", "no deleted files found"
	}
	t := output.NewTable("REVISION", when, "MACHINE", "SIZE", "PATH")
	t.Right = map[int]bool{0: true, 3: true}
	out, found := output.NewJSONArray(a.out.Stdout), false
	for more := true; more; more = r.Cursor != "" {
		page, err := api.OpList.Call(ctx, svc, r)
		if err != nil {
			return err
		}
		a.out.Notice(page.Notice)
		for _, e := range page.List {
			if a.out.JSON {
				err = out.Add(e)
			} else {
				err = t.AddTo(a.out.Stdout, lsRow(e)...)
			}
			if err != nil {
				return err
			}
			found = true
		}
		r.Cursor = page.Next
	}
	switch {
	case a.out.JSON:
		return out.Close()
	case !found:
		a.out.Notice(none)
		return nil
	}
	return t.Print(a.out.Stdout)
}

func lsRow(e api.ListEntry) []string {
	path, length := output.Printable(e.Path), "-"
	switch e.Kind {
	case "directory":
		path += "/"
	case "symlink":
		path += " -> " + output.Printable(e.Target)
	default:
		length = output.Size(e.Size)
	}
	if e.Purged {
		path += " (purged)"
	}
	if e.Provisional {
		path += provisionalNote
	}
	if d := e.Deleted; d != nil {
		return []string{api.FormatRevision(d.Revision), output.Time(d.Time), cmp.Or(d.NodeTitle, d.Node), length, path}
	}
	return []string{api.FormatRevision(e.Revision), output.Time(e.Time), cmp.Or(e.NodeTitle, e.Node), length, path}
}

// pathInHistory completes a path that the shell may not find on disk. With deleted, it
// suggests deleted paths and the directories that may contain some.
func (c *completer) pathInHistory(toComplete string, deleted bool) ([]string, cobra.ShellCompDirective) {
	dir := toComplete[:strings.LastIndexByte(toComplete, '/')+1]
	if name, _, ok := strings.Cut(toComplete, ":"); ok && dir == "" && isName(name) {
		dir = name + ":"
	}
	words, directive := c.fromDaemon(toComplete, func(ctx context.Context, svc api.Service) (out []string, err error) {
		r := api.ListRequest{Prefix: api.RawPath(toComplete[len(dir):]), Limit: maxCompletions}
		if r.Target, err = c.env.target(dir + "."); err != nil {
			return nil, err
		}
		page, _ := api.OpList.Call(ctx, svc, r) // fails if the directory is deleted
		entries := page.List
		if deleted {
			r.Deleted = true
			page, err = api.OpList.Call(ctx, svc, r)
			entries = append(entries, page.List...)
		}
		for _, e := range entries {
			word := dir + e.Path[strings.LastIndexByte(e.Path, '/')+1:]
			switch {
			case e.PathB64 != "" || word != output.Printable(word) || strings.ContainsAny(word[len(dir):], "$`<>"):
				// Other nodes choose these names, and completion scripts may expand them.
			case e.Kind == "directory":
				out = append(out, word+"/")
			case deleted == (e.Deleted != nil):
				out = append(out, word)
			}
		}
		return out, err
	})
	if len(words) == 0 {
		return c.path(toComplete)
	}
	return words, directive | cobra.ShellCompDirectiveNoSpace
}

// undeleteOptions has the flags of "undo --deleted".
type undeleteOptions struct {
	all, dryRun bool
	since       string
}

func (o *undeleteOptions) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&o.all, "all", false, "also bring back files deleted long before their directory")
	f.StringVar(&o.since, "since", "", "bring back what was deleted from `TIME` on, such as 2h")
	f.BoolVar(&o.dryRun, "dry-run", false, "list the changes without making them")
}

func (o *undeleteOptions) run(ctx context.Context, a *app, path string) (err error) {
	if o.all && o.since != "" {
		return badUsage("undo: use either --all or --since")
	}
	r := api.UndeleteRequest{All: o.all, DryRun: o.dryRun}
	if r.Since, err = a.env.parseTimeFlag("since", o.since); err != nil {
		return err
	}
	if r.Target, err = a.env.target(path); err != nil {
		return err
	}
	return runUndelete(ctx, a, r)
}

func runUndelete(ctx context.Context, a *app, r api.UndeleteRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	preview := newRollbackPreview(a)
	stop := syncProgress(ctx, a.out, svc, "undelete", r.Target.Folder)
	res, err := api.OpUndelete.Call(ctx, svc, r, preview.add)
	stop()
	if !r.DryRun && errors.Is(err, context.Canceled) {
		return fmt.Errorf("undelete %s: interrupted, but some paths may already be recovered; check `lockstep ls --deleted`", r.Target)
	}
	if err != nil {
		return err
	}
	writeSuspensions(a.out.Stderr, res.Suspended)
	pending := res.Revision > 0 && !res.OnDisk
	if a.out.JSON {
		if pending {
			res.OnDisk = followRevision(ctx, a, svc, "undelete", res.Folder, res.Revision) == ""
		}
		return output.PrintJSON(a.out.Stdout, struct {
			api.UndeleteResult
			List []api.RollbackChange `json:"list"`
		}{res, preview.changes})
	}
	place := res.Folder
	if res.Path != "" {
		place += ":" + res.Path
	}
	source := output.Printable(place)
	n := changeTotal(res.Tally)
	switch {
	case res.Changes == 0:
		_, err = fmt.Fprintf(a.out.Stdout, "nothing to undelete in %s\n", source)
	case res.DryRun:
		if err := preview.table.Print(a.out.Stdout); err != nil {
			return err
		}
		_, err = fmt.Fprintf(a.out.Stdout, "would undelete %s: %s\n", source, n)
	case res.Local:
		_, err = fmt.Fprintf(a.out.Stdout, "undeleted %s: %s recovered on this machine and queued to sync\n", source, n)
	default:
		_, err = fmt.Fprintf(a.out.Stdout, "undeleted %s: %s recovered as of revision %d\n", source, n, res.Revision)
	}
	if res.Older > 0 && r.Since.IsZero() {
		a.out.Notice(fmt.Sprintf("skipped %s deleted earlier; use --all to recover everything", output.Plural(res.Older, "path", "paths")))
	}
	if res.Occupied > 0 {
		a.out.Notice(fmt.Sprintf("skipped %s because other files are in the way; see `%s`",
			output.Plural(res.Occupied, "path", "paths"), shell.Commandf("lockstep ls --deleted %s", place)))
	}
	if res.Purged > 0 {
		a.out.Notice(fmt.Sprintf("skipped %s", output.Plural(res.Purged, "purged file", "purged files")))
	}
	a.out.Notice(res.Notice)
	if res.Held > 0 {
		a.out.Notice(fmt.Sprintf("%s deletions need approval; restore those files with `%s`",
			output.Count(res.Held), shell.Commandf("lockstep folder revert %s", res.Folder)))
	}
	if err == nil && pending {
		err = reportLocalUpdate(ctx, a, svc, "undelete", res.Folder, res.Revision)
	}
	return err
}
