package cli

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/bisect"
	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/client/restore"
	"github.com/lockstep-sync/lockstep/internal/procgroup"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

type bisectOptions struct {
	folder, good, bad, scratch string
	command                    []string
}

func newBisectCommand(a *app) *cobra.Command {
	var o bisectOptions
	cmd := &cobra.Command{
		Use:   "bisect FOLDER --good REV [--bad REV] [flags] -- CMD...",
		Short: "Find the revision that broke a command",
		Long: `Use binary search to find the first revision of FOLDER at which CMD fails. The
good and bad revisions are tested first. Revisions pruned by the retention
policy are skipped.

CMD runs in a scratch copy of the folder, and its output goes to stderr. Files
and processes that it leaves behind are removed after each run. As with
"git bisect run", its exit code classifies the revision:

  0            good
  125          cannot be tested; try another revision
  other 1-127  bad
  above 127    abort the search (so does being killed by a signal)

The exit code is 1 if untestable revisions leave more than one candidate. See
"lockstep help revisions" for the syntax of REV.`,
		Example: `  lockstep history bisect site --good 12 -- make test
  lockstep history bisect site --good monday -- sh -c '! grep -q draft index.html'`,
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.ArgsLenAtDash() != 1 || len(args) < 2 {
				return errors.New("expected a folder, then -- and a command")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.folder = args[0]
			o.command = args[1:]
			return runBisect(cmd.Context(), a, o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.good, "good", "", "a `REV` at which CMD succeeds (required)")
	f.StringVar(&o.bad, "bad", "head", "a later `REV` at which CMD fails")
	f.StringVar(&o.scratch, "scratch", "", "create the scratch copy in `DIR` (default: machine's home)")
	return cmd
}

// bisectStep is one run of the command.
type bisectStep struct {
	Revision uint64         `json:"revision"`
	Verdict  bisect.Verdict `json:"verdict"`
	ExitCode int            `json:"exit_code"`
}

// bisectResult is what `bisect --json` prints.
type bisectResult struct {
	Folder string `json:"folder"`
	// Good is the newest revision known to be good, Bad the oldest known to be bad.
	Good uint64 `json:"good"`
	Bad  uint64 `json:"bad"`
	// Suspects lists the candidates for the first bad revision: Bad and the skipped revisions
	// just before it. Pruned counts the pruned revisions between Good and Bad.
	Suspects []uint64     `json:"suspects"`
	Pruned   uint64       `json:"pruned"`
	Steps    []bisectStep `json:"steps"`
}

func runBisect(ctx context.Context, a *app, o bisectOptions) (err error) {
	if o.good == "" {
		return badUsage("bisect: --good is required; use `%s` to find a revision at which the command succeeded",
			shell.Commandf("lockstep log %s", o.folder))
	}
	if !strings.ContainsAny(o.command[0], `/\`) {
		if _, err := exec.LookPath(o.command[0]); err != nil {
			return badUsage("bisect: program %q not found; specify its path, or use `sh -c '...'` for a shell command", o.command[0])
		}
	}
	svc, target, err := a.daemon.serviceAndTarget(strings.TrimSuffix(o.folder, ":"))
	if err != nil {
		return err
	}
	b := &bisector{ctx: ctx, a: a, svc: svc, command: o.command}
	good, err := b.revision(target, o.good)
	if err != nil {
		return err
	}
	bad, err := b.revision(target, o.bad)
	if err != nil {
		return err
	}
	if good.Revision >= bad.Revision {
		return badUsage("bisect: the good revision (%d) must be older than the bad one (%d); to find a fix instead, swap them and use `sh -c '! CMD'`",
			good.Revision, bad.Revision)
	}
	b.res.Folder = bad.Folder
	revs, err := b.retainedRevisions(good.Revision, bad.Revision)
	if err != nil {
		return err
	}
	if err := b.createScratch(o.scratch); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.scratch.Close()) }()
	if err := b.search(bisect.New(revs)); err != nil {
		return err
	}
	return b.print()
}

// bisector runs one command on many revisions.
type bisector struct {
	ctx     context.Context
	a       *app
	svc     api.Service
	command []string
	scratch *restore.Scratch
	res     bisectResult
}

// revision resolves a REV argument to a commit.
func (b *bisector) revision(t api.Target, text string) (c api.ShowCommit, err error) {
	r := api.ShowRequest{Target: t, Limit: 1}
	if r.Rev, err = ParseRev(text, b.a.env.now()); err != nil {
		return c, err
	}
	err = api.OpShow.Call(b.ctx, b.svc, r, func(it api.ShowItem) error {
		if it.Commit != nil {
			c = *it.Commit
		}
		return nil
	})
	if err == nil && c.Queued != "" && text == "head" { // Only committed revisions are searched.
		target := api.Target{Folder: c.Folder}
		newest := api.LogRequest{Target: target, Before: api.FirstQueued - 1, Limit: 1, Steps: true}
		_, err = api.OpLog.Call(b.ctx, b.svc, newest, func(e api.LogEntry) error {
			c.LogCommit = *e.Commit
			return nil
		})
	}
	if err == nil && c.Queued != "" {
		err = fmt.Errorf("bisect: %q is not committed yet; choose a numbered revision from `lockstep log`", text)
	}
	b.a.out.Notice(c.Notice)
	return c, err
}

// errStopLog stops the log stream once it reaches the good revision.
var errStopLog = errors.New("reached the oldest requested revision")

// retainedRevisions lists the retained revisions from good to bad inclusive, oldest first.
func (b *bisector) retainedRevisions(good, bad uint64) (revs []uint64, err error) {
	r := api.LogRequest{Target: api.Target{Folder: b.res.Folder}, Steps: true}
	_, err = api.OpLog.Call(b.ctx, b.svc, r, func(e api.LogEntry) error {
		if e.Commit.Revision <= bad {
			revs = append(revs, e.Commit.Revision)
		}
		if e.Commit.Revision <= good {
			return errStopLog
		}
		return nil
	})
	if err != nil && !errors.Is(err, errStopLog) {
		return nil, err
	}
	slices.Reverse(revs)
	if len(revs) < 2 || revs[0] != good || revs[len(revs)-1] != bad {
		return nil, fmt.Errorf("bisect: revision %d or %d has just been pruned; see `%s`",
			good, bad, shell.Commandf("lockstep log %s", b.res.Folder))
	}
	return revs, nil
}

// createScratch creates the scratch directory in parent, or in the home directory if parent is empty.
func (b *bisector) createScratch(parent string) error {
	if parent == "" {
		home, err := b.a.env.home()
		if err != nil {
			return err
		}
		parent = filepath.Join(home, "bisect")
	}
	parent, err := filepath.Abs(parent)
	if err == nil {
		parent, err = restore.ResolvePath(parent)
	}
	if err != nil {
		return fmt.Errorf("bisect: %w", err)
	}
	list, err := api.OpFolders.Call(b.ctx, b.svc, api.FoldersRequest{})
	if err != nil {
		return err
	}
	root := ""
	for _, f := range list {
		if f.Name == b.res.Folder {
			root = f.Path
		}
		if f.Path != "" && strings.HasPrefix(parent+string(filepath.Separator), f.Path+string(filepath.Separator)) {
			return badUsage("bisect: --scratch %s is in the synced folder %q; choose a directory that is not synced", output.Printable(parent), f.Name)
		}
	}
	b.scratch, err = restore.NewScratch(b.svc, parent, b.res.Folder, root)
	return err
}

// search verifies both endpoints and then bisects the range between them.
func (b *bisector) search(s *bisect.Search) error {
	good, bad := s.Bounds()
	for _, end := range []struct {
		rev  uint64
		want bisect.Verdict
	}{{good, bisect.Good}, {bad, bisect.Bad}} {
		v, err := b.testRevision(end.rev)
		if err != nil {
			return err
		}
		b.printStep(s)
		if v != end.want {
			last := b.res.Steps[len(b.res.Steps)-1]
			return api.Errorf(api.CodeFailed, "bisect: expected %s@%d to be %s, but the command exited with code %d", b.res.Folder, end.rev, end.want, last.ExitCode).
				WithHint("check that the command works in a copy of the folder, or choose another --%s revision", end.want)
		}
	}
	for {
		rev, ok := s.Next()
		if !ok {
			break
		}
		v, err := b.testRevision(rev)
		if err != nil {
			return err
		}
		s.Record(rev, v)
		b.printStep(s)
	}
	b.res.Good, b.res.Bad = s.Bounds()
	b.res.Suspects = s.Suspects()
	b.res.Pruned = s.Pruned()
	return nil
}

// testRevision runs the command on a revision.
func (b *bisector) testRevision(rev uint64) (bisect.Verdict, error) {
	bar := b.a.out.StartProgress("bisect")
	err := b.scratch.Checkout(b.ctx, b.res.Folder, rev, showRestore(bar))
	bar.Stop()
	if err != nil {
		return "", err
	}
	exit, err := b.run()
	if err != nil {
		return "", err
	}
	v, ok := bisect.VerdictForExit(exit)
	if !ok {
		return "", fmt.Errorf("bisect: aborted because the command exited with code %d at %s@%d; expected 0 to 127", exit, b.res.Folder, rev)
	}
	b.res.Steps = append(b.res.Steps, bisectStep{rev, v, exit})
	return v, nil
}

// printStep prints the latest verdict and an estimate of the remaining steps.
func (b *bisector) printStep(s *bisect.Search) {
	last, left := b.res.Steps[len(b.res.Steps)-1], ""
	if n := uint64(s.Remaining()); n > 0 {
		left = fmt.Sprintf("; %s left, about %s", output.Plural(n, "revision", "revisions"), output.Plural(uint64(bits.Len64(n)), "step", "steps"))
	}
	fmt.Fprintf(b.a.out.Stderr, "bisect: %s@%d: %s (exit %d)%s\n", b.res.Folder, last.Revision, last.Verdict, last.ExitCode, left)
}

// killAfter is the grace period between asking the command to stop and killing it.
const killAfter = 5 * time.Second

// run runs the command in the scratch directory and returns its exit code.
func (b *bisector) run() (int, error) {
	cmd := exec.CommandContext(b.ctx, b.command[0], b.command[1:]...)
	cmd.Dir = b.scratch.Dir()
	cmd.Stdout = b.a.out.Stderr
	cmd.Stderr = b.a.out.Stderr
	cmd.WaitDelay = killAfter
	procgroup.Set(cmd)
	if err := cmd.Start(); err != nil {
		if b.ctx.Err() != nil {
			return 0, context.Cause(b.ctx)
		}
		fmt.Fprintf(b.a.out.Stderr, "bisect: %s\n", output.OneLine(err.Error()))
		return 127, nil // the shell's "not found"; the program may exist in other revisions
	}
	defer procgroup.Kill(cmd)
	err := cmd.Wait()
	if b.ctx.Err() != nil {
		return 0, context.Cause(b.ctx)
	}
	if cmd.ProcessState == nil {
		return 0, fmt.Errorf("bisect: run %s: %w", b.command[0], err)
	}
	if code := cmd.ProcessState.ExitCode(); code >= 0 {
		return code, nil
	}
	return 0, fmt.Errorf("bisect: aborted because %s was terminated (%s)", b.command[0], cmd.ProcessState)
}

func (b *bisector) print() error {
	r := b.res
	var err error
	if b.a.out.JSON {
		err = output.PrintJSON(b.a.out.Stdout, r)
	} else {
		err = b.printCulprit()
	}
	if err == nil && len(r.Suspects) > 1 {
		err = api.Errorf(api.CodeFailed, "bisect: the first bad revision is one of %s; only the last could be tested", joinNumbers(r.Suspects)).
			WithHint("see `%s`", shell.Commandf("lockstep history diff %s@%d @%d", r.Folder, r.Good, r.Bad))
	}
	return err
}

// printCulprit prints the first bad commit and its changes.
func (b *bisector) printCulprit() error {
	r := b.res
	if len(r.Suspects) > 1 {
		return nil // the caller returns an error that lists the candidates
	}
	fmt.Fprintf(b.a.out.Stdout, "%s@%d is the first bad revision\n\n", r.Folder, r.Bad)
	if err := runShow(b.ctx, b.a, api.ShowRequest{Target: api.Target{Folder: r.Folder}, Rev: revNumber(r.Bad)}); err != nil {
		return err
	}
	if r.Pruned > 0 {
		_, err := fmt.Fprintf(b.a.out.Stdout, "\nthe cause may also be in %s pruned just before it; `%s` shows the combined changes\n",
			output.Plural(r.Pruned, "revision", "revisions"), shell.Commandf("lockstep history diff %s@%d @%d", r.Folder, r.Good, r.Bad))
		return err
	}
	return nil
}

func joinNumbers(list []uint64) string {
	var out []string
	for _, n := range list {
		out = append(out, fmt.Sprint(n))
	}
	return strings.Join(out, ", ")
}
