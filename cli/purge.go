package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func newPurgeCommand(a *app) *cobra.Command {
	var r api.PurgeRequest
	var list bool
	cmd := &cobra.Command{
		Use:   "purge PATH",
		Short: "Erase a file's content from all history",
		Long: `Erase the content of a file or directory from history, on every node and bucket.
This cannot be undone. It covers every file that has been at or below PATH,
including versions under other names, conflict copies and tagged revisions.

Purge never deletes a current file. Delete it or move it out of the folder
first, or use --keep-current. Names, sizes and hashes stay in history, and
existing backups keep the content.

Nodes erase their data in the background, or when they are next online.
"lockstep purge --list [FOLDER]" shows past purges and this node's progress.`,
		Example: `  rm secrets.env && lockstep purge secrets.env
  lockstep purge docs:config.yml --keep-current --dry-run`,
		Args: func(cmd *cobra.Command, args []string) error {
			if list {
				return cobra.MaximumNArgs(1)(cmd, args)
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		ValidArgsFunction: func(_ *cobra.Command, _ []string, toComplete string) ([]string, cobra.ShellCompDirective) {
			return a.complete.pathInHistory(toComplete, true)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if list {
				return runPurgeList(cmd.Context(), a, cmp.Or(args...))
			}
			return runPurge(cmd.Context(), a, args[0], r)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&r.KeepCurrent, "keep-current", false, "keep existing files and purge only their earlier content")
	f.BoolVar(&r.DryRun, "dry-run", false, "list the versions without purging them")
	f.BoolVar(&list, "list", false, "list past purges")
	f.BoolVarP(&a.prompt.yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func runPurge(ctx context.Context, a *app, path string, r api.PurgeRequest) error {
	svc, target, err := a.daemon.serviceAndTarget(path)
	if err != nil {
		return err
	}
	ask := !a.prompt.yes && !r.DryRun
	r.Target = target
	r.DryRun = r.DryRun || ask
	res, err := api.OpPurge.Call(ctx, svc, r)
	if err == nil && ask && res.Versions > 0 {
		if err := printPurge(a, a.out.stderr, res); err != nil {
			return err
		}
		if err := a.prompt.confirmDestruction(ctx, "purge", "Erase this content on every node and bucket?"); err != nil {
			return err
		}
	}
	if err == nil && ask {
		r.DryRun = false
		r.Plan = res.Plan
		res, err = api.OpPurge.Call(ctx, svc, r)
	}
	if err != nil {
		return err
	}
	if a.out.json {
		return printJSON(a.out.stdout, res)
	}
	return printPurge(a, a.out.stdout, res)
}

func purgeName(p api.PurgePath) string { return p.Folder + ":" + printable(p.Path) }

func printPurge(a *app, w io.Writer, res api.PurgeResult) (err error) {
	name, versions := purgeName(res.PurgePath), plural(res.Versions, "version", "versions")
	switch {
	case res.Versions == 0 && !res.DryRun:
		_, err = fmt.Fprintf(w, "nothing to purge in the history of %s; nodes and buckets erase any data of pruned versions in the background\n", name)
	case res.Versions == 0:
		_, err = fmt.Fprintf(w, "nothing to purge in the history of %s; would erase any data of pruned versions\n", name)
	case res.DryRun:
		t := newTable("VERSIONS", "PATH")
		t.right = map[int]bool{0: true}
		for _, p := range res.List {
			t.add(count(p.Versions), printable(p.Path))
		}
		if more := res.Paths - len(res.List); more > 0 {
			t.add("", fmt.Sprintf("and %d more", more))
		}
		if err = t.print(w); err == nil {
			_, err = fmt.Fprintf(w, "would purge %s: %s, %s\n", name, versions, size(res.Bytes))
		}
	default:
		_, err = fmt.Fprintf(w, "purged %s: %s, %s; nodes and buckets erase the data in the background\n", name, versions, size(res.Bytes))
	}
	for _, p := range res.Identical {
		fmt.Fprintf(a.out.stderr, "warning: identical content remains in %s; purge that path too\n", purgeName(p))
	}
	for _, p := range res.OutsidePath {
		fmt.Fprintf(a.out.stderr, "warning: %s is not purged; it was moved from this path or is a conflict copy, and still exists\n", purgeName(p))
	}
	return err
}

func runPurgeList(ctx context.Context, a *app, folder string) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	list, err := api.OpPurges.Call(ctx, svc, api.PurgesRequest{Folder: folder})
	if err != nil {
		return err
	}
	if a.out.json {
		return printArray(a.out.stdout, list)
	}
	t := newTable("TIME", "NODE", "VERSIONS", "ON THIS NODE", "PATH")
	t.right = map[int]bool{2: true}
	for _, p := range list {
		state := "pending"
		if p.Erased {
			state = "erased"
		}
		t.add(formatTime(p.Time), p.Node, count(p.Versions), state, purgeName(p.PurgePath))
	}
	return t.print(a.out.stdout)
}
