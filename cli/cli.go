package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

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
	Restore      func(context.Context, node.RestoreOptions) (node.RestoreResult, error)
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
			Init: node.Init, Join: node.Join, JoinExisting: node.JoinExisting, Run: node.Run, Restore: node.Restore,
			Version: node.Version, Program: program,
		},
	}
}

// app holds the parts that commands are built from, for one invocation.
type app struct {
	env      *environment
	out      *printer
	prompt   *prompter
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
		out:      &printer{stdin: d.In, stdout: d.Out, stderr: d.Err, getenv: d.Getenv},
		prompt:   &prompter{stdin: d.In, stderr: d.Err},
		daemon:   daemon,
		complete: &completer{env: env, daemon: daemon},
		node:     d.Node,
	}
}

// Main runs one command and returns the exit code.
func Main(ctx context.Context, d Deps, args []string) int {
	a := newApp(d)
	root := newRootCommand(a)
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	if !a.started {
		err = usageError(cmd, err)
	}
	if home, homeErr := a.env.home(); homeErr == nil && api.CodeOf(err) == api.CodeNotRunning {
		if old := node.CheckFormat(home); old != nil {
			err = api.Errorf(api.CodeNotRunning, "the daemon is not running: %w", old)
		}
	}
	printError(a.out.stderr, err)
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
			a.started = true
			return resolveFolders(a.env, cmd, args)
		},
	}
	root.Version = a.node.Version
	root.SetVersionTemplate(versionLine(a) + "\n")
	root.SetOut(a.out.stdout)
	root.SetErr(a.out.stderr)
	f := root.PersistentFlags()
	f.StringVar(&a.env.homeFlag, "home", "", "use `DIR` as Lockstep's home directory (settings and history)\n(default: $LOCKSTEP_HOME or the XDG data directory)")
	f.BoolVar(&a.out.json, "json", false, "print the result as JSON")
	addGroup := func(id, title string, cmds ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, cmd := range cmds {
			cmd.GroupID = id
			root.AddCommand(cmd)
		}
	}
	addGroup("start", "Getting started:", newUpCommand(a), newUICommand(a), newTrayCommand(a), newStopCommand(a),
		newRestartCommand(a), newDemoCommand(a))
	addGroup("sync", "Syncing:",
		newStatusCommand(a), newAlertsCommand(a), newFolderCommand(a), newShareCommand(a), newConflictsCommand(a), newWaitCommand(a),
		newPauseCommand(a), newResumeCommand(a),
		newDeviceCommand(a), newPublicCommand(a), newMountCommand(a), newUnmountCommand(a))
	addGroup("history", "Reading history:",
		newFindCommand(a),
		newLsCommand(a), newLogCommand(a), newShowCommand(a), newDiffCommand(a), newCatCommand(a), newBisectCommand(a),
		newCheckpointsCommand(a))
	addGroup("marking", "Marking history:", newCommitCommand(a), newTagCommand(a), newTagsCommand(a))
	addGroup("back", "Getting files back:", newUndoCommand(a), newUndeleteCommand(a), newRollbackCommand(a), newRestoreCommand(a))
	addGroup("cluster", "Machines:",
		newInitCommand(a), newInviteCommand(a), newJoinCommand(a), newLeaveCommand(a), newDaemonCommand(a),
		newServiceCommand(a), newLaunchCommand(a), newNodeCommand(a), newRelayCommand(a),
		newConfigCommand(a), newUpgradeCommand(a))
	addGroup("maintenance", "Storage and backups:",
		newGCCommand(a), newPurgeCommand(a), newVerifyCommand(a), newBackupCommand(a), newRemoteCommand(a))
	addGroup("recovery", "Recovering a machine:", newRestoreBackupCommand(a), newRecoverCommand(a), newRejoinCommand(a))
	addGroup("troubleshooting", "Troubleshooting:",
		newDoctorCommand(a), newWhyCommand(a), newEventsCommand(a), newPathsCommand(a))
	root.AddCommand(newVersionCommand(a), newDebugCommand(a), newShareProcessCommand(a), newManCommand(a), newRevisionsTopic())
	root.AddCommand(newFileManagerCommand(a))

	a.complete.addTo(root)
	patchBashCompletion(root)
	improveArgErrors(root)
	root.SetFlagErrorFunc(explainRenamedFlag)
	addHelp(root)
	return requireSubcommand(root)
}

// requireSubcommand makes it a usage error to run cmd without a valid subcommand.
func requireSubcommand(cmd *cobra.Command) *cobra.Command {
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknownCommand(cmd, args[0])
		}
		cmd.SetOut(cmd.ErrOrStderr())
		if err := cmd.Help(); err != nil {
			return err
		}
		return errors.New("no command specified")
	}
	cmd.RunE = func(*cobra.Command, []string) error { return nil } // unreachable: Args always fails
	return cmd
}
