package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func newUndoCommand(a *app) *cobra.Command {
	var deleted bool
	var o undeleteOptions
	cmd := &cobra.Command{
		Use:   "undo PATH[@REV]",
		Short: "Take back a change, or bring back deleted files",
		Long: `Take back the last change to PATH on every machine, whether that was an edit, a
deletion, a rename or its creation. For a directory or folder, take back the
last revision that changed something in it.

Deleting a directory can take several revisions, so it returns with the same
machine's run of deletions in it, back to a pause of a minute. A directory that
arrived in several revisions loses only the last, and the output gives the
command that removes all of it.

With @REV, take back what that revision did to PATH and keep the later
revisions. A file that has changed since is named and left alone.

A move between two folders is always taken back as a whole, in both of them.

Your edits are saved in history first. The undo is a new revision, so running
the command again reverses it. To go back further, find a revision with
"lockstep log" and use "lockstep rollback".

With --deleted, bring back the last version of a deleted PATH, or of the deleted
files anywhere in it, and keep all other changes. Existing files are never
overwritten. A directory returns without the files that were deleted more than a
minute before it was, unless you use --all or --since. Temporary files, and
conflict copies that you have resolved, return only if you name them or use
--all. To see what can be brought back, run "lockstep ls --deleted PATH".`,
		Example: `  lockstep undo plan.md
  lockstep undo docs@12 --dry-run
  lockstep undo --deleted docs --since 2h`,
		Args: cobra.ExactArgs(1),
		ValidArgsFunction: func(_ *cobra.Command, args []string, toComplete string) ([]string, cobra.ShellCompDirective) {
			switch {
			case len(args) > 0:
				return nil, cobra.ShellCompDirectiveNoFileComp
			case deleted:
				return a.complete.pathInHistory(toComplete, true)
			}
			return a.complete.version("PATH[@REV", toComplete)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case deleted:
				return o.run(cmd.Context(), a, args[0])
			case o.all || o.since != "":
				return badUsage("undo: --all and --since need --deleted")
			}
			return runUndo(cmd.Context(), a, args[0], o.dryRun)
		},
	}
	cmd.Flags().BoolVar(&deleted, "deleted", false, "bring back deleted files, and change nothing else")
	o.addFlags(cmd)
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask before deleting files or changing ignore rules")
	return cmd
}

// undoRequest parses PATH[@REV]. An @ that no revision follows is part of the name, as in icon@2x.png.
func undoRequest(ctx context.Context, a *app, svc api.Service, arg string) (api.UndoRequest, error) {
	target, rev, err := a.env.targetRev(arg)
	if a.env.inHistoryMount(arg) {
		return api.UndoRequest{Target: target, Rev: &rev}, err
	}
	hasRevision := err == nil
	if hasRevision && rev.Kind == api.RevTag {
		tags, err := api.OpTags.Call(ctx, svc, api.TagsRequest{})
		if err != nil {
			return api.UndoRequest{}, err
		}
		hasRevision = slices.ContainsFunc(tags, func(t api.Tag) bool { return t.Name == rev.Text })
	}
	if hasRevision {
		return api.UndoRequest{Target: target, Rev: &rev}, nil
	}
	target, err = a.env.target(arg)
	return api.UndoRequest{Target: target}, err
}

// undoReport is the result of an undo with its paths.
type undoReport struct {
	api.UndoResult
	List []api.RollbackChange `json:"list"`
}

func callUndo(ctx context.Context, svc api.Service, r api.UndoRequest) (undoReport, error) {
	list := []api.RollbackChange{}
	res, err := api.OpUndo.Call(ctx, svc, r, func(c api.RollbackChange) error {
		list = append(list, c)
		return nil
	})
	return undoReport{res, list}, err
}

func runUndo(ctx context.Context, a *app, arg string, dryRun bool) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	r, err := undoRequest(ctx, a, svc, arg)
	if err != nil {
		return err
	}
	r.DryRun = dryRun
	var shown []api.RollbackChange
	if !r.DryRun && a.prompt.ShouldAsk() {
		if r, shown, err = confirmUndo(ctx, a, svc, r); err != nil {
			return err
		}
	}
	stop := syncProgress(ctx, a.out, svc, "undo", r.Target.Folder)
	report, err := callUndo(ctx, svc, r)
	stop()
	if !r.DryRun && errors.Is(err, context.Canceled) {
		return fmt.Errorf("undo %s: interrupted, but the undo may already be committed; check `lockstep log`", output.Printable(arg))
	}
	if err != nil {
		return err
	}
	a.out.Notice(render.WithCommands(report.Notice, report.Actions))
	writeWarning(a.out.Stderr, report.Warning)
	writeSuspensions(a.out.Stderr, report.Suspended)
	stillApplying := report.Revision > 0 && !report.OnDisk
	if a.out.JSON {
		if stillApplying {
			report.OnDisk = followRevision(ctx, a, svc, "undo", report.Folder, report.Revision) == ""
		}
		err = output.PrintJSON(a.out.Stdout, report)
	} else {
		// The list is still on the screen above the question, unless it was cut short or has changed.
		shownInFull := len(shown) <= maxListedChanges && slices.Equal(shown, report.List)
		if shownInFull && a.out.IsTerminal(a.out.Stdout) {
			report.List = nil
		}
		report.Node = machineTitlesOf(ctx, svc).Of(report.Node)
		err = report.print(a.out.Stdout)
	}
	switch {
	case err != nil:
		return err
	case report.Changes == 0 && report.Skipped > 0:
		return fmt.Errorf("no part of %s can be undone; to get an earlier version, see `lockstep log` and use `lockstep rollback`",
			report.revisions())
	case stillApplying && !a.out.JSON:
		return reportLocalUpdate(ctx, a, svc, "undo", report.Folder, report.Revision)
	}
	return nil
}

// previewUndo returns what r would do. That needs consent if it deletes anything, as undoing the creation of a file
// does, or changes ignore rules. A preview that fails needs none, because the undo reports any error that remains.
func previewUndo(ctx context.Context, svc api.Service, r api.UndoRequest) (preview undoReport, needsConsent bool) {
	r.DryRun = true
	r.SaveFirst = true
	preview, err := callUndo(ctx, svc, r)
	isHarmless := preview.Counts["delete"] == 0 && preview.Warning == ""
	return preview, err == nil && !isHarmless
}

// confirmUndo asks first if r needs consent. It returns the request to send, and the changes that it asked about.
func confirmUndo(
	ctx context.Context, a *app, svc api.Service, r api.UndoRequest,
) (api.UndoRequest, []api.RollbackChange, error) {
	preview, needsConsent := previewUndo(ctx, svc, r)
	if !needsConsent {
		return r, nil, nil
	}
	writeChanges(a.prompt.Stderr, preview.List, maxListedChanges)
	if preview.Counts["delete"] > 0 && preview.Move == nil {
		const note = "there is no earlier version of what this change created, so undoing it deletes that; " +
			"it stays in history"
		a.out.Paragraph(note)
	}
	fmt.Fprint(a.prompt.Stderr, preview.arrivalAdvice())
	writeWarning(a.prompt.Stderr, preview.Warning)
	r.IfUnchangedSince = preview.Previous
	question := fmt.Sprintf("Undo %s on every machine (%s)?", preview.revisions(), preview.summary())
	return r, preview.List, a.prompt.Confirm(ctx, question, errors.New("undo: nothing was changed"))
}

// revisions names the revision, the range of them or the move that the undo takes back.
func (r undoReport) revisions() string {
	if r.Move != nil {
		return fmt.Sprintf("the move from %s to %s", r.Move.To, r.Move.From)
	}
	if r.FirstUndone == 0 {
		return "revision " + api.FormatRevision(r.Undone)
	}
	return fmt.Sprintf("revisions %s to %s", api.FormatRevision(r.FirstUndone), api.FormatRevision(r.Undone))
}

// summary returns a line such as "2 files moved back".
func (r undoReport) summary() string {
	switch {
	case r.Move == nil:
		return summarizeChanges(r.Tally)
	case r.Counts["create"] == 0:
		return fmt.Sprintf("%s removed from %s, already in %s", changeTotal(r.Tally), r.Move.From, r.Move.To)
	case r.Move.Back:
		return changeTotal(r.Tally) + " moved back"
	}
	return changeTotal(r.Tally) + " moved"
}

// arrivalAdvice returns lines that say how to remove the rest of a new directory, or "" if there is no rest.
func (r undoReport) arrivalAdvice() string {
	if r.Arrival == nil {
		return ""
	}
	dir := r.Folder + ":" + r.Path
	advice := fmt.Sprintf("%s arrived in revisions %s to %s, and this undo covers only the last\n",
		output.Printable(dir), api.FormatRevision(r.Arrival.First), api.FormatRevision(r.Undone))
	if r.Arrival.Before == 0 {
		return advice + "to remove all of it, delete the directory\n"
	}
	before := dir + "@" + api.FormatRevision(r.Arrival.Before)
	return advice + fmt.Sprintf("to remove all of it: %s\n", shell.Commandf("lockstep rollback %s", before))
}

func (r undoReport) print(w io.Writer) error {
	limit := maxListedChanges + int(r.Skipped) // The skipped paths come first, and are all named.
	if r.DryRun {
		limit = len(r.List)
	}
	writeChanges(w, r.List, limit)
	what := r.revisions() + " by " + r.Node
	summary := r.summary()
	if r.Skipped > 0 {
		summary += ", " + output.Count(r.Skipped) + " left alone"
	}
	var err error
	switch {
	case r.Changes == 0 && r.Skipped > 0:
	case r.Changes == 0:
		has := "has"
		if r.FirstUndone != 0 {
			has = "have"
		}
		_, err = fmt.Fprintf(w, "%s %s already been undone; nothing to do\n", what, has)
	case r.DryRun:
		_, err = fmt.Fprintf(w, "would undo %s: %s\n", what, summary)
	case r.Local:
		_, err = fmt.Fprintf(w, "undid %s on this machine, and queued that to sync: %s\n", what, summary)
	default:
		_, err = fmt.Fprintf(w, "undid %s: %s\nto reverse this: %s\n",
			what, summary, shell.Commandf("lockstep undo %s@%d", r.Folder, r.Revision))
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(w, r.arrivalAdvice())
	return err
}

// maxListedChanges limits the paths that accompany a question or a result.
const maxListedChanges = 20

var (
	plannedVerbs = map[string]string{"create": "restore", "modify": "revert", api.ActionSkip: "leave"}
	skipReasons  = map[api.SkipReason]string{
		api.SkipChanged:   "it has changed since",
		api.SkipOccupied:  "something else is in its old place",
		api.SkipNotEmpty:  "it still has files in it",
		api.SkipPurged:    "its earlier content was purged",
		api.SkipPruned:    "its earlier version was pruned",
		api.SkipUntracked: "that revision only started or stopped syncing it",
		api.SkipOnlyCopy:  "it cannot come back in the other folder",
		api.SkipOwnerOnly: "it, or something in it such as a symlink, can be changed only on the owner's computers",
	}
)

// writeChanges lists up to limit changes of an undo or a rollback.
func writeChanges(w io.Writer, list []api.RollbackChange, limit int) {
	var sb strings.Builder
	for _, c := range list[:min(limit, len(list))] {
		verb, ok := plannedVerbs[c.Action]
		if !ok {
			verb = c.Action
		}
		text := output.Printable(c.Path)
		if c.Kind == "directory" {
			text += "/"
		}
		if c.Folder != "" {
			text = c.Folder + ":" + text
		}
		if c.From != "" {
			text = output.Printable(c.From) + " -> " + text
		}
		if c.Edited {
			text += " (edited)"
		}
		if c.Why != "" {
			text += " (" + skipReasons[c.Why] + ")"
		}
		fmt.Fprintf(&sb, "  %-10s %s\n", verb, text)
	}
	if len(list) > limit {
		fmt.Fprintf(&sb, "  and %s more\n", output.Count(uint64(len(list)-limit)))
	}
	fmt.Fprint(w, sb.String())
}

// writeWarning prints the Warning of an undo or a rollback, if there is one.
func writeWarning(w io.Writer, warning string) {
	if warning != "" {
		fmt.Fprintln(w, "warning:", output.Printable(warning))
	}
}

// writeSuspensions names the logins and links that an undo or a rollback has suspended, and says how to resume them.
func writeSuspensions(w io.Writer, shares []api.ShareName) {
	for _, share := range shares {
		resume := shell.Commandf("lockstep share set %s %s --resume", share.Folder, share.Name)
		writeWarning(w, fmt.Sprintf("the share %q is suspended, because the restored files may come from an earlier "+
			"directory of that name; if they may be shared, run `%s`", share.Name, resume))
	}
}

// confirmRollback shows what rolling back a directory would do, and asks. It does not ask about a
// single file, unless that has ignore rules. It returns the request to send, which does no more than the user has seen.
func confirmRollback(ctx context.Context, a *app, svc api.Service, r api.RollbackRequest) (api.RollbackRequest, error) {
	dryRun := r
	dryRun.DryRun = true
	var list []api.RollbackChange
	preview, err := api.OpRollback.Call(ctx, svc, dryRun, func(c api.RollbackChange) error {
		list = append(list, c)
		return nil
	})
	if err != nil {
		return r, err
	}
	inDirectory := func(c api.RollbackChange) bool {
		return preview.Path == "" || strings.HasPrefix(c.Path, preview.Path+"/")
	}
	if !slices.ContainsFunc(list, inDirectory) && preview.Warning == "" {
		return r, nil
	}
	writeChanges(a.prompt.Stderr, list, maxListedChanges)
	writeWarning(a.prompt.Stderr, preview.Warning)
	r.IfUnchangedSince = preview.Previous
	if r.Rev.Kind == api.RevHead { // The head may move while the user reads.
		r.Rev = api.Rev{Kind: api.RevNumber, Number: preview.Target, Text: api.FormatRevision(preview.Target)}
	}
	question := fmt.Sprintf("Roll back to revision %s on every machine (%s)?", api.FormatRevision(preview.Target), summarizeChanges(preview.Tally))
	return r, a.prompt.Confirm(ctx, question, errors.New("rollback: nothing was changed"))
}
