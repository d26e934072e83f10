package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/cli/timespec"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func newPauseCommand(a *app) *cobra.Command {
	var length string
	cmd := &cobra.Command{
		Use:   "pause [FOLDER]",
		Short: "Pause syncing on this machine",
		Long: `Stop sending and receiving the changes of a folder, or of all folders, on this
machine. The pause lasts until you run "lockstep resume", or for the time given
with --for, also across restarts. Other machines keep syncing.

Transfers that are under way stop too, including those of history and those to
guests and backups. Files that only this machine has wait until you resume.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := api.FolderPauseRequest{Paused: true}
			if cmd.Flags().Changed("for") {
				d, ok := timespec.ParseAge(length)
				if !ok || d < time.Second {
					return badUsage("--for needs a duration such as 30m, 2h or 1d, not %q", length)
				}
				req.ForSeconds = int64(d / time.Second)
			}
			return runPause(cmd.Context(), a, args, req)
		},
	}
	cmd.Flags().StringVar(&length, "for", "", "resume after `DURATION`, such as 30m, 2h or 1d")
	return cmd
}

func newResumeCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "resume [FOLDER]",
		Short: "Resume syncing on this machine",
		Long: `Resume a folder, or all folders, however they were paused. On a metered
connection, they then sync until this machine has used another connection.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runPause(cmd.Context(), a, args, api.FolderPauseRequest{})
		},
	}
}

func newFolderPauseCommand(a *app) *cobra.Command {
	return forOneFolder(newPauseCommand(a), "Pause syncing a folder on this machine")
}

func newFolderResumeCommand(a *app) *cobra.Command {
	return forOneFolder(newResumeCommand(a), "Resume syncing a paused folder")
}

// forOneFolder turns a command whose folder is optional into a subcommand of "folder".
func forOneFolder(cmd *cobra.Command, short string) *cobra.Command {
	cmd.Use = cmd.Name() + " NAME"
	cmd.Short = short
	cmd.Long = fmt.Sprintf("%s, as \"lockstep %s\" does.", short, cmd.Use)
	cmd.Args = cobra.ExactArgs(1)
	return cmd
}

func runPause(ctx context.Context, a *app, args []string, req api.FolderPauseRequest) error {
	if len(args) > 0 {
		req.Name = args[0]
		if req.Name == "" { // A script's unset variable must not mean all folders.
			return badUsage("the folder's name is empty")
		}
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	res, err := api.OpFolderPause.Call(ctx, svc, req)
	if err != nil && !req.Paused {
		return explainResumeError(ctx, svc, req.Name, err)
	}
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	_, err = fmt.Fprintln(a.out.Stdout, describePause(res, titlesOf(ctx, svc)))
	return err
}

// explainResumeError helps with a folder that is only mounted or stored here, which follows the machine's pause.
func explainResumeError(ctx context.Context, svc api.Service, name string, err error) error {
	st, statusErr := api.OpStatus.Call(ctx, svc, api.StatusRequest{})
	if statusErr != nil || st.Node.PausedBy == "" || !slices.Contains(st.Unsubscribed, name) {
		return err
	}
	return api.AsError(err).WithHint("run `lockstep resume` to resume all folders")
}

func describePause(res api.FolderPauseResult, titles folderTitles) string {
	what, resume := "all folders", shell.Commandf("lockstep resume")
	if res.Name != "" {
		what, resume = titles.of(res.Name), shell.Commandf("lockstep folder resume %s", res.Name)
	}
	if !res.Paused {
		return "resumed " + what
	}
	if end := render.PauseEnd(res.Reason(res.Name)); end != "" {
		return fmt.Sprintf("paused %s on this machine%s; run `%s` to continue sooner", what, end, resume)
	}
	return fmt.Sprintf("paused %s on this machine; run `%s` to continue", what, resume)
}
