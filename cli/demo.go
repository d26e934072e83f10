package cli

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/demo"
)

func newDemoCommand(a *app) *cobra.Command {
	var o demo.Options
	cmd := &cobra.Command{
		Use:   "demo [DIR]",
		Short: "Try Lockstep with three simulated machines",
		Long: `Start three temporary machines and sync a copy of DIR, or some sample files,
between them. The demo then shows an edit, a deletion, a rename, a conflict, a
rollback, recovery from a crash, and two machines that sync while the one that
orders changes is off. It checks each step by comparing the files on all three
machines, and fails if they differ. DIR is never modified.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				o.Dir = args[0]
			}
			return runDemo(cmd.Context(), a, o)
		},
	}
	cmd.Flags().BoolVar(&o.Keep, "keep", false, "keep the machines running until Ctrl-C, so that you can explore")
	return cmd
}

func runDemo(ctx context.Context, a *app, o demo.Options) error {
	if o.Dir != "" {
		dir, err := a.env.absolute(o.Dir)
		if err != nil {
			return err
		}
		if st, err := os.Stat(dir); err != nil || !st.IsDir() {
			return fmt.Errorf("demo: %s is not a readable directory; omit DIR to use sample files", dir)
		}
		o.Dir = dir
	}
	o.Out = a.out.Stdout
	o.Colour = a.out.UsesColour(a.out.Stdout)
	o.JSON = a.out.JSON
	return demo.Run(ctx, o)
}
