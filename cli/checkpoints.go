package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func newCheckpointsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "checkpoints",
		Short: "List the erased history that this machine still holds",
		Long: `Before this machine erases history, it keeps a checkpoint of it for erase_delay,
by default seven days. No other machine can drop a checkpoint.

To read one, pass its name with --checkpoint to ls, log, show, diff, cat, tags
or restore. That works even if the folder was destroyed, or this machine is
offline or was removed. To put files back, restore them into the synced folder
with --force.

A size leaves out what the current history or a newer checkpoint also needs, so
the sizes add up to what "lockstep history gc --now" would free.`,
		Example: `  lockstep history checkpoints
  lockstep log docs --checkpoint NAME
  lockstep restore docs@12 --checkpoint NAME --to ~/docs --force`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runCheckpoints(cmd.Context(), a) },
	}
}

// addCheckpointFlag adds the flag that makes a command read from a checkpoint.
func addCheckpointFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVar(name, "checkpoint", "", "read from the checkpoint `NAME` instead of the current history")
}

func runCheckpoints(ctx context.Context, a *app) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	list, err := api.OpCheckpoints.Call(ctx, svc, api.CheckpointsRequest{Sizes: true})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSONArray(a.out.Stdout, list)
	}
	if len(list) == 0 {
		a.out.Notice("this machine has no checkpoints; your other machines may have some")
		return nil
	}
	var text strings.Builder
	for _, c := range list {
		writeCheckpoint(&text, c)
	}
	writeRestoreSteps(&text, list)
	_, err = io.WriteString(a.out.Stdout, text.String())
	return err
}

func writeCheckpoint(w *strings.Builder, c api.Checkpoint) {
	line := func(label, text string) { fmt.Fprintf(w, "  %-8s %s\n", label, output.Printable(text)) }
	fmt.Fprintln(w, c.Name)
	for _, cause := range c.Causes {
		why := cause.Why
		if cause.Count > 1 {
			why += fmt.Sprintf(" (%d times)", cause.Count)
		}
		line("why", why)
	}
	if c.Share != "" {
		line("share", c.Share)
	}
	line("taken", output.Time(c.Taken))
	if c.Expires == nil {
		line("expires", "never")
	} else {
		line("expires", output.Time(*c.Expires))
	}
	if c.Size == nil {
		line("size", "unknown")
	} else {
		line("size", output.Size(*c.Size))
	}
	for _, f := range c.Folders {
		line("folder", fmt.Sprintf("%s, up to revision %d of %s", f.Name, f.HeadRevision, output.Time(f.HeadTime)))
	}
	if c.Error != "" {
		line("error", output.OneLine(c.Error))
	}
	fmt.Fprintln(w)
}

// writeRestoreSteps shows the commands that restore from a checkpoint. They name the checkpoint and
// the folder unless there is a choice.
func writeRestoreSteps(w *strings.Builder, list []api.Checkpoint) {
	name := "NAME"
	if len(list) == 1 {
		name = list[0].Name
	}
	folders := map[string]bool{}
	for _, c := range list {
		for _, f := range c.Folders {
			folders[f.Name] = true
		}
	}
	folder := "FOLDER"
	if len(folders) == 1 {
		for only := range folders {
			folder = only
		}
	}
	fmt.Fprintf(w, `To get files back, choose a revision from before the damage and restore it:
  %s
  %s
To put them back in the synced folder, give its directory as DIR and add --force.
`,
		shell.Commandf("lockstep log %s --checkpoint %s", folder, name),
		shell.Commandf("lockstep restore %s@REV --checkpoint %s --to DIR", folder, name))
}

// defaultFolder is like onlyFolder, but chooses among the folders of a checkpoint if one is named.
func defaultFolder(ctx context.Context, env *environment, svc api.Service, verb, checkpoint string) (api.Target, error) {
	if checkpoint == "" {
		return onlyFolder(ctx, env, svc, verb)
	}
	list, err := api.OpCheckpoints.Call(ctx, svc, api.CheckpointsRequest{Name: checkpoint})
	if err != nil {
		return api.Target{}, err
	}
	folders := list[0].Folders
	if len(folders) != 1 {
		return api.Target{}, badUsage("%s: checkpoint %s has %d folders, so you must specify one; see `lockstep history checkpoints`", verb, checkpoint, len(folders))
	}
	if folders[0].PrivateTo != "" {
		return api.Target{}, badUsage("%s: the only folder of checkpoint %s is private, so you must name it", verb, checkpoint)
	}
	return api.Target{Folder: folders[0].Name}, nil
}

func checkpointNames(ctx context.Context, svc api.Service) (names []string, err error) {
	list, err := api.OpCheckpoints.Call(ctx, svc, api.CheckpointsRequest{})
	for _, c := range list {
		names = append(names, c.Name)
	}
	return names, err
}
