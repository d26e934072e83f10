package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
)

// yesFlag adds --yes to a command that may ask for confirmation.
func (a *app) yesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&a.yes, "yes", "y", false, "do not ask before merging or sharing existing files")
}

// shouldAsk reports whether the user can see and answer a question, and has not passed --yes.
func (a *app) shouldAsk() bool {
	out, ok := a.Err.(*os.File)
	return !a.yes && ok && a.In != nil && term.IsTerminal(int(out.Fd())) && term.IsTerminal(int(a.In.Fd())) && !backgroundJob(a.In)
}

// confirm asks a question. It returns declined unless the answer is yes.
func (a *app) confirm(ctx context.Context, question string, declined error) error {
	fmt.Fprintf(a.Err, "%s [y/N] ", question)
	answer := make(chan string, 1)
	go func() { // the read cannot be canceled, but cancellation ends the process
		line, _ := bufio.NewReader(a.In).ReadString('\n')
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(a.Err)
		return ctx.Err()
	case s := <-answer:
		if s == "y" || s == "yes" {
			return nil
		}
		return declined
	}
}

// confirmMerge asks before r merges a non-empty directory into an existing folder.
func (a *app) confirmMerge(ctx context.Context, svc api.Service, r api.FolderAddRequest) error {
	if r.DryRun || !a.shouldAsk() || !hasUserFiles(string(r.Path)) {
		return nil
	}
	r.DryRun = true
	bar := a.progress("comparing files")
	res, err := svc.FolderAdd(ctx, r)
	bar.stop()
	if err != nil || res.Plan == nil {
		return err
	}
	if res.Plan.NeedsPreference {
		return nil // the daemon refuses the merge and explains why
	}
	fmt.Fprintf(a.Err, "the cluster already has a folder %s, and %s is not empty\n", res.Name, printable(res.Path))
	if err := printPlan(a.Err, *res.Plan, false); err != nil {
		return err
	}
	return a.confirm(ctx, "Merge them?", errors.New("the directory was not added; to sync it as a separate folder, choose another name with --name"))
}

// hasUserFiles reports whether dir contains anything but Lockstep's own directory.
func hasUserFiles(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return false // the daemon reports it
	}
	defer f.Close()
	names, _ := f.Readdirnames(2)
	return slices.ContainsFunc(names, func(name string) bool { return name != ".lockstep" })
}

// confirmJoin asks before r shares the folders of the node in home with another cluster.
func (a *app) confirmJoin(ctx context.Context, home string, running bool, r api.JoinRequest) error {
	if !a.shouldAsk() {
		return nil
	}
	if same, err := node.TokenIsOf(home, r.Token); same && err == nil {
		return nil
	}
	r.DryRun = true
	res, err := a.sendJoin(ctx, home, running, r)
	if err != nil || len(res.Folders) == 0 {
		return err
	}
	fmt.Fprintln(a.Err, "The token is for another cluster. All of its machines will be able to read and\nchange these folders, which will be merged with any of the same name:")
	t := newTable("FOLDER", "PATH")
	for _, name := range res.Folders {
		t.add(name, printable(res.Paths[name]))
	}
	if err := t.print(a.Err); err != nil {
		return err
	}
	return a.confirm(ctx, "Join and share them?", errors.New("join: nothing was changed; to keep a folder private, run `lockstep folder rm NAME` first, or join with a different --home"))
}
