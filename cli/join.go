package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// runJoinExisting implements `lockstep join` for a home directory that has a node.
func runJoinExisting(ctx context.Context, a *app, home, token string, o nodeOptions) error {
	_, err := a.Service(home).Status(ctx, api.StatusRequest{})
	running := err == nil
	res, err := a.joinExisting(ctx, home, running, api.JoinRequest{Token: token, Name: o.name})
	if err != nil {
		return err
	}
	if res.Outcome == api.JoinUnchanged {
		return fmt.Errorf("join: %s already contains a node; to reconnect it, run `lockstep invite` on another member and use the new token", home)
	}
	a.warnIgnoredOptions(home, o, res)
	if running {
		if err := a.waitForJoin(ctx, home, res); err != nil {
			return err
		}
	}
	if a.json {
		return printJSON(a.Out, struct {
			Home string         `json:"home"`
			Join api.JoinResult `json:"join"`
		}{home, res})
	}
	next := "lockstep daemon"
	if running {
		next = "lockstep status"
	}
	_, err = fmt.Fprintf(a.Out, "joined the cluster (home directory: %s)\nnext: run `%s`\n", home, next)
	return err
}

// joinExisting applies a token to the node in home and tells the user what it did.
func (a *app) joinExisting(ctx context.Context, home string, running bool, r api.JoinRequest) (res api.JoinResult, err error) {
	if r.Name != "" {
		if err := id.CheckName(r.Name); err != nil {
			return res, badUsage("join: %v", err)
		}
	}
	if err := a.confirmJoin(ctx, home, running, r); err != nil {
		return res, err
	}
	res, err = a.sendJoin(ctx, home, running, r)
	switch res.Outcome {
	case api.JoinUnchanged:
		fmt.Fprintln(a.Err, "this node has already joined that cluster, so the token was not used")
	case api.JoinReconnected:
		fmt.Fprintln(a.Err, "this node is still a member of that cluster and will reconnect to it")
	case api.JoinNewMember:
		if len(res.Folders) > 0 {
			fmt.Fprintf(a.Err, "this machine's folders will be merged into the cluster: %s\n", strings.Join(res.Folders, ", "))
		}
		fmt.Fprintf(a.Err, "its earlier history is kept in a separate home directory; to read it, run:\n  lockstep --home %s daemon\n", printable(shellQuote(res.PreviousHome)))
	}
	return res, err
}

// sendJoin passes r to the daemon, or handles it in this process if none is running.
func (a *app) sendJoin(ctx context.Context, home string, running bool, r api.JoinRequest) (api.JoinResult, error) {
	defer a.progress("joining").stop()
	if running {
		return a.Service(home).Join(ctx, r)
	}
	return a.Node.JoinExisting(ctx, home, r)
}

// warnIgnoredOptions warns about the options that had no effect on an existing node.
func (a *app) warnIgnoredOptions(home string, o nodeOptions, res api.JoinResult) {
	ignored := "its name, --listen and --advertise"
	if res.Outcome == api.JoinNewMember {
		o.name = ""
		ignored = "--listen and --advertise"
	}
	if o != (nodeOptions{}) {
		fmt.Fprintf(a.Err, "the node already exists, so new values for %s are ignored; edit %s and restart the daemon instead\n",
			ignored, printable(node.Paths(home).Config))
	}
}

// joinRestartTimeout limits how long a command waits for the node to restart after a join.
const joinRestartTimeout = time.Minute

// waitForJoin waits until the daemon runs the node described by res, if any, and has tried to add
// each pending folder. That reads all their files, so it has no time limit.
func (a *app) waitForJoin(ctx context.Context, home string, res api.JoinResult) error {
	defer a.syncProgress(ctx, a.Service(home), "adding folders", "")()
	for deadline := a.Now().Add(joinRestartTimeout); ; {
		st, err := a.Service(home).Status(ctx, api.StatusRequest{})
		switch {
		case err == nil && (res.ID == "" || st.Node.ID == res.ID):
			if done, err := a.reportPendingFolders(home); done || err != nil || st.Cluster.Halted {
				return err
			}
		case res.ID == "":
			return err
		case a.Now().After(deadline):
			return api.Errorf(api.CodeTimeout, "join: the node has not restarted yet").WithHint("see `lockstep status`")
		}
		if err := ctxutil.Sleep(ctx, upPollInterval); err != nil {
			return err
		}
	}
}

// reportPendingFolders reports whether the daemon has tried each pending folder. If so, it warns
// about those that failed.
func (a *app) reportPendingFolders(home string) (done bool, err error) {
	pending, err := node.PendingFolders(home)
	for _, p := range pending {
		if p.Error == "" {
			return false, nil
		}
	}
	for _, p := range pending {
		fmt.Fprintf(a.line.above(a.Err), "warning: folder %s is not synced yet: %s; see `lockstep status`\n", p.Name, oneLine(p.Error))
	}
	return true, err
}
