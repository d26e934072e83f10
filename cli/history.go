package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

type logCmdOptions struct {
	path         string
	checkpoint   string
	since, until string
	match        []string
	limit        int
	before       uint64
	linearizable bool
	hashes       bool
}

func newLogCommand(a *app) *cobra.Command {
	var o logCmdOptions
	cmd := &cobra.Command{
		Use:   "log [PATH]",
		Short: "List the changes to a file, directory or folder",
		Long: `List a folder's revisions or a path's versions, newest first. Each revision
names its first five changes; "lockstep history show" lists them all. Renames are
followed, and deleted paths still have a log. For a directory, the log covers
everything in it. Without PATH, it covers the only folder that this machine
syncs, or else all folders.

Saves that wait for other machines have a name such as queued~hq3k2m9x1a instead
of a number. If a revision was committed late, the log also shows when it was
saved.

A --match pattern without a slash, such as '*.go', matches file names. One with
a slash, such as 'src/*.go' or '**/old/*', matches paths relative to PATH.`,
		Example: `  lockstep log --since 2h
  lockstep log docs -n 10
  lockstep log docs:gone.txt
  lockstep log docs --match '*.go' --since "monday"`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				o.path = args[0]
			}
			return runLog(cmd.Context(), a, o, len(args) == 1)
		},
	}
	f := cmd.Flags()
	f.IntVarP(&o.limit, "number", "n", 0, "list at most `N` entries (default: all)")
	f.StringVar(&o.since, "since", "", "list entries from `TIME` on, such as monday or 2h")
	f.StringVar(&o.until, "until", "", "list entries up to `TIME`")
	f.Uint64Var(&o.before, "before", 0, "list only revisions with a number below `N`")
	f.StringArrayVar(&o.match, "match", nil, "list only paths that match `PATTERN` (repeatable)")
	f.BoolVar(&o.linearizable, "linearizable", false, "check with the cluster for an up-to-date result")
	f.BoolVar(&o.hashes, "hashes", false, "also print the hash of each revision or file version")
	addCheckpointFlag(cmd, &o.checkpoint)
	return cmd
}

func runLog(ctx context.Context, a *app, o logCmdOptions, hasPath bool) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	r := api.LogRequest{Limit: o.limit, Before: o.before, Linearizable: o.linearizable, Sample: logSample}
	for _, m := range o.match {
		r.Match = append(r.Match, api.RawPath(m))
	}
	if o.limit < 0 {
		return badUsage("log: invalid -n %d: use a positive number, or 0 for all", o.limit)
	}
	if r.Since, err = a.env.parseTimeFlag("since", o.since); err != nil {
		return err
	}
	if r.Until, err = a.env.parseTimeFlag("until", o.until); err != nil {
		return err
	}
	var folders []api.Folder
	if !hasPath {
		if folders, err = foldersToLog(ctx, a.env, svc, o.checkpoint); err != nil {
			return err
		}
	}
	switch {
	case hasPath:
		r.Target, err = a.env.targetOfAnyVersion(o.path)
	case len(folders) == 0:
		r.Target, err = defaultFolder(ctx, a.env, svc, "log", o.checkpoint)
	case o.before != 0:
		err = badUsage("log: each folder has its own revision numbers, so name a folder, or use --until")
	}
	if err != nil {
		return err
	}
	r.Target.Checkpoint = o.checkpoint
	read := singleLog(ctx, svc, r)
	if len(folders) > 0 {
		read = mergedLog(ctx, svc, r, folders)
	}
	if a.out.JSON {
		out := output.NewJSONArray(a.out.Stdout)
		_, err := read(func(folder string, e api.LogEntry) error { return out.Add(logItem(folder, e)) })
		if err != nil {
			return err
		}
		return out.Close()
	}
	return printLog(a, read, o.hashes, titlesIn(folders))
}

// printLog prints a folder's revisions as they arrive, or a path's versions as a table.
func printLog(a *app, read logReader, withHashes bool, titles folderTitles) error {
	var versions *output.Table
	shortened := false
	fresh, err := read(func(folder string, e api.LogEntry) error {
		if e.Commit != nil {
			shortened = shortened || unlistedChanges(*e.Commit) > 0
			text := formatRevision(*e.Commit, withHashes)
			if folder != "" {
				text = titles.of(folder) + "  " + text
			}
			_, err := io.WriteString(a.out.Stdout, text)
			return err
		}
		if versions == nil {
			versions = newVersionTable(withHashes)
		}
		if folder != "" {
			e.Version.Path = folder + ":" + e.Version.Path
		}
		return versions.AddTo(a.out.Stdout, versionRow(*e.Version, withHashes)...)
	})
	if err != nil {
		return err
	}
	if versions != nil {
		if err := versions.Print(a.out.Stdout); err != nil {
			return err
		}
	}
	if shortened {
		a.out.Notice("to list all changes of a revision, run `lockstep history show FOLDER@REV`")
	}
	writeFreshness(a.out.Stderr, "", fresh)
	return nil
}

func logItem(folder string, e api.LogEntry) any {
	if e.Version != nil {
		return struct {
			Folder string `json:"folder,omitempty"`
			*api.LogVersion
		}{folder, e.Version}
	}
	return struct {
		Folder string `json:"folder,omitempty"`
		*api.LogCommit
	}{folder, e.Commit}
}

func newVersionTable(withHashes bool) *output.Table {
	head := []string{"REVISION", "TIME", "MACHINE", "ACTION", "KIND", "SIZE", "MODE"}
	if withHashes {
		head = append(head, "HASH")
	}
	t := output.NewTable(append(head, "PATH")...)
	t.Right = map[int]bool{0: true, 5: true}
	return t
}

func versionRow(v api.LogVersion, withHash bool) []string {
	path := output.Printable(v.Path)
	switch {
	case v.From != "":
		path += " <- " + output.Printable(v.From)
	case v.To != "":
		path += " -> " + output.Printable(v.To)
	}
	if v.Edited {
		path += " (edited)"
	}
	if v.Purged {
		path += " (purged)"
	}
	if v.Provisional {
		path += provisionalNote
	}
	kind, length, mode := v.Kind, output.Size(v.Size), v.Mode
	switch v.Kind {
	case "absent":
		kind, length, mode = "-", "-", "-"
	case "directory":
		length = "-"
	}
	row := []string{api.FormatRevision(v.Revision), output.Time(v.Time), cmp.Or(v.NodeTitle, v.Node), v.Action, kind, length, mode}
	if withHash {
		row = append(row, cmp.Or(short(v.Content), "-"))
	}
	return append(row, withSaved(path, v.Save))
}

// withSaved adds the time of a save that was committed late to the last cell of a row.
func withSaved(cell string, s api.Save) string {
	if s.Saved.IsZero() {
		return cell
	}
	if cell != "" {
		cell += " "
	}
	return cell + "(saved " + output.Time(s.Saved) + ")"
}

func revisionRange(first, last uint64) string {
	if first == last {
		return fmt.Sprint(last)
	}
	return fmt.Sprintf("%d-%d", first, last)
}

func newCatCommand(a *app) *cobra.Command {
	var linearizable bool
	var checkpoint string
	cmd := &cobra.Command{
		Use:   "cat PATH@REV",
		Short: "Print a version of a file",
		Long: `Write the contents of a file at revision REV to stdout. A nonzero exit code
means that the output is incomplete. See "lockstep help revisions" for the
syntax of PATH@REV.`,
		Example: `  lockstep history cat docs:letters/tax.txt@12 > tax-then.txt`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runCat(cmd.Context(), a, args[0], checkpoint, linearizable)
		},
	}
	cmd.Flags().BoolVar(&linearizable, "linearizable", false, "check with the cluster for an up-to-date result")
	addCheckpointFlag(cmd, &checkpoint)
	return cmd
}

func runCat(ctx context.Context, a *app, arg, checkpoint string, linearizable bool) error {
	if a.out.JSON {
		return badUsage("cat prints raw file contents and does not support --json")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	r := api.CatRequest{Linearizable: linearizable}
	if r.Target, r.Rev, err = a.env.targetRev(arg); err != nil {
		return err
	}
	r.Target.Checkpoint = checkpoint
	started := false
	bar := a.out.StartProgress("cat")
	err = api.OpCat.Call(ctx, svc, r, func(info api.CatInfo) io.Writer {
		started = true
		if !isRegularFile(a.out.Stdout) {
			bar.Stop()
		}
		writeFreshness(a.out.Messages(), "", info.Fresh)
		a.out.Notice(info.Notice)
		bar.Set(output.Position{TotalBytes: info.Size})
		return io.MultiWriter(a.out.Stdout, bar)
	})
	bar.Stop()
	if err != nil && started {
		return fmt.Errorf("cat %s: the output is incomplete: %w", output.Printable(arg), err)
	}
	return err
}

func newRollbackCommand(a *app) *cobra.Command {
	var r api.RollbackRequest
	cmd := &cobra.Command{
		Use:   "rollback PATH@REV",
		Short: "Return a path to an earlier time, on all machines",
		Long: `Return PATH to its state at revision REV, on all machines. Local changes are
committed first. The rollback is one new revision, so the current state stays in
history, and the output shows how to undo it. On a terminal, rolling back a
directory or folder shows the changes and asks first. To take back only the last
change, use "lockstep undo".

While too few machines are online, the rollback edits the files on this machine,
and syncs later like any other edit. It changes nothing if any content is
unavailable.

The command waits for the local files to be updated, unless there is no progress
for a minute. To get a separate copy of an old version, use "lockstep restore".
See "lockstep help revisions" for the syntax of PATH@REV.`,
		Example: `  lockstep rollback "docs:letters/tax.txt@yesterday 14:00"
  lockstep rollback "docs@2h ago" --dry-run`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if r.Target, r.Rev, err = a.env.targetRev(args[0]); err != nil {
				return err
			}
			return runRollback(cmd.Context(), a, r)
		},
	}
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "list the changes without making them")
	cmd.Flags().Uint64Var(&r.IfUnchangedSince, "if-unchanged-since", 0, "fail if PATH has changed after revision number `N`")
	cmd.Flags().StringVarP(&r.Message, "message", "m", "", "use `TEXT` as the commit message")
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask before rolling back a directory or ignore rules")
	return cmd
}

// rollbackPreview collects the changes of a dry run, for JSON or as a table.
type rollbackPreview struct {
	a       *app
	changes []api.RollbackChange
	table   *output.Table
}

func newRollbackPreview(a *app) *rollbackPreview {
	t := output.NewTable("ACTION", "KIND", "SIZE", "PATH")
	t.Right = map[int]bool{2: true}
	return &rollbackPreview{a: a, changes: []api.RollbackChange{}, table: t}
}

func (p *rollbackPreview) add(c api.RollbackChange) error {
	if p.a.out.JSON {
		p.changes = append(p.changes, c)
		return nil
	}
	sz := ""
	if c.Kind == "file" {
		sz = output.Size(c.Size)
	}
	path := output.Printable(c.Path)
	if c.From != "" {
		path = output.Printable(c.From) + " -> " + path
	}
	if c.Edited {
		path += " (edited)"
	}
	return p.table.AddTo(p.a.out.Results(), c.Action, c.Kind, sz, path)
}

func runRollback(ctx context.Context, a *app, r api.RollbackRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	if !r.DryRun && a.prompt.ShouldAsk() {
		if r, err = confirmRollback(ctx, a, svc, r); err != nil {
			return err
		}
	}
	preview := newRollbackPreview(a)
	stop := syncProgress(ctx, a.out, svc, "rollback", r.Target.Folder)
	res, err := api.OpRollback.Call(ctx, svc, r, preview.add)
	stop()
	if err != nil {
		return explainInterruptedRollback(err, r)
	}
	a.out.Notice(render.WithCommands(res.Notice, res.Actions))
	writeWarning(a.out.Stderr, res.Warning)
	writeSuspensions(a.out.Stderr, res.Suspended)
	if a.out.JSON {
		if res.Revision > 0 && !res.OnDisk {
			res.OnDisk = followRevision(ctx, a, svc, "rollback", res.Folder, res.Revision) == ""
		}
		doc := struct {
			api.RollbackResult
			List *[]api.RollbackChange `json:"list,omitempty"`
		}{RollbackResult: res}
		if res.DryRun {
			doc.List = &preview.changes
		}
		return output.PrintJSON(a.out.Stdout, doc)
	}
	place := res.Folder
	if res.Path != "" {
		place += ":" + res.Path
	}
	source := output.Printable(place)
	n, target := changeTotal(res.Tally), api.FormatRevision(res.Target)
	unchanged := res.Revision == 0
	if res.DryRun {
		unchanged = res.Changes == 0
	}
	switch {
	case res.Local:
		_, err = fmt.Fprintf(a.out.Stdout, "rolled back %s to revision %s: %s changed on this machine and queued to sync\nundo: %s\n",
			source, target, n, shell.Commandf("lockstep rollback %s@%s", place, api.FormatRevision(res.Previous)))
	case unchanged && res.Skipped > 0:
		_, err = fmt.Fprintf(a.out.Stdout, "nothing in %s can be rolled back to revision %s by a guest\n", source, target)
	case unchanged && res.Purged > 0:
		_, err = fmt.Fprintf(a.out.Stdout, "nothing in %s can be rolled back to revision %s: the content of every file that differs was purged\n", source, target)
	case unchanged:
		_, err = fmt.Fprintf(a.out.Stdout, "%s already matches revision %s; nothing to do\n", source, target)
		if r.Rev.Kind == api.RevHead && res.Path != "" {
			a.out.Notice(fmt.Sprintf("head~N counts the revisions of the whole folder; to take back the last change to this path, run `%s`",
				shell.Commandf("lockstep undo %s", place)))
		}
	case res.DryRun:
		if err := preview.table.Print(a.out.Stdout); err != nil {
			return err
		}
		_, err = fmt.Fprintf(a.out.Stdout, "would roll back %s to revision %s: %s\n", source, target, summarizeChanges(res.Tally))
	default:
		_, err = fmt.Fprintf(a.out.Stdout, "rolled back %s to revision %d: %s changed in revision %d\nundo: %s\n",
			source, res.Target, n, res.Revision, shell.Commandf("lockstep rollback %s@%d", place, res.Previous))
		if err == nil && !res.OnDisk {
			err = reportLocalUpdate(ctx, a, svc, "rollback", res.Folder, res.Revision)
		}
	}
	return err
}

// explainInterruptedRollback replaces a cancellation error with a warning that the rollback may still take
// effect. It returns other errors unchanged.
func explainInterruptedRollback(err error, r api.RollbackRequest) error {
	if r.DryRun || !errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("roll back %s: interrupted, but the rollback may already be committed; check `lockstep log`", r.Target)
}

// reportLocalUpdate waits for a committed revision to be applied locally and prints the outcome.
func reportLocalUpdate(ctx context.Context, a *app, svc api.Service, label, folder string, rev uint64) error {
	outcome := followRevision(ctx, a, svc, label, folder, rev)
	if outcome == "" {
		outcome = "the local files are up to date"
	}
	_, err := fmt.Fprintln(a.out.Stdout, outcome)
	return err
}
