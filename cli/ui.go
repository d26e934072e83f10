package cli

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/cli/browser"
	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

const (
	defaultUIPort = 7418
	// browserWait limits the wait for the program that opens a URL. Some run until the browser exits.
	browserWait = 3 * time.Second
)

func newUICommand(a *app) *cobra.Command {
	var r api.UILoginRequest
	var printOnly bool
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Open the web interface",
		Long: `Open this node's web interface in your browser and sign in. If there is no
display, print the login URL and how to reach it through SSH. The daemon must be
running. To change the address or turn it off, set ui_listen in config.toml.

The login URL gives full control of this node, so treat it like a password. It
stays valid until you use --reset-token.`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return runUI(cmd.Context(), a, r, printOnly) },
	}
	cmd.Flags().BoolVar(&printOnly, "print", false, "print the login URL instead of opening it")
	cmd.Flags().BoolVar(&r.ResetToken, "reset-token", false, "replace the token, which signs out every browser")
	return cmd
}

func runUI(ctx context.Context, a *app, r api.UILoginRequest, printOnly bool) error {
	home, err := a.home()
	if err != nil {
		return err
	}
	login, err := api.NewClient(home).UILogin(ctx, r)
	if err != nil {
		return err
	}
	if r.ResetToken {
		fmt.Fprintln(a.Err, "replaced the token; earlier login URLs no longer work")
	}
	page, _, _ := strings.Cut(login.URL, "#")
	switch {
	case a.json:
		return printJSON(a.Out, login)
	case printOnly:
	case a.hasDisplay():
		// Other users can read the browser's command line, so it must not contain the token.
		if err = openBrowser(login.OneTimeURL); err == nil {
			_, err = fmt.Fprintf(a.Out, "opened %s in your browser\nfor another browser, get a login URL with `lockstep ui --print`\n", page)
			return err
		}
		fmt.Fprintf(a.Err, "could not start a browser: %s\nopen this URL, and keep it secret:\n", err)
	default:
		if host, port, _ := net.SplitHostPort(login.Address); loopback(host) && page == "http://"+login.Address+"/" {
			fmt.Fprintf(a.Err, "if your browser is on another machine, first run this there:\n  ssh -N -L %s:%s USER@THIS_MACHINE\n", port, login.Address)
			fmt.Fprintf(a.Err, "if that machine also runs Lockstep, replace the first %s with a free port,\nand use that port in the URL\n\n", port)
		}
		fmt.Fprintln(a.Err, "open this URL, and keep it secret:")
	}
	_, err = fmt.Fprintln(a.Out, login.URL)
	return err
}

// hasDisplay reports whether the user would see a browser that this process starts.
func (a *app) hasDisplay() bool {
	if runtime.GOOS == "darwin" || runtime.GOOS == "windows" {
		return a.Getenv("SSH_CONNECTION") == ""
	}
	return a.Getenv("DISPLAY") != "" || a.Getenv("WAYLAND_DISPLAY") != ""
}

func openBrowser(url string) error {
	browser.Stdout = nil
	browser.Stderr = nil
	done := make(chan error, 1)
	go func() { done <- browser.OpenURL(url) }()
	select {
	case err := <-done:
		return err
	case <-time.After(browserWait):
		return nil
	}
}

// uiPort returns the port that the web UI prefers if ui_listen is not set.
func (a *app) uiPort() (uint16, error) {
	s := a.Getenv("LOCKSTEP_UI_PORT")
	if s == "" {
		return defaultUIPort, nil
	}
	port, err := strconv.ParseUint(s, 10, 16)
	if err != nil {
		return 0, badUsage("invalid LOCKSTEP_UI_PORT %q: use a port number, or 0 for any free port", s)
	}
	return uint16(port), nil
}
