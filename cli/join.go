package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/cli/prompt"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/shell"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// runJoinExisting implements `lockstep machine join` for a home directory that has a node.
func runJoinExisting(ctx context.Context, a *app, home, token string, o nodeOptions) error {
	running := a.daemon.responds(ctx, home)
	res, err := newJoiner(a, home, running).join(ctx, api.JoinRequest{Token: token, Name: o.name})
	if err != nil {
		return err
	}
	if res.Outcome == api.JoinUnchanged {
		return fmt.Errorf("join: %s is already set up; to reconnect it, run `lockstep invite` on another member and use the new token", home)
	}
	warnIgnoredOptions(a.out, o, res)
	if running {
		if err := waitForJoin(ctx, a, home, res); err != nil {
			return err
		}
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, struct {
			Home string         `json:"home"`
			Join api.JoinResult `json:"join"`
		}{home, res})
	}
	next := "lockstep up --detach"
	if running {
		next = "lockstep status"
	}
	_, err = fmt.Fprintf(a.out.Stdout, "joined the cluster (home directory: %s)\nnext: run `%s`\n", home, next)
	return err
}

// joiner applies a token to a node that already exists.
type joiner struct {
	out         *output.Printer
	prompt      *prompt.Asker
	home        string
	running     bool // the daemon is running
	svc         api.Service
	joinOffline func(context.Context, string, api.JoinRequest) (api.JoinResult, error)
}

func newJoiner(a *app, home string, running bool) *joiner {
	return &joiner{
		out:         a.out,
		prompt:      a.prompt,
		home:        home,
		running:     running,
		svc:         a.daemon.serviceAt(home),
		joinOffline: a.node.JoinExisting,
	}
}

// join applies a token to the node and tells the user what it did.
func (j *joiner) join(ctx context.Context, r api.JoinRequest) (res api.JoinResult, err error) {
	if r.Name != "" {
		if err := spelling.CheckPlain(spelling.MachineName(r.Name)); err != nil {
			return res, badUsage("join: %v", err)
		}
	}
	if err := j.confirm(ctx, r); err != nil {
		return res, err
	}
	res, err = j.send(ctx, r)
	switch res.Outcome {
	case api.JoinUnchanged:
		fmt.Fprintln(j.out.Stderr, "this machine has already joined that cluster, so the token was not used")
	case api.JoinReconnected:
		fmt.Fprintln(j.out.Stderr, "this machine has joined that cluster before, and will reconnect to it")
	case api.JoinNewMember:
		if len(res.Folders) > 0 {
			fmt.Fprintf(j.out.Stderr, "this machine's folders will be merged into the cluster: %s\n", strings.Join(res.Folders, ", "))
		}
		if len(res.LeftBehind) > 0 {
			fmt.Fprintf(j.out.Stderr, "changes made through mounts are not merged, and may exist only in its earlier history: %s\n", strings.Join(res.LeftBehind, ", "))
		}
		fmt.Fprintf(j.out.Stderr, "its earlier history is kept in a separate home directory; to read it, run:\n  %s\n",
			shell.Commandf("lockstep --home %s daemon", res.PreviousHome))
	}
	return res, err
}

// confirm asks before r shares the folders of the node with another cluster.
func (j *joiner) confirm(ctx context.Context, r api.JoinRequest) error {
	if !j.prompt.ShouldAsk() {
		return nil
	}
	if same, err := node.TokenIsOf(j.home, r.Token); same && err == nil {
		return nil
	}
	r.DryRun = true
	res, err := j.send(ctx, r)
	if err != nil {
		return err
	}
	if len(res.Folders) == 0 {
		return nil
	}
	fmt.Fprintln(j.out.Stderr, "The token is for another cluster. All of its machines will be able to read and\nchange these folders, which will be merged with any of the same name:")
	t := output.NewTable("FOLDER", "PATH")
	for _, name := range res.Folders {
		t.Add(name, output.Printable(res.Paths[name]))
	}
	if err := t.Print(j.out.Stderr); err != nil {
		return err
	}
	return j.prompt.Confirm(ctx, "Join and share them?", errors.New("join: nothing was changed; to keep a folder private, run `lockstep folder rm NAME` first, or join with a different --home"))
}

// send passes r to the daemon, or handles it in this process if none is running.
func (j *joiner) send(ctx context.Context, r api.JoinRequest) (api.JoinResult, error) {
	defer j.out.StartProgress("joining").Stop()
	if j.running {
		return api.OpJoin.Call(ctx, j.svc, r)
	}
	return j.joinOffline(ctx, j.home, r)
}

// warnIgnoredOptions warns about the options that had no effect on an existing node.
func warnIgnoredOptions(out *output.Printer, o nodeOptions, res api.JoinResult) {
	ignored := "its name, --listen and --advertise"
	if res.Outcome == api.JoinNewMember {
		o.name = ""
		ignored = "--listen and --advertise"
	}
	if o != (nodeOptions{}) {
		fmt.Fprintf(out.Stderr, "this machine is already set up, so new values for %s are ignored; "+
			"use `lockstep config set` instead\n", ignored)
	}
}

// joinRestartTimeout limits how long a command waits for the node to restart after a join.
const joinRestartTimeout = time.Minute

// waitForJoin waits until the daemon runs the node described by res, if any, and has tried to add
// each pending folder. That reads all their files, so it has no time limit.
func waitForJoin(ctx context.Context, a *app, home string, res api.JoinResult) error {
	svc := a.daemon.serviceAt(home)
	defer syncProgress(ctx, a.out, svc, "adding folders", "")()
	deadline := a.env.now().Add(joinRestartTimeout)
	for {
		st, err := api.OpStatus.Call(ctx, svc, api.StatusRequest{})
		restarted := st.Node.ID == res.ID && !haltedAsCopy(st) // a machine that resumes keeps its ID
		rightNode := res.ID == "" || restarted
		switch {
		case err == nil && rightNode:
			done, err := reportPendingFolders(a.out, home)
			if err != nil {
				return err
			}
			if done || st.Cluster.Halted {
				return nil
			}
		case res.ID == "":
			return err
		case a.env.now().After(deadline):
			return api.Errorf(api.CodeTimeout, "join: the machine has not restarted yet").WithHint("see `lockstep status`")
		}
		if err := ctxutil.Sleep(ctx, upPollInterval); err != nil {
			return err
		}
	}
}

// reportPendingFolders reports whether the daemon has tried each pending folder. If so, it warns
// about those that failed.
func reportPendingFolders(out *output.Printer, home string) (done bool, err error) {
	pending, err := node.PendingFolders(home)
	for _, p := range pending {
		if p.Error == "" && !p.AwaitsQuorum {
			return false, nil
		}
	}
	for _, p := range pending {
		why := cmp.Or(output.OneLine(p.Error), render.Message(reason.NoQuorum()))
		fmt.Fprintf(out.Messages(), "warning: folder %s is not synced yet: %s; see `lockstep status`\n", p.Name, why)
	}
	return true, err
}
