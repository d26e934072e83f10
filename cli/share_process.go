package cli

import (
	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/node"
)

// shareProcessName is the hidden command with which the daemon starts the process of an accepted share.
const shareProcessName = "share-process"

func newShareProcessCommand(a *app) *cobra.Command {
	o := daemonOptions{format: "json"}
	cmd := &cobra.Command{
		Use:    shareProcessName,
		Short:  "Sync one accepted share for the daemon",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			home, err := a.env.home()
			if err != nil {
				return err
			}
			log, err := o.logger(a.out.Stderr, node.DefaultSettings())
			if err != nil {
				return err
			}
			return node.ServeShare(cmd.Context(), home, log)
		},
	}
	cmd.Flags().StringVar(&o.level, "log-level", "", "log `LEVEL`")
	return cmd
}

// shareCommand returns the value of node.RunOptions.ShareCommand, or nil if program is empty.
func shareCommand(program string, o daemonOptions, set node.Settings) func(home string) []string {
	if program == "" {
		return nil
	}
	level := o.level
	if level == "" {
		level = set.LogLevel
	}
	return func(home string) []string {
		return []string{program, shareProcessName, "--home", home, "--log-level", level}
	}
}
