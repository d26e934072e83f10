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
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func newWhyCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "why PATH",
		Short: "Explain why a path is or is not in sync",
		Long: `Explain the sync state of PATH. It may be in sync, ignored, open in a program,
queued, being transferred, waiting for an offline machine, or blocked on this
machine or another.

For a directory or folder, also list up to 20 paths in it that are not in sync.`,
		Example: `  lockstep why ./report.pdf
  lockstep why docs:letters`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return runWhy(cmd.Context(), a, args[0]) },
	}
}

func runWhy(ctx context.Context, a *app, arg string) error {
	svc, t, err := a.daemon.serviceAndSyncedTarget(arg)
	if err != nil {
		return err
	}
	w, err := api.OpWhy.Call(ctx, svc, api.WhyRequest{Target: t})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, struct {
			api.WhyResult
			Conflicts []api.Conflict `json:"conflicts,omitempty"`
		}{w, conflictsAt(ctx, svc, w)})
	}
	problems := problemsBehind(ctx, a, svc, w)
	now := a.env.now()
	reasons := summary.Path(w.WhyPath, now)
	if isWholeFolder(w) {
		reasons = w.Reasons
	}
	var out strings.Builder
	fmt.Fprintf(&out, "%s  %s\n", output.Printable(w.Folder+":"+w.Path), output.Printable(describeState(problems, reasons...)))
	for _, b := range w.WaitingPaths {
		fmt.Fprintf(&out, "  %s  %s\n", output.Printable(b.Path), output.Printable(describeState(problems, summary.Path(b, now)...)))
	}
	if more := w.Waiting - len(w.WaitingPaths); more > 0 {
		fmt.Fprintf(&out, "  and %s more\n", output.Count(uint64(more)))
	}
	for _, r := range w.PeerReasons {
		if isWholeFolder(w) && r.Is(reason.PathOnPeer) { // the summary has the other reasons
			fmt.Fprintf(&out, "  %s\n", output.Printable(render.ForTerminal(r)))
		}
	}
	writeProblems(&out, problems)
	_, err = io.WriteString(a.out.Stdout, out.String())
	return err
}

func isWholeFolder(w api.WhyResult) bool { return w.Path == "" && w.Step == "in_sync" }

// problemsBehind returns the problems that concern the path, or that stop its folder or this machine.
func problemsBehind(ctx context.Context, a *app, svc api.Service, w api.WhyResult) api.Problems {
	st, err := a.daemon.status(ctx)
	if err != nil {
		return nil // The explanation of the path stands on its own.
	}
	if !isWholeFolder(w) {
		st.SetProblems(summary.Stops(st, a.env.now()))
	}
	if st, err = (statusOptions{folder: w.Folder}).filter(st, a.env.now()); err != nil {
		return nil
	}
	if isWholeFolder(w) { // The explanation names the paths that matter here.
		return st.AllProblems.Failing().Where(func(p api.Problem) bool { return len(p.Paths) == 0 && p.Subject.Backup == "" })
	}
	var problems api.Problems
	if needsSyncing := w.Step != "in_sync" && w.Step != "ignored"; needsSyncing {
		problems = st.AllProblems
	}
	if slices.ContainsFunc(st.Folders, func(f api.FolderStatus) bool { return f.ConflictsOpen > 0 }) {
		problems = append(problems, conflictProblems(w.Folder, conflictsAt(ctx, svc, w))...)
	}
	return problems
}

// maxWhyConflicts limits the conflicts that are listed for a directory.
const maxWhyConflicts = 20

// conflictsAt returns the first open conflicts whose file or copy is the path, or is inside it.
func conflictsAt(ctx context.Context, svc api.Service, w api.WhyResult) []api.Conflict {
	isHere := func(path string) bool { return path != "" && id.Path(path).Within(id.Path(w.Path)) }
	var conflicts []api.Conflict
	err := api.OpConflicts.Call(ctx, svc, api.ConflictsRequest{Folder: w.Folder}, func(c api.Conflict) error {
		if isHere(c.Path) || isHere(c.CopyPath) {
			conflicts = append(conflicts, c)
		}
		return nil
	})
	if err != nil {
		return nil // The explanation of the path stands on its own.
	}
	return conflicts[:min(len(conflicts), maxWhyConflicts)]
}

func conflictProblems(folder string, conflicts []api.Conflict) (problems api.Problems) {
	for _, c := range conflicts {
		p := api.NewProblem(reason.ConflictsOpen(1), reason.SeverityChoice, api.Subject{Folder: folder})
		p.Message = "a conflict is open on " + render.Quoted(c.Path)
		if c.CopyPath != "" {
			p.Message += ", and the other version is in " + render.Quoted(c.CopyPath)
		}
		_, number, _ := strings.Cut(c.ID, "#")
		p.Actions = []action.Action{action.ShowConflict(folder, number).If("to compare them")}
		problems = append(problems, p)
	}
	return problems
}
