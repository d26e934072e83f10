package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/cli/service"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func newServiceCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "service",
		Short: "Choose how Lockstep runs and starts on this machine",
	}
	cmd.AddCommand(newServiceInstallCommand(a), newServiceUninstallCommand(a), newServiceStatusCommand(a), newServicePrintCommand(a))
	cmd.AddCommand(newDaemonCommand(a), newLaunchCommand(a), newTrayCommand(a), newEventsCommand(a), newPathsCommand(a))
	cmd.AddCommand(installerCommands()...)
	return requireSubcommand(cmd)
}

type serviceOptions struct {
	system, user bool
	runAs        string
}

// scope returns the scope that the flags select.
func (o serviceOptions) scope() service.Scope {
	switch {
	case o.system:
		return service.System
	case o.user:
		return service.User
	}
	return service.AnyScope
}

func newServicePrintCommand(a *app) *cobra.Command {
	var o serviceOptions
	cmd := &cobra.Command{
		Use:   "print",
		Short: "Print a systemd unit for this machine",
		Long: `Print a systemd unit that runs this machine's daemon. Installation instructions
go to stderr. The default is a user unit, which runs under your account. A
system unit starts at boot and runs as the --run-as user.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return runServicePrint(a, o) },
	}
	f := cmd.Flags()
	f.BoolVar(&o.user, "user", false, "print a user unit (the default)")
	f.BoolVar(&o.system, "system", false, "print a system unit")
	f.StringVar(&o.runAs, "run-as", "", "with --system, run as `USER` (default: you)")
	return cmd
}

func runServicePrint(a *app, o serviceOptions) error {
	if o.system && o.user {
		return badUsage("service print: --user cannot be combined with --system")
	}
	if o.runAs != "" && !o.system {
		return badUsage("service print: --run-as requires --system")
	}
	home, err := a.env.home()
	if err != nil {
		return err
	}
	text, err := service.RenderUnit(home, o.scope(), o.runAs)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, struct {
			Unit string `json:"unit"`
		}{text})
	}
	if _, err := fmt.Fprint(a.out.Stdout, text); err != nil {
		return err
	}
	fmt.Fprint(a.out.Stderr, installHint(o, a.env.homeFlag))
	return nil
}

// installHint returns the shell commands that install a unit with the same options.
func installHint(o serviceOptions, home string) string {
	printUnit := shell.Commandf("lockstep service print")
	if o.system {
		printUnit = printUnit.With("--system")
	}
	if o.runAs != "" {
		printUnit = printUnit.With("--run-as", o.runAs)
	}
	if home != "" {
		printUnit = printUnit.With("--home", home)
	}
	if o.system {
		return "to install it:\n" +
			"  " + printUnit.String() + " | sudo tee /etc/systemd/system/lockstep.service\n" +
			"  sudo systemctl daemon-reload && sudo systemctl enable --now lockstep\n"
	}
	return "to install it:\n" +
		"  mkdir -p ~/.config/systemd/user\n" +
		"  " + printUnit.String() + " > ~/.config/systemd/user/lockstep.service\n" +
		"  systemctl --user daemon-reload && systemctl --user enable --now lockstep\n" +
		"to keep it running after you log out:\n  loginctl enable-linger\n"
}
