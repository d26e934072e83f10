package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

func newFolderRetentionCommand(a *app) *cobra.Command {
	var r api.RetentionRequest
	var dryRun, list bool
	cmd := &cobra.Command{
		Use:   "retention NAME",
		Short: "Preview or apply a folder's retention policy",
		Long: `Show which revisions a folder's retention policy retains and how many it would
prune. Nothing changes without --apply. Set the policy with
"lockstep folder set NAME retention=RULES". RULES is a comma-separated list:

  all=AGE    retain every revision for AGE
  daily=AGE  retain the last revision of each day for AGE; hourly, weekly,
             monthly and yearly work the same way
  last=N     retain the latest N revisions

AGE is a period such as 7d, 8w, 6m (months) or 2y, or "all" for no limit. A
revision's age counts from when it was superseded, so all=30d lets you restore
any state from the last 30 days. The latest revision, tagged revisions and those
with open conflicts are always retained.`,
		Example: `  lockstep folder retention docs --policy all=30d,daily=1y,monthly=all`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Folder = args[0]
			r.Apply = r.Apply && !dryRun
			r.List = list || a.out.JSON
			return runRetention(cmd.Context(), a, r)
		},
	}
	cmd.Flags().StringVar(&r.Policy, "policy", "", "preview `RULES` instead of the folder's policy")
	cmd.Flags().BoolVar(&r.Apply, "apply", false, "prune the revisions now, on all machines")
	cmd.Flags().BoolVar(&list, "list", false, "list the revisions and the rules that retain them")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "change nothing, even with --apply")
	return cmd
}

// retentionJSON is what `folder retention --json` prints.
type retentionJSON struct {
	api.RetentionResult
	Revisions []api.RevisionDecision `json:"revisions"`
}

func runRetention(ctx context.Context, a *app, r api.RetentionRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	doc := retentionJSON{Revisions: []api.RevisionDecision{}}
	list := retentionList{w: a.out.Stdout, t: output.NewTable("REVISIONS", "FROM", "TO", "RETAINED BY")}
	doc.RetentionResult, err = api.OpRetention.Call(ctx, svc, r, func(x api.RevisionDecision) error {
		if !a.out.JSON {
			return list.add(x)
		}
		doc.Revisions = append(doc.Revisions, x)
		return nil
	})
	if err == nil {
		err = list.finish()
	}
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, doc)
	}
	res := doc.RetentionResult
	a.out.Notice(res.Notice)
	t := output.NewTable("RULE", "REVISIONS", "OLDEST", "OLDEST DATE")
	t.Right = map[int]bool{1: true, 2: true}
	for _, x := range res.Rules {
		t.Add(output.Printable(x.Rule), output.Count(x.Kept), fmt.Sprint(x.Oldest), output.Time(x.OldestTime))
	}
	if len(res.Rules) > 0 {
		if err := t.Print(a.out.Stdout); err != nil {
			return err
		}
	}
	format := "%s, retention=%s: %s retained, %s pruned, %s pruned earlier\n"
	if res.DryRun {
		format = "%s, retention=%s: %s retained, %s would be pruned, %s pruned earlier\n"
	}
	_, err = fmt.Fprintf(a.out.Stdout, format, res.Folder, res.Policy,
		output.Plural(res.Kept, "revision", "revisions"), output.Count(res.Pruned), output.Count(res.AlreadyPruned))
	return err
}

// retentionList prints revisions, newest first, with the rules that retain them. Consecutive
// revisions with the same rules share a row.
type retentionList struct {
	w           io.Writer
	t           *output.Table
	first, last api.RevisionDecision // range of the pending row
}

func (l *retentionList) add(x api.RevisionDecision) error {
	if x.Revision+1 == l.first.Revision && slices.Equal(x.KeptBy, l.first.KeptBy) {
		l.first = x
		return nil
	}
	err := l.flushRow()
	l.first = x
	l.last = x
	return err
}

func (l *retentionList) flushRow() error {
	if l.last.Revision == 0 {
		return nil
	}
	why := "no rule"
	if len(l.last.KeptBy) > 0 {
		why = output.Printable(strings.Join(l.last.KeptBy, ", "))
	}
	return l.t.AddTo(l.w, revisionRange(l.first.Revision, l.last.Revision), output.Time(l.first.Time), output.Time(l.last.Time), why)
}

// finish prints the remaining rows and a blank line.
func (l *retentionList) finish() error {
	if l.last.Revision == 0 {
		return nil
	}
	if err := l.flushRow(); err != nil {
		return err
	}
	if err := l.t.Print(l.w); err != nil {
		return err
	}
	_, err := fmt.Fprintln(l.w)
	return err
}
