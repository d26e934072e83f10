package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/cli/service"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

// packagedRelayHome is the home directory in lockstep-relay.service.
const packagedRelayHome node.RelayHome = "/var/lib/lockstep-relay"

const onRelayHelp = `

Run this on the relay, with sudo if it runs as the service lockstep-relay.`

func newRelayServeCommand(a *app) *cobra.Command {
	var o node.RelayOptions
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a relay on this machine",
		Long: `Run a relay until it is interrupted, and print the line to run on one of your
machines. Keep that line private: whoever has it can use the relay's bandwidth.

Links and many hotel networks need port 443. The Linux packages have a service
that can use it without root:

  sudo systemctl enable --now lockstep-relay
  sudo lockstep relay token

It takes its flags from a line OPTIONS="..." in /etc/default/lockstep-relay.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			home, err := a.env.home()
			if err != nil {
				return err
			}
			o.Log = a.out.Logger(nil)
			o.Ready = func(access node.RelayAccess) error {
				if err := service.Notify(a.env.getenv("NOTIFY_SOCKET"), "READY=1"); err != nil {
					o.Log.Warn("failed to notify systemd of readiness", "err", err)
				}
				return printRelayAccess(a.out, access)
			}
			return node.RelayHome(home).Serve(cmd.Context(), o)
		},
	}
	cmd.Flags().StringVar(&o.Listen, "listen", ":443", "listen on `ADDRESS`")
	cmd.Flags().StringVar(&o.Advertise, "advertise", "",
		"have machines connect to `ADDRESS`, a HOST or HOST:PORT\n(default: this machine's address)")
	return cmd
}

func newRelayTokenCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "token",
		Short: "Print the line that makes your machines use this relay",
		Long:  "Print the line that makes your machines use this relay." + onRelayHelp,
		Args:  cobra.NoArgs,
		RunE:  func(*cobra.Command, []string) error { return runRelayAccess(a, node.RelayHome.Access) },
	}
}

func newRelayRotateCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "rotate",
		Short: "Replace this relay's secret",
		Long: `Replace the secret, for example after removing a machine. A running relay ends
all connections within a second. Run the line that this prints on any one of your
machines, and the others follow. Guests and links need no change.` + onRelayHelp,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return runRelayAccess(a, node.RelayHome.Rotate) },
	}
}

func runRelayAccess(a *app, get func(node.RelayHome) (node.RelayAccess, error)) error {
	home, err := findRelayHome(a.env)
	if err != nil {
		return err
	}
	access, err := get(home)
	if err != nil {
		return err
	}
	return printRelayAccess(a.out, access)
}

func printRelayAccess(out *output.Printer, access node.RelayAccess) error {
	if !access.Public {
		fmt.Fprintf(out.Stderr, "warning: other networks may be unable to reach %s\n", access.Address)
		fmt.Fprintln(out.Stderr, "  give the relay its public name or IPv4 address with --advertise;")
		fmt.Fprintln(out.Stderr, "  see `lockstep relay serve --help`")
	}
	if out.JSON {
		return output.PrintJSON(out.Stdout, access)
	}
	if out.IsTerminal(out.Stdout) {
		fmt.Fprintf(out.Stdout, "to use the relay at %s, run this on one of your machines:\n", access.Address)
	}
	_, err := fmt.Fprintf(out.Stdout, "%s\n", shell.Commandf("lockstep relay use %s", access.Token))
	return err
}

func newRelayWebCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "web KEY",
		Short: "Choose the machine to which this relay sends browsers",
		Long: `Send browsers and WebDAV clients to the machine whose full ID is KEY, or turn them
away if KEY is "off". "lockstep public on" prints this command when it is needed.
A running relay needs no restart.` + onRelayHelp,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return runRelayWeb(a, args[0]) },
	}
}

func runRelayWeb(a *app, arg string) error {
	home, err := findRelayHome(a.env)
	if err != nil {
		return err
	}
	var key id.Node
	webKey := ""
	text := "the relay now turns browsers away"
	if arg != "off" {
		if key, err = id.ParseNode(arg); err != nil {
			return badUsage("invalid key %q: use the 64 characters that `lockstep public on` prints, or off", arg)
		}
		webKey = key.String()
		text = "the relay now sends browsers to machine " + key.Short()
	}
	if err := home.SetWeb(key); err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, map[string]string{"web_key": webKey})
	}
	_, err = fmt.Fprintln(a.out.Stdout, text)
	return err
}

// findRelayHome returns the home that the user has named, or else the one that has a relay.
func findRelayHome(env *environment) (node.RelayHome, error) {
	dir, err := env.home()
	if err != nil {
		return "", err
	}
	own := node.RelayHome(dir)
	named := env.homeFlag != "" || env.getenv("LOCKSTEP_HOME") != ""
	if named || !packagedRelayHome.Exists() {
		return own, nil
	}
	// Rotating the secret of a forgotten trial would leave the user feeling safe.
	if own.Exists() {
		return "", badUsage("this machine has two relays: use --home %s for the service, or --home %s",
			packagedRelayHome, shell.Quote(dir))
	}
	return packagedRelayHome, nil
}
