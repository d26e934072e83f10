package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func runFolderLsRemoved(ctx context.Context, a *app, svc api.Service) error {
	list, err := api.OpRemovedFolders.Call(ctx, svc, api.FoldersRequest{})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSONArray(a.out.Stdout, list)
	}
	t := output.NewTable("FOLDER", "REMOVED", "MACHINE", "EXPIRES", "ID")
	machines := machineTitlesOf(ctx, svc)
	for _, f := range list {
		t.Add(cmp.Or(f.Title, f.Name), output.Time(f.Removed), machines.Of(f.Node), output.Time(f.Expires), f.ID)
	}
	return t.Print(a.out.Stdout)
}

func (c *completer) removedFolder(_ *cobra.Command, _ []string, toComplete string) ([]string, cobra.ShellCompDirective) {
	return c.fromDaemon(toComplete, func(ctx context.Context, svc api.Service) (names []string, err error) {
		list, err := api.OpRemovedFolders.Call(ctx, svc, api.FoldersRequest{})
		for _, f := range list {
			names = append(names, f.Name)
		}
		return names, err
	})
}

func newFolderRestoreCommand(a *app) *cobra.Command {
	var as string
	cmd := &cobra.Command{
		Use:   "restore NAME",
		Short: "Undo the removal of a folder from all machines",
		Long: `Bring back a folder within 30 days of "lockstep folder rm --everywhere", with
its history, tags and settings. NAME may also be an ID from
"lockstep folder ls --removed".

Directories may have been reused meanwhile, so they do not resume syncing by
themselves. On a terminal, you are asked about this machine's directory. On
each machine, "lockstep status" shows the command that resumes it.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.complete.removedFolder,
		RunE: func(cmd *cobra.Command, args []string) error {
			return runFolderRestore(cmd.Context(), a, api.RemovedFolderRequest{Name: args[0], As: as})
		},
	}
	cmd.Flags().StringVar(&as, "as", "", "restore the folder under a new `NAME`")
	return cmd
}

func runFolderRestore(ctx context.Context, a *app, r api.RemovedFolderRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	res, err := api.OpFolderRestore.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	fmt.Fprintf(a.out.Stdout, "restored %s at revision %d\n", cmp.Or(res.Title, res.Name), res.HeadRevision)
	resumed, err := offerToResume(ctx, a, svc, res)
	if resumed {
		fmt.Fprintf(a.out.Stdout, "it syncs again at %s\n", output.Printable(res.Path))
	} else {
		// Unlike "folder add", this also works if the directory has been deleted.
		path := cmp.Or(res.Path, "PATH")
		fmt.Fprintf(a.out.Stdout, "to sync it here, run `%s`\n", shell.Commandf("lockstep up --name %s %s", res.Name, path))
	}
	fmt.Fprintln(a.out.Stdout, "on other machines, `lockstep status` shows the command that resumes it")
	fmt.Fprintln(a.out.Stdout, "if it had guests, links or devices, add them again")
	return err
}

// offerToResume syncs the former directory of a restored folder again, if the user agrees. It always asks, because
// the directory may have been put to private use in ways that a plan does not show.
func offerToResume(ctx context.Context, a *app, svc api.Service, f api.RemovedFolder) (resumed bool, _ error) {
	if f.Path == "" || !a.prompt.ShouldAsk() {
		return false, nil
	}
	r := api.FolderAddRequest{Path: api.RawPath(f.Path), Name: f.Name, DryRun: true}
	add := func() (api.FolderAddResult, error) {
		stop := syncProgress(ctx, a.out, svc, "comparing files", f.Name)
		defer stop()
		return api.OpFolderAdd.Call(ctx, svc, r)
	}
	preview, err := add()
	if err != nil || preview.Plan == nil || preview.Plan.NeedsPreference {
		return false, ctx.Err() // "up" explains the cause, and has the flags that its advice names.
	}
	if _, err := announceSpace(ctx, a, svc, r); err != nil {
		return false, err
	}
	if err := printJoined(a.out.Stderr, preview); err != nil {
		return false, err
	}
	yes, err := a.prompt.AskYesNo(ctx, fmt.Sprintf("Sync %s again?", output.Printable(preview.Path)))
	if err != nil || !yes {
		return false, err
	}
	r.DryRun = false
	_, err = add()
	return err == nil, err
}

func newFolderDestroyCommand(a *app) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "destroy NAME",
		Short: "Erase the history of a removed folder now",
		Long: `Erase the stored content of a folder as "lockstep history purge" does, without waiting
for 30 days after "lockstep folder rm --everywhere". The command says which
machines and backups still hold the content, and until when. The files in the
folder's former directories are not deleted. NAME may also be an ID from
"lockstep folder ls --removed".`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.complete.removedFolder,
		RunE: func(cmd *cobra.Command, args []string) error {
			return runFolderDestroy(cmd.Context(), a, args[0], dryRun)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would happen without changing anything")
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func runFolderDestroy(ctx context.Context, a *app, name string, dryRun bool) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	ask := !a.prompt.Yes && !dryRun
	res, err := api.OpFolderDestroy.Call(ctx, svc, api.RemovedFolderRequest{Name: name, DryRun: dryRun || ask})
	title := cmp.Or(res.Title, res.Name)
	revisions := output.Plural(res.HeadRevision, "revision", "revisions")
	if err == nil && ask {
		question := fmt.Sprintf("Erase %s of %s on every machine and backup, "+
			"and all that this machine's checkpoints keep of it?", revisions, title)
		if err = a.prompt.ConfirmDestruction(ctx, "destroy folder", question); err == nil {
			res, err = api.OpFolderDestroy.Call(ctx, svc, api.RemovedFolderRequest{Name: res.ID})
		}
	}
	switch {
	case err != nil:
		return err
	case a.out.JSON:
		return output.PrintJSON(a.out.Stdout, res)
	case dryRun:
		_, err = fmt.Fprintf(a.out.Stdout, "would destroy %s: %s\n", title, revisions)
	default:
		_, err = fmt.Fprintf(a.out.Stdout, "destroyed %s: %s\n", title, revisions)
	}
	if err != nil {
		return err
	}
	return printRemaining(a.out.Stdout, res.Remaining, dryRun)
}
