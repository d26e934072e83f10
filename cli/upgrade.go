package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

func newUpgradeCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Finish an upgrade of your machines",
		Long: `Install a new version of Lockstep on one machine at a time, in any order. Old and
new versions keep syncing, and "lockstep status" shows which machine runs which.

A week after the last machine has the new version, the upgrade finishes by
itself. Until then, features that older versions would not understand are off,
and you can reinstall version 0.5.0.`,
	}
	var r api.UpgradeFinishRequest
	finish := &cobra.Command{
		Use:   "finish",
		Short: "Start using this version's new features now",
		Long: `Finish the upgrade on all machines without waiting. Run this on one machine that
has the new version. You cannot go back to an older version afterwards.

A machine that still has an older version stops syncing. It keeps its files and
its changes, and catches up once it is upgraded. Guests are not affected.

The command shows what will happen and asks first.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runUpgradeFinish(cmd.Context(), a, r) },
	}
	finish.Flags().BoolVar(&r.DryRun, "dry-run", false, "show what would happen without changing anything")
	finish.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask for confirmation")
	cmd.AddCommand(finish)
	return requireSubcommand(cmd)
}

func runUpgradeFinish(ctx context.Context, a *app, r api.UpgradeFinishRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	if !r.DryRun && !a.prompt.Yes {
		if err := confirmUpgradeFinish(ctx, a, svc); err != nil {
			return err
		}
	}
	res, err := api.OpUpgradeFinish.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	_, err = fmt.Fprint(a.out.Stdout, describeUpgradeFinish(res))
	return err
}

// confirmUpgradeFinish shows what finishing would do, and asks unless that is nothing.
func confirmUpgradeFinish(ctx context.Context, a *app, svc api.Service) error {
	preview, err := api.OpUpgradeFinish.Call(ctx, svc, api.UpgradeFinishRequest{DryRun: true})
	if err != nil {
		return err
	}
	if preview.Level == preview.PreviousLevel {
		return nil
	}
	fmt.Fprint(a.prompt.Stderr, describeUpgradeFinish(preview))
	return a.prompt.ConfirmDestruction(ctx, "upgrade finish", "Finish the upgrade?")
}

func describeUpgradeFinish(res api.UpgradeFinishResult) string {
	if res.Level == res.PreviousLevel {
		return "there is nothing to finish: all features of this machine's version are on\n"
	}
	var text strings.Builder
	say := func(format string, args ...any) {
		output.Wrap(&text, "", 2, output.Printable(fmt.Sprintf(format, args...)))
	}
	stops := "stops"
	if res.DryRun {
		stops = "would stop"
		say("finishing would start the new features, and no machine could go back to an older version")
	} else {
		say("the upgrade is finished, and the new features are on")
	}
	for _, m := range res.LeftOut {
		why := fmt.Sprintf("last ran version %s, so", m.Version)
		if m.Version == "" {
			why = "has not reported its version; if that is older,"
		}
		say("%q %s it %s syncing; it keeps its changes, and catches up once you upgrade it", m.Name, why, stops)
	}
	if len(res.LeftOut) > 0 {
		say("until then, the other machines must do without an older one, and report a problem while it is on")
	}
	for _, m := range res.Offline {
		say("%q is offline; it last ran version %s, so it follows when it returns", m.Name, m.Version)
	}
	return text.String()
}
