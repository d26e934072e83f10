package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func newFolderUnignoredCommand(a *app) *cobra.Command {
	var send, keepPrivate bool
	cmd := &cobra.Command{
		Use:   "unignored PATH",
		Short: "Send the files that are no longer ignored, or keep them private",
		Long: `When a change from another machine takes away the rule that ignored a file here,
the file is held until you decide. This command lists the held files in PATH,
which can be the name of a folder.

With --send, they sync from now on. With --keep-private, each gets a rule in
.lockstep/ignore, so this machine neither sends nor receives it.`,
		Example: `  lockstep folder unignored docs
  lockstep folder unignored docs:app/.env --keep-private
  lockstep folder unignored docs --send`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			decision := ""
			switch {
			case send && keepPrivate:
				return badUsage("folder unignored: --send cannot be combined with --keep-private")
			case send:
				decision = api.DecisionSend
			case keepPrivate:
				decision = api.DecisionKeepPrivate
			}
			return runFolderUnignored(cmd.Context(), a, args[0], decision)
		},
	}
	cmd.Flags().BoolVar(&send, "send", false, "send the files to the other machines")
	cmd.Flags().BoolVar(&keepPrivate, "keep-private", false, "go on ignoring the files on this machine")
	return cmd
}

func runFolderUnignored(ctx context.Context, a *app, path, decision string) error {
	svc, t, err := a.daemon.serviceAndSyncedTarget(path)
	if err != nil {
		return err
	}
	res, err := api.OpUnignored.Call(ctx, svc, api.UnignoredRequest{Target: t, Decision: decision})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	printUnignored(a.out.Stdout, path, res)
	return nil
}

// printUnignored describes the result for the argument path.
func printUnignored(w io.Writer, path string, res api.UnignoredResult) {
	paths := output.Plural(uint64(res.Paths.Count), "path", "paths")
	switch {
	case res.Paths.Count == 0:
		fmt.Fprintf(w, "%s: nothing there waits for a decision\n", res.Folder)
		return
	case res.Decision == api.DecisionSend:
		fmt.Fprintf(w, "%s: sending %s\n", res.Folder, paths)
	case res.Decision == api.DecisionKeepPrivate:
		fmt.Fprintf(w, "%s: keeping %s private, with rules in .lockstep/ignore\n", res.Folder, paths)
	default:
		fmt.Fprintf(w, "%s: holding %s that no rule ignores any more\n", res.Folder, paths)
	}
	for _, p := range res.Paths.Sample {
		fmt.Fprintf(w, "  %s\n", output.Printable(p.Path))
	}
	if more := res.Paths.Count - len(res.Paths.Sample); more > 0 {
		fmt.Fprintf(w, "  and %d more\n", more)
	}
	if res.Decision == "" {
		fmt.Fprintf(w, "run `%s`, or `%s`\n",
			shell.Commandf("lockstep folder unignored %s --keep-private", path),
			shell.Commandf("lockstep folder unignored %s --send", path))
	}
}
