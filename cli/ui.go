package cli

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/desktop"
)

const defaultUIPort = 7418

func newUICommand(a *app) *cobra.Command {
	var r api.UILoginRequest
	var printOnly bool
	var versionsOf string
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Open the web interface",
		Long: `Open this machine's web interface in your browser and sign in. If there is no
display, print the login URL and how to reach it through SSH. To change the
address or turn it off, use "lockstep config set ui_listen".

If the daemon is not running, this starts it in the background. On a new
machine, the page offers to begin a cluster or to join one with an invite.

The login URL gives full control of this machine, so treat it like a password.
It stays valid until you use --reset-token.`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if versionsOf != "" {
				r.Page, err = versionsPage(cmd.Context(), a, versionsOf)
				if err != nil {
					return err
				}
			}
			return runUI(cmd.Context(), a, r, printOnly)
		},
	}
	cmd.Flags().BoolVar(&printOnly, "print", false, "print the login URL instead of opening it")
	cmd.Flags().BoolVar(&r.ResetToken, "reset-token", false, "replace the token, which signs out every browser")
	cmd.Flags().StringVar(&r.Page, "page", "", "open the page with this `NAME`, such as conflicts or activity")
	cmd.Flags().StringVar(&versionsOf, "versions", "", "open the versions of the file at `PATH`")
	cmd.MarkFlagsMutuallyExclusive("page", "versions")
	return cmd
}

func runUI(ctx context.Context, a *app, r api.UILoginRequest, printOnly bool) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	login, err := api.OpUILogin.Call(ctx, api.NewClient(home), r)
	if api.CodeOf(err) == api.CodeNotRunning && node.CheckFormat(home) == nil {
		login, err = startForUI(ctx, a, home, r)
	}
	if err != nil {
		return err
	}
	if r.ResetToken {
		fmt.Fprintln(a.out.Stderr, "replaced the token; earlier login URLs no longer work")
	}
	page, _, _ := strings.Cut(login.URL, "#")
	switch {
	case a.out.JSON:
		return output.PrintJSON(a.out.Stdout, login)
	case printOnly:
		if a.out.IsTerminal(a.out.Stderr) && api.AudienceOf(page) == api.AudienceMachine {
			fmt.Fprintln(a.out.Stderr, "only this machine can open this URL, unless you forward its port with SSH")
		}
	case a.env.hasDisplay():
		// Other users can read the browser's command line, so it must not contain the token.
		if err = desktop.Open(login.OneTimeURL); err == nil {
			_, err = fmt.Fprintf(a.out.Stdout, "opened %s in your browser\nfor another browser, get a login URL with `lockstep ui --print`\n", page)
			return err
		}
		fmt.Fprintf(a.out.Stderr, "could not start a browser: %s\nopen this URL, and keep it secret:\n", err)
	default:
		if host, port, _ := net.SplitHostPort(login.Address); loopback(host) && page == "http://"+login.Address+"/" {
			fmt.Fprintf(a.out.Stderr, "if your browser is on another machine, first run this there:\n  ssh -N -L %s:%s USER@THIS_MACHINE\n", port, login.Address)
			fmt.Fprintf(a.out.Stderr, "if that machine also runs Lockstep, replace the first %s with a free port,\nand use that port in the URL\n\n", port)
		}
		fmt.Fprintln(a.out.Stderr, "open this URL, and keep it secret:")
	}
	_, err = fmt.Fprintln(a.out.Stdout, login.URL)
	return err
}

// startForUI starts the daemon in the background and signs in. If that fails, only a service keeps running.
func startForUI(ctx context.Context, a *app, home string, r api.UILoginRequest) (login api.UILogin, err error) {
	isNew := !hasNode(home)
	if isNew { // The daemon's log must not be written to an unrelated directory.
		if err := node.CreateHome(home); err != nil {
			return login, err
		}
	}
	err = startInBackground(ctx, a, home, daemonOptions{awaitSetUp: isNew}, func(ctx context.Context) (err error) {
		login, err = api.OpUILogin.Call(ctx, api.NewClient(home), r)
		return err
	})
	if err != nil {
		return login, err
	}
	fmt.Fprintln(a.out.Stderr, "started Lockstep in the background; stop it with `lockstep stop`")
	if isNew {
		fmt.Fprintln(a.out.Stderr, "this machine is not set up yet; continue in the browser")
	}
	return login, nil
}

// versionsPage returns the route of a file's versions, or for a directory that of its folder's timeline.
func versionsPage(ctx context.Context, a *app, arg string) (string, error) {
	svc, target, err := a.daemon.serviceAndTarget(arg)
	if err != nil {
		return "", err
	}
	found, err := api.OpWhy.Call(ctx, svc, api.WhyRequest{Target: target})
	if err != nil {
		return "", err
	}
	path, err := api.DecodePath(found.Path, found.PathB64)
	if err != nil {
		return "", err
	}
	if path == "" || found.Kind == "directory" {
		return api.FolderPage(found.Folder, "timeline", ""), nil
	}
	return api.FolderPage(found.Folder, "versions", path), nil
}
