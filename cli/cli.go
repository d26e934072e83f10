package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/cli/prompt"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
)

// Deps holds the external dependencies of the commands, so that tests can replace them.
type Deps struct {
	In       *os.File // answers to questions; may be nil
	Out, Err io.Writer
	Getenv   func(string) string
	Getwd    func() (string, error)
	Now      func() time.Time
	// Service returns a client for the daemon that uses the given home directory.
	Service func(home string) api.Service
	Node    Node
}

// Node holds the operations that run in this process rather than through the control API.
type Node struct {
	Init         func(node.InitOptions) error
	Join         func(context.Context, node.JoinOptions) error
	JoinExisting func(context.Context, string, api.JoinRequest) (api.JoinResult, error)
	Run          func(context.Context, node.RunOptions) error
	Version      string
	// Program is the executable that runs accepted shares. If it is empty, they run in this process.
	Program string
}

// System returns the dependencies used in production.
func System() Deps {
	program, err := os.Executable()
	if err != nil {
		program = os.Args[0]
	}
	return Deps{
		In: os.Stdin, Out: os.Stdout, Err: os.Stderr,
		Getenv: os.Getenv, Getwd: os.Getwd, Now: time.Now,
		Service: func(home string) api.Service { return api.NewClient(home) },
		Node: Node{
			Init: node.Init, Join: node.Join, JoinExisting: node.JoinExisting, Run: node.Run,
			Version: node.Version, Program: program,
		},
	}
}

// app holds the parts that commands are built from, for one invocation.
type app struct {
	env      *environment
	out      *output.Printer
	prompt   *prompt.Asker
	daemon   *connector
	complete *completer
	node     Node
	// started is set once the arguments and flags are accepted. Any earlier error is a usage
	// error.
	started bool
}

func newApp(d Deps) *app {
	env := &environment{getenv: d.Getenv, getwd: d.Getwd, now: d.Now}
	daemon := &connector{env: env, serviceAt: d.Service}
	env.service = daemon.service
	return &app{
		env:      env,
		out:      &output.Printer{Stdin: d.In, Stdout: d.Out, Stderr: d.Err, Getenv: d.Getenv},
		prompt:   &prompt.Asker{Stdin: d.In, Stderr: d.Err},
		daemon:   daemon,
		complete: &completer{env: env, daemon: daemon},
		node:     d.Node,
	}
}

// start is called once the arguments and flags are accepted, before the command runs.
func (a *app) start() {
	a.started = true
	a.out.EncodeNotices()
	a.prompt.Stderr = a.out.Stderr
}

// Main runs one command and returns the exit code.
func Main(ctx context.Context, d Deps, args []string) int {
	a := newApp(d)
	root := newRootCommand(a)
	// Adding the completions takes longer than building the commands, and only a shell's request needs them.
	if slices.Contains(args, cobra.ShellCompRequestCmd) || slices.Contains(args, cobra.ShellCompNoDescRequestCmd) {
		a.complete.addTo(root)
	}
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	a.out.FlushNotices()
	if err == nil {
		return exitOK
	}
	if errors.Is(err, errAlreadyPrinted) {
		return exitCode(err)
	}
	if !a.started {
		a.out.JSON = asksForJSON(args)
		err = usageError(cmd, err)
	}
	if home, homeErr := a.env.home(); homeErr == nil && api.CodeOf(err) == api.CodeNotRunning {
		if old := node.CheckFormat(home); old != nil {
			err = api.Errorf(api.CodeNotRunning, "the daemon is not running: %w", old)
		}
	}
	reportError(a.out, err)
	return exitCode(err)
}

func newRootCommand(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "lockstep",
		Short: "Sync folders between machines, with version history",
		Long: `Lockstep syncs folders between your machines and keeps their history. Every
change becomes a numbered revision that you can look at or take back.

  Start syncing:    lockstep up PATH
  Add a machine:    run the join command that "lockstep up" prints
  See it in action: lockstep demo`,
		SilenceErrors: true,
		SilenceUsage:  true,
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			a.start()
			return resolveFolders(a.env, cmd, args)
		},
	}
	root.Version = a.node.Version
	root.SetVersionTemplate(versionLine(a) + "\n")
	root.SetOut(a.out.Stdout)
	root.SetErr(a.out.Stderr)
	f := root.PersistentFlags()
	f.StringVar(&a.env.homeFlag, "home", "", "use `DIR` as Lockstep's home directory (settings and history)\n(default: $LOCKSTEP_HOME or the XDG data directory)")
	f.BoolVar(&a.out.JSON, "json", false, "print the result, warnings and errors as JSON")
	addGroup := func(id, title string, cmds ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, cmd := range cmds {
			cmd.GroupID = id
			root.AddCommand(cmd)
		}
	}
	addGroup("start", "Getting started:",
		newUpCommand(a), newUICommand(a), newInviteCommand(a), newStopCommand(a), newRestartCommand(a), newDemoCommand(a))
	addGroup("sync", "Syncing:",
		newStatusCommand(a), newAlertsCommand(a), newFolderCommand(a), newConflictsCommand(a), newWaitCommand(a),
		newPauseCommand(a), newResumeCommand(a), newMountCommand(a), newUnmountCommand(a))
	addGroup("back", "Looking back, and getting files back:",
		newFindCommand(a), newLsCommand(a), newLogCommand(a), newUndoCommand(a), newRollbackCommand(a), newRestoreCommand(a),
		newHistoryCommand(a))
	addGroup("access", "People, phones, links and guests:", newPersonCommand(a), newDeviceCommand(a), newShareCommand(a), newPublicCommand(a))
	addGroup("machines", "Machines:", newMachineCommand(a), newServiceCommand(a), newConfigCommand(a), newRelayCommand(a))
	addGroup("accidents", "Backups and accidents:",
		newBackupCommand(a), newRecoverCommand(a), newDoctorCommand(a), newWhyCommand(a))
	root.CompletionOptions.HiddenDefaultCmd = true // "help all" mentions it.
	root.AddCommand(newVersionCommand(a))
	root.AddCommand(installedCommands(a)...)
	root.AddCommand(newDebugCommand(a), newShareProcessCommand(a), newManCommand(a), newRevisionsTopic())
	root.AddCommand(newFileManagerCommand(a))

	patchBashCompletion(root)
	improveArgErrors(root)
	addHelp(root)
	return requireSubcommand(root)
}

// installedCommands returns hidden copies of two subcommands of "service". Service files, shortcuts and containers call
// them by these names, and outlive an upgrade.
func installedCommands(a *app) []*cobra.Command {
	cmds := []*cobra.Command{newDaemonCommand(a), newLaunchCommand(a)}
	for _, cmd := range cmds {
		cmd.Hidden = true
	}
	return cmds
}

func newHistoryCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{Use: "history", Short: "Compare, mark, check and clean up old versions"}
	cmd.AddCommand(
		newShowCommand(a), newDiffCommand(a), newCatCommand(a), newBisectCommand(a), newCheckpointsCommand(a),
		newCommitCommand(a), newTagCommand(a), newTagsCommand(a), newGCCommand(a), newPurgeCommand(a), newVerifyCommand(a),
	)
	return requireSubcommand(cmd)
}

// requireSubcommand makes it a usage error to run cmd without a valid subcommand.
func requireSubcommand(cmd *cobra.Command) *cobra.Command {
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknownCommand(cmd, args[0])
		}
		if isJSON, _ := cmd.Flags().GetBool("json"); !isJSON { // Every command has the flag.
			cmd.SetOut(cmd.ErrOrStderr())
			if err := cmd.Help(); err != nil {
				return err
			}
		}
		return errors.New("no command specified")
	}
	// Flags are parsed first, so an unknown command would be blamed on its flags. Subcommands inherit this function.
	cmd.SetFlagErrorFunc(func(failed *cobra.Command, err error) error {
		if args := failed.Flags().Args(); failed == cmd && len(args) > 0 {
			return unknownCommand(cmd, args[0])
		}
		return err
	})
	cmd.RunE = func(*cobra.Command, []string) error { return nil } // unreachable: Args always fails
	return cmd
}

// addYesFlag adds --yes to a command that may ask for confirmation.
func addYesFlag(a *app, cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask before merging or sharing existing files")
}
