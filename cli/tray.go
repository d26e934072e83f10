package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/session"
	"github.com/lockstep-sync/lockstep/cli/tray"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/desktop"
)

func newTrayCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "tray",
		Short: "Show an icon in the desktop's tray",
		Long: `Show an icon that says whether this machine is in sync, working, paused or in
need of attention. Its menu has recent files, the folders, pausing and the web
interface. It runs until you quit it, which does not stop syncing.

It works on Linux and Windows. GNOME needs the AppIndicator extension.`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withoutOwnConsole(a.node.Program, func() error { return runTray(session.Watch(cmd.Context()), a) })
		},
	}
}

func runTray(ctx context.Context, a *app) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	start := func(ctx context.Context) error {
		for {
			err := startForTray(ctx, a, home)
			if err == nil || ctx.Err() != nil {
				return err
			}
			// The menu has closed, and has room for only a few words. They must do where there is no message box.
			if askToStartAgain(err) != desktop.Retry {
				return err
			}
		}
	}
	err = tray.Run(ctx, tray.Options{Home: home, Start: start, Messages: a.out.Stderr})
	if errors.Is(err, tray.ErrAlreadyShown) {
		fmt.Fprintln(a.out.Stderr, err)
		return nil
	}
	return err
}

func startForTray(ctx context.Context, a *app, home string) error {
	if hasNode(home) {
		return ensureRunning(ctx, a, home)
	}
	_, err := startForUI(ctx, a, home, api.UILoginRequest{})
	return err
}
