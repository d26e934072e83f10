package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/mount"
	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

// mountLogName is the file, beside the daemon's log, that receives the messages of detached mounts.
const mountLogName = "mount.log"

func newMountCommand(a *app) *cobra.Command {
	var history, detach bool
	cmd := &cobra.Command{
		Use:   "mount FOLDER DIR",
		Short: "Open a folder's files on demand, or browse its history",
		Long: `Show FOLDER in the empty or new directory DIR, even if this machine does not
sync it. Content is downloaded only when a program reads it. What you save there
becomes a revision, as in a synced folder.

With --history, DIR is read-only and has the folder's earlier states in
tags/NAME, revisions/N and times/TIME.

The mount lasts until you interrupt this command or run "lockstep unmount DIR".
It needs FUSE and a running daemon, and continues when the daemon restarts.
"lockstep status" lists the mounts, and says why a read or a save has failed.`,
		Example: `  lockstep mount --detach photos ~/photos
  lockstep mount --history notes ~/notes-history`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			spec, err := mountSpec(a, args[1])
			if err != nil {
				return err
			}
			spec.Folder = args[0]
			spec.History = history
			if name, _, hasRevision := strings.Cut(spec.Folder, "@"); hasRevision && isName(name) {
				return badUsage("mount: %q has a revision; run `%s`, and open revisions/N, tags/NAME or times/TIME in it",
					args[0], shell.Commandf("lockstep mount --history %s %s", name, args[1]))
			}
			if !isName(spec.Folder) {
				return badUsage("mount: %q is not the name or the directory of a folder; see `lockstep folder ls`",
					args[0])
			}
			if err := mount.Prepare(cmd.Context(), spec); err != nil {
				return err
			}
			warnIfWithheld(cmd.Context(), a.out, spec)
			if detach {
				return runMountDetached(cmd.Context(), a, spec)
			}
			return runMount(cmd.Context(), a, spec)
		},
	}
	cmd.Flags().BoolVar(&history, "history", false, "show the folder's earlier states, read-only")
	cmd.Flags().BoolVar(&detach, "detach", false, "keep the mount in the background")
	return cmd
}

func newUnmountCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "unmount DIR",
		Short: "End a mount",
		Long: `End the mount at DIR. This fails while programs are using it. It also cleans up
after a mount whose process was killed, and works without the daemon.`,
		Example: `  lockstep unmount ~/photos`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			spec, err := mountSpec(a, args[0])
			if err != nil {
				return err
			}
			left, err := mount.Unmount(cmd.Context(), spec)
			if err != nil {
				return err
			}
			warnIfKept(a.out, left)
			if a.out.JSON {
				return output.PrintJSON(a.out.Stdout, left)
			}
			_, err = fmt.Fprintf(a.out.Stdout, "unmounted %s\n", output.Printable(left.Path))
			return err
		},
	}
}

// mountSpec returns a Spec for the DIR argument, without a folder.
func mountSpec(a *app, dir string) (spec mount.Spec, err error) {
	if dir == "" {
		return spec, badUsage("the path is empty")
	}
	if spec.Home, err = a.env.home(); err != nil {
		return spec, err
	}
	spec.Service = a.daemon.serviceAt(spec.Home)
	if dir, err = a.env.absolute(dir); err != nil {
		return spec, err
	}
	spec.Dir, err = mount.Resolve(dir)
	return spec, err
}

func runMount(ctx context.Context, a *app, spec mount.Spec) error {
	log := a.out.Logger(&slog.HandlerOptions{Level: slog.LevelWarn})
	left, err := mount.Run(ctx, spec, log, func(m api.Mount) {
		_ = printMounted(a.out, m, "press Ctrl-C to unmount it") // The mount works without its message.
	})
	warnIfKept(a.out, left)
	return err
}

// runMountDetached runs the same command in a background process, and returns once that has mounted.
func runMountDetached(ctx context.Context, a *app, spec mount.Spec) error {
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the lockstep executable: %w", err)
	}
	stderr, offset, err := openCrashLog(filepath.Join(filepath.Dir(node.Paths(spec.Home).LogFile), mountLogName))
	if err != nil {
		return fmt.Errorf("open the log of mounts: %w", err)
	}
	defer stderr.Close()
	cmd := exec.Command(exe, "--home", spec.Home, "--json", "mount", fmt.Sprintf("--history=%t", spec.History), spec.Folder, spec.Dir)
	cmd.Dir = spec.Home // so that the working directory can be unmounted
	cmd.Stderr = stderr
	cmd.SysProcAttr = detachedProcess()
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	closeInheritedOnExec()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the mount: %w", err)
	}
	keep := context.AfterFunc(ctx, func() { _ = terminate(cmd.Process) }) // fails if it has already exited
	var m api.Mount
	err = json.NewDecoder(stdout).Decode(&m)
	if !keep() {
		_ = cmd.Wait() // It was interrupted.
		return ctx.Err()
	}
	if err != nil {
		_ = cmd.Wait() // the result is in cmd.ProcessState
		out, _ := io.ReadAll(io.NewSectionReader(stderr, offset, 2048))
		return fmt.Errorf("the mount failed to start: %s", cmp.Or(reportedFailure(string(out)), cmd.ProcessState.String()))
	}
	return printMounted(a.out, m, fmt.Sprintf("unmount it with `%s`", shell.Commandf("lockstep unmount %s", spec.Dir)))
}

// reportedFailure returns the text of the error that a command with --json has written to stderr. If there is none,
// as after a crash, it returns all of stderr.
func reportedFailure(stderr string) string {
	for line := range strings.Lines(stderr) {
		var failure api.Error
		if json.Unmarshal([]byte(line), &failure) == nil && failure.Message != "" {
			return failure.Error()
		}
	}
	return strings.TrimSpace(stderr)
}

func printMounted(out *output.Printer, m api.Mount, howToEnd string) error {
	if out.JSON {
		return output.PrintJSON(out.Stdout, m)
	}
	_, err := fmt.Fprintf(out.Stdout, "%s\n%s\n", describeMount(m), output.Printable(howToEnd))
	return err
}

// warnIfWithheld says which of the folder's current files a mount does not show.
func warnIfWithheld(ctx context.Context, out *output.Printer, spec mount.Spec) {
	request := api.TreeRequest{Target: api.Target{Folder: spec.Folder}, Rev: api.Rev{Kind: api.RevHead}, OnlyWithheld: true}
	_ = api.OpTree.Call(ctx, spec.Service, request, func(item api.TreeItem) error { // The mount works without its warning.
		if item.Info != nil && item.Info.Notice != "" {
			fmt.Fprintln(out.Stderr, output.Printable(render.WithCommands(item.Info.Notice, item.Info.Actions)))
		}
		return nil
	})
}

func warnIfKept(out *output.Printer, m api.Mount) {
	for _, kept := range summary.Kept(m) {
		fmt.Fprintln(out.Stderr, output.Printable(render.ForTerminal(kept)))
	}
}

func describeMount(m api.Mount) string {
	what := m.Folder
	if m.History {
		what = "the history of " + m.Folder
	}
	verb := "was"
	if m.State == api.MountActive {
		verb = "is"
	}
	return fmt.Sprintf("%s %s mounted at %s", what, verb, output.Printable(m.Path))
}

// writeMounts describes each mount and what the problems do not say of it, after an empty line.
func writeMounts(w *strings.Builder, mounts []api.Mount, problems api.Problems) {
	if len(mounts) > 0 {
		fmt.Fprintln(w)
	}
	for _, m := range mounts {
		fmt.Fprintln(w, describeMount(m))
		if m.Error != "" && !isListed(problems, m.Cause) {
			output.Wrap(w, "  ", 2, output.Printable(withCommands(m.Error, m.Cause)))
		}
		for _, kept := range summary.Kept(m) {
			if !isListed(problems, kept) {
				output.Wrap(w, "  ", 2, output.Printable(render.ForTerminal(kept)))
			}
		}
	}
}

// mountsLine is like writeMounts, in one line. It returns "" if there are none.
func mountsLine(mounts []api.Mount) string {
	var clauses []string
	for _, m := range mounts {
		clauses = append(clauses, describeMount(m))
		if problems := render.ForTerminal(slices.Insert(summary.Kept(m), 0, m.Cause)...); problems != "" {
			clauses = append(clauses, output.Printable(problems))
		}
	}
	return strings.Join(clauses, "; ")
}
