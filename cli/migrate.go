package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/node"
)

func newMigrateCommand(a *app) *cobra.Command {
	var o node.MigrateOptions
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Convert a home directory from an earlier version of Lockstep",
		Long: `Convert this node's home directory to the current format, with its history.
Your files are not changed. If it is interrupted, run the same command again.

  1. With the previous version, run "lockstep wait --all" on every node. Stop
     them all a minute later. Keep that version until you have finished.
  2. On one node that the others can reach, run "lockstep migrate --first".
  3. On every other node, run "lockstep migrate --rejoin".
  4. Start the daemons. Do not change files until they are in sync.

A cluster of one node needs neither flag. Using --first twice splits a cluster.

Use --discard-queue for a node that can no longer sync with the previous
version. Files that it edited may become conflict copies, and files that it
deleted return.`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return runMigrate(cmd.Context(), a, o) },
	}
	cmd.Flags().BoolVar(&o.First, "first", false, "continue the cluster from this node's history")
	cmd.Flags().BoolVar(&o.Rejoin, "rejoin", false, "rejoin the node that was migrated with --first")
	cmd.Flags().BoolVar(&o.DiscardQueue, "discard-queue", false, "forget queued changes and held deletions")
	return cmd
}

func runMigrate(ctx context.Context, a *app, o node.MigrateOptions) (err error) {
	if o.Home, err = a.home(); err != nil {
		return err
	}
	bar := a.progress("converting")
	res, err := node.Migrate(ctx, o)
	bar.stop()
	switch {
	case err != nil:
		return err
	case a.json:
		return printJSON(a.Out, res)
	case !res.Converted:
		_, err = fmt.Fprintln(a.Out, "the home directory already has the current format")
		return err
	}
	fmt.Fprintln(a.Out, "converted the home directory")
	if res.OldMetadata != "" {
		fmt.Fprintf(a.Out, "the old metadata is in %s; delete it once all nodes are in sync\n", res.OldMetadata)
	}
	_, err = fmt.Fprintln(a.Out, "next: start the daemon, for example with `lockstep up --detach`")
	return err
}
