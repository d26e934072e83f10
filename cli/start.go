package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"runtime"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/cli/logfile"
	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/cli/service"
	"github.com/lockstep-sync/lockstep/cli/session"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/node"
)

// nodeOptions holds the flags of the commands that create a node.
type nodeOptions struct {
	name, listen, advertise string
}

func (o *nodeOptions) flags(cmd *cobra.Command, nameFlag string) {
	f := cmd.Flags()
	f.StringVar(&o.name, nameFlag, "", "`NAME` of this machine (default: the host name)")
	f.StringVar(&o.listen, "listen", "", "listen on `ADDR`, such as 0.0.0.0:7417\n(default: port 7417, or else a free one)")
	f.Func("advertise", "tell other machines to connect to `ADDR`\n(repeatable; default: detected)", func(addr string) error {
		if o.advertise != "" {
			o.advertise += ","
		}
		o.advertise += addr
		return nil
	})
}

func newInitCommand(a *app) *cobra.Command {
	var o nodeOptions
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create a new cluster with this machine as its first member",
		Long: `Set up this machine in a new cluster, without starting the daemon. This is for
scripts that provision machines; "lockstep up" does it for you. Lockstep's home
directory (--home) must not be set up already.`,
		Example: "  lockstep machine init --name nas\n  lockstep service install",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return runInit(cmd.Context(), a, o) },
	}
	o.flags(cmd, "name")
	return cmd
}

func runInit(ctx context.Context, a *app, o nodeOptions) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	if err := a.daemon.stopIfNotSetUp(ctx, home); err != nil {
		return err
	}
	if err := a.node.Init(node.InitOptions{Home: home, Name: o.name, Listen: o.listen, Advertise: o.advertise}); err != nil {
		return err
	}
	return printNodeCreated(a.out, home, "created a new cluster")
}

func newJoinCommand(a *app) *cobra.Command {
	var o nodeOptions
	cmd := &cobra.Command{
		Use:   "join TOKEN",
		Short: "Join an existing cluster with an invite token",
		Long: `Set up this machine and join the cluster that issued TOKEN, without starting the
daemon. "lockstep up --join" does this for you.

If this machine is already set up, running or not, it keeps its files. A member
of the token's cluster reconnects to it. A removed machine, or one that is alone
in another cluster, joins as a new member. Its folders are merged with those of
the same name, and its earlier history moves to a separate home directory.
On a terminal, you are asked before folders are shared with another cluster.

` + tokenHelp + `

The exit code is 4 if too few of the cluster's machines are online. Run the same
command again when they are back.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return runJoin(cmd.Context(), a, args[0], o) },
	}
	addYesFlag(a, cmd)
	o.flags(cmd, "name")
	return cmd
}

func runJoin(ctx context.Context, a *app, token string, o nodeOptions) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	if token, err = a.prompt.Token(ctx, token); err != nil {
		return err
	}
	if hasNode(home) {
		return runJoinExisting(ctx, a, home, token, o)
	}
	if err := a.daemon.stopIfNotSetUp(ctx, home); err != nil {
		return err
	}
	bar := a.out.StartProgress("joining")
	err = a.node.Join(ctx, node.JoinOptions{Home: home, Token: token, Name: o.name, Listen: o.listen, Advertise: o.advertise})
	bar.Stop()
	if err != nil {
		return err
	}
	return printNodeCreated(a.out, home, "joined the cluster")
}

func printNodeCreated(out *output.Printer, home, what string) error {
	if out.JSON {
		return output.PrintJSON(out.Stdout, struct {
			Home string `json:"home"`
		}{home})
	}
	_, err := fmt.Fprintf(out.Stdout, "%s (home directory: %s)\nnext: run `lockstep up --detach PATH`, or `lockstep service install` and then `lockstep folder add PATH`\n", what, home)
	return err
}

// daemonOptions holds the flags that configure the daemon. An empty log level or format falls back to config.toml.
type daemonOptions struct {
	level, format   string
	toFile          bool
	checkpointsOnly bool
	awaitSetUp      bool
	// temporary is set if the daemon is one step of a command, which a restart would cut short.
	temporary bool
}

// arguments returns the arguments with which this program runs such a daemon.
func (o daemonOptions) arguments(home string) []string {
	args := []string{"--home", home, "daemon"}
	if o.toFile {
		args = append(args, "--log-to-file")
	}
	if o.awaitSetUp {
		args = append(args, "--await-setup")
	}
	if o.level != "" {
		args = append(args, "--log-level", o.level)
	}
	if o.format != "" {
		args = append(args, "--log-format", o.format)
	}
	return args
}

func (o *daemonOptions) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.level, "log-level", "", "log `LEVEL`: debug, info, warn or error")
	cmd.Flags().StringVar(&o.format, "log-format", "", "log `FORMAT`: text or json")
}

func (o daemonOptions) logger(w io.Writer, set node.Settings) (*slog.Logger, error) {
	if o.level == "" {
		o.level = set.LogLevel
	}
	if o.format == "" {
		o.format = set.LogFormat
	}
	var level slog.Level
	switch o.level {
	case "debug", "info", "warn", "error":
		if err := level.UnmarshalText([]byte(o.level)); err != nil {
			return nil, err
		}
	default:
		return nil, badUsage("invalid --log-level %q: use debug, info, warn or error", o.level)
	}
	opts := &slog.HandlerOptions{Level: level, ReplaceAttr: inWords}
	switch o.format {
	case "text":
		return slog.New(slog.NewTextHandler(w, opts)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(w, opts)), nil
	}
	return nil, badUsage("invalid --log-format %q: use text or json", o.format)
}

func newDaemonCommand(a *app) *cobra.Command {
	var o daemonOptions
	var isSupervised bool
	cmd := &cobra.Command{
		Use:   "daemon",
		Short: "Run Lockstep in the foreground",
		Long: `Run this machine until "lockstep stop", Ctrl-C, SIGTERM or SIGHUP. Logs go to
stderr. Most other commands need the daemon to be running. To run it in the
background, see "lockstep up --detach" and "lockstep service install".`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := session.Watch(cmd.Context())
			if runtime.GOOS == "windows" && o.toFile && !isSupervised {
				return supervise(ctx, a)
			}
			return runDaemon(ctx, a, o, nil)
		},
	}
	o.flags(cmd)
	cmd.Flags().BoolVar(&isSupervised, "supervised", false, "leave restarts to the parent process")
	cmd.Flags().Lookup("supervised").Hidden = true
	cmd.Flags().BoolVar(&o.toFile, "log-to-file", false, "log to the file that \"lockstep service paths\" lists")
	cmd.Flags().BoolVar(&o.checkpointsOnly, "checkpoints-only", false, "do not sync; serve the checkpoints even if the machine cannot start")
	cmd.Flags().BoolVar(&o.awaitSetUp, "await-setup", false, "if the machine is not set up, wait for that in the web interface")
	return cmd
}

// errStopRequested is the cause of a shutdown that `lockstep stop` asked for.
var errStopRequested = errors.New("stop requested")

// runDaemon runs the node until parent is canceled or a client stops it. Once the node is serving,
// it notifies systemd and calls ready, if non-nil. An error from ready stops the node.
func runDaemon(parent context.Context, a *app, o daemonOptions, ready func(ctx context.Context) error) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	usesDesktop := a.node.Program != "" && a.env.getenv("LOCKSTEP_NOTIFICATIONS") != "off"
	set, err := node.LoadSettings(home)
	if err != nil {
		if usesDesktop && !a.out.IsTerminal(a.out.Stderr) { // Nobody reads the log of a service that fails at login.
			node.ShowFailedStart(parent, home, err)
		}
		return err
	}
	uiPort, err := a.env.uiPort()
	if err != nil {
		return err
	}
	logOutput := a.out.Messages()
	if o.toFile {
		file := logfile.New(node.Paths(home).LogFile, maxLogMiB)
		defer file.Close()
		logOutput = file
	}
	logOptions, records := o, logOutput
	if a.out.JSON && !o.toFile {
		logOptions.format = "json"
		records = a.out.Records()
	}
	log, err := logOptions.logger(records, set)
	if err != nil {
		return err
	}
	// After `lockstep machine leave`, systemd would restart a daemon that fails for ever.
	if a.env.getenv("NOTIFY_SOCKET") != "" && !hasNode(home) && node.WasUsed(home) {
		o.awaitSetUp = true
	}
	// Whoever starts a container has no terminal in which to set it up.
	adminListen := a.env.getenv("LOCKSTEP_ADMIN_LISTEN")
	if adminListen != "" && !hasNode(home) {
		o.awaitSetUp = true
	}
	if !hasNode(home) && o.awaitSetUp {
		if err := node.CreateHome(home); err != nil {
			return err
		}
	} else if !hasNode(home) {
		return fmt.Errorf("Lockstep is not set up in home directory %s; set it up with `lockstep up PATH`", render.Quoted(home)) //nolint:staticcheck // It starts with a name.
	}
	if err := takeOver(parent, a, home); err != nil {
		return fmt.Errorf("take over from the running daemon: %w", err)
	}
	signaled := parent
	parent, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	stop := func() {
		log.Info("stopping on request")
		cancel(errStopRequested)
	}
	restart := func(ctx context.Context) error {
		if o.temporary || o.checkpointsOnly {
			return errors.New("this daemon was started for a recovery; run `lockstep stop` first")
		}
		if err := checkProgram(ctx, a.node.Program, home); err != nil {
			return err
		}
		log.Info("restarting on request")
		cancel(errRestartRequested)
		return nil
	}
	isRestarting := func() bool { return errors.Is(context.Cause(parent), errRestartRequested) }
	g, ctx := errgroup.WithContext(parent)
	serving, ended := make(chan struct{}), make(chan struct{})
	g.Go(func() error {
		defer close(ended)
		return a.node.Run(ctx, node.RunOptions{
			Home: home, Log: log, Stop: stop, UIPort: uiPort, CheckpointsOnly: o.checkpointsOnly, AwaitSetUp: o.awaitSetUp,
			ShareCommand: shareCommand(a.node.Program, o, set), Restart: restart,
			Autostart:   newAutostarter(a, home).Handle,
			AdminListen: adminListen, Files: a.env.getenv("LOCKSTEP_FILES"),
			Welcome:       func(w node.Welcome) { printWelcome(logOutput, w) },
			FollowMetered: true,
			Desktop:       usesDesktop,
			Ready: func(addr string) {
				if addr == "" {
					fmt.Fprintf(logOutput, "lockstep: ready to be set up, home %s\n", home)
				} else {
					fmt.Fprintf(logOutput, "lockstep: ready on %s, home %s\n", addr, home)
				}
				close(serving)
			},
		})
	})
	g.Go(func() error {
		select {
		case <-serving:
		case <-ended:
			return nil
		}
		socket := a.env.getenv("NOTIFY_SOCKET")
		if err := service.Notify(socket, "READY=1"); err != nil {
			log.Warn("failed to notify systemd of readiness", "err", err)
		}
		g.Go(func() error { service.Watchdog(ctx, a.env.getenv, a.daemon.serviceAt(home), log); return nil })
		if ready != nil {
			if err := ready(ctx); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			if !isRestarting() { // systemd would kill the successor for not having stopped.
				_ = service.Notify(socket, "STOPPING=1") // best effort
			}
		case <-ended:
		}
		return nil
	})
	err = g.Wait()
	if isRestarting() && signaled.Err() == nil {
		if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, errRestartRequested) {
			log.Error("shutdown failed", "error", err)
		}
		o.awaitSetUp = !hasNode(home)
		return replaceProcess(a.node.Program, o.arguments(home), o.toFile)
	}
	if context.Cause(parent) != nil && errors.Is(err, context.Canceled) {
		return nil // a signal is the normal way to stop
	}
	if errors.Is(context.Cause(parent), errStopRequested) {
		if err != nil && !errors.Is(err, errStopRequested) {
			log.Error("shutdown failed", "error", err)
		}
		return nil // a service manager would restart a daemon that reports a failure
	}
	return err
}

// printWelcome writes plain lines, whatever the log's level and format, so that the link is easy to find and copy.
func printWelcome(log io.Writer, w node.Welcome) {
	fmt.Fprintf(log, `lockstep: to sign in, open %s
lockstep: if that does not open, replace %s with the address of your NAS or server on your home network
lockstep: the link works once, for a day; restart Lockstep for a new one
lockstep: your browser will warn about the certificate, whose SHA-256 fingerprint is %s
`, w.URL, w.Host, w.Fingerprint)
}

// inWords puts the errors and reasons in a log record into words, with their advice.
func inWords(_ []string, attr slog.Attr) slog.Attr {
	if attr.Value.Kind() != slog.KindAny {
		return attr
	}
	if v := reflect.ValueOf(attr.Value.Any()); v.Kind() == reflect.Pointer && v.IsNil() {
		return attr // The methods of a nil error may panic.
	}
	switch value := attr.Value.Any().(type) {
	case error:
		return slog.String(attr.Key, api.TerminalText(value))
	case *reason.Reason:
		return slog.String(attr.Key, render.ForTerminal(value))
	}
	return attr
}
