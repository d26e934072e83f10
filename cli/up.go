package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/shell"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/internal/spelling/offer"
)

func newUpCommand(a *app) *cobra.Command {
	var o upOptions
	cmd := &cobra.Command{
		Use:   "up [PATH]",
		Short: "Set up this machine and start syncing a directory",
		Long: `Set up this machine if necessary, add PATH as a synced folder, and keep syncing
until you press Ctrl-C. If the daemon is already running, only add the folder.
For a new cluster, print the command to run on the next machine. Later,
"lockstep invite" invites one. It is safe to run this again.

With --detach, the daemon runs in the background until "lockstep stop". On a
terminal, a new machine offers to run it there, and to start it automatically
after a reboot. With --yes or in a script, use "lockstep service install".

With --server, this machine becomes the one that stays on, and works while all
others are off; see "lockstep machine set --help". On a terminal, a new machine
asks about that if there is no server yet, unless you give --server,
--server=false or --yes.

With --join, the new machine joins an existing cluster, and --name selects the
folder to sync. See "lockstep folder add --help" for what happens to files that
are already in PATH. This also works if you have already run "lockstep up" here;
see "lockstep machine join --help".

` + tokenHelp + `

Without --name, a directory that was synced before returns to its folder.
Otherwise, if the cluster has no folder named like PATH, you are asked which
folder it is. Without a terminal, --join lists the choices instead.

A missing PATH is created if its parent exists or it is under $HOME. On a
terminal, you are asked first, unless it is named like the existing folder that
--name selects. A directory that Lockstep may not write, such as a camera's card,
needs --mode send.

A home directory from before version 0.2.0 is converted, with its history. If
there are several machines, you are asked which one goes first, unless you give
--first. Name the same one on all of them.`,
		Example: `  lockstep up ~/notes
  lockstep up --join TOKEN --name notes ~/notes`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				o.path = args[0]
			}
			o.serverGiven = cmd.Flags().Changed("server")
			return runUp(cmd.Context(), a, o)
		},
	}
	o.node.flags(cmd, "node-name")
	o.log.flags(cmd)
	addYesFlag(a, cmd)
	f := cmd.Flags()
	f.BoolVarP(&o.detach, "detach", "d", false, "run the daemon in the background")
	f.BoolVar(&o.server, "server", false, "this machine stays on, and should work alone")
	f.StringVar(&o.token, "join", "", "join a cluster with a `TOKEN` from another machine, or - to read it")
	f.StringVar(&o.folder, "name", "", "name of the `FOLDER` (default: the directory name)")
	f.StringVar(&o.prefer, "prefer", "", "`SIDE` to keep if files differ: cluster, mine or both")
	f.StringVar(&o.only, "only", "", "sync only paths that match `PATTERNS` (see \"folder set\")")
	f.StringVar(&o.mode, "mode", "", "`DIRECTION` in which this machine syncs: both, send or receive (default: both)")
	f.StringVar(&o.first, "first", "", "the `MACHINE` that goes first when homes from before version 0.2.0 are converted")
	return cmd
}

type upOptions struct {
	node                        nodeOptions
	log                         daemonOptions
	token, folder, prefer, path string
	only, mode, first           string
	detach                      bool
	server, serverGiven         bool
}

// upState records how up found or created the node.
type upState struct {
	home            string
	created, joined bool           // created a new cluster, or joined an existing one
	isNew           bool           // the home directory had no node
	running         bool           // the daemon was already running
	detached        bool           // the daemon was started in the background
	autostart       bool           // the user wants it to start automatically
	service         bool           // it was started as a service, which does not use the log file
	join            api.JoinResult // what the token did to an existing node
}

func runUp(ctx context.Context, a *app, o upOptions) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	needsPath := o.folder != "" || o.prefer != ""
	if needsPath && o.path == "" {
		return badUsage("up: --name and --prefer require a PATH")
	}
	if o.only != "" && o.path == "" {
		return badUsage("up: --only requires a PATH")
	}
	if o.mode != "" && o.path == "" {
		return badUsage("up: --mode requires a PATH")
	}
	if !slices.Contains([]string{"", "both", "send", "receive"}, o.mode) {
		return badUsage("up: invalid --mode %q: use both, send or receive", o.mode)
	}
	if o.path != "" { // validate before spending the single-use token
		r, err := addRequest(a.env, o.path, o.folder, o.prefer)
		if err != nil {
			return err
		}
		if err := checkFolderPath(a.env, string(r.Path), home); err != nil {
			return fmt.Errorf("up: %w", err)
		}
		// Look and ask before a new cluster is made, so that a mistake sets nothing up. In an existing one, the answers
		// depend on its folders.
		if o.token == "" && !hasNode(home) {
			if err := checkUnmarked(ctx, home, string(r.Path)); err != nil {
				return err
			}
			if err := offerDirectory(ctx, a, string(r.Path)); err != nil {
				return err
			}
		}
	}
	if _, err := o.log.logger(io.Discard, node.DefaultSettings()); err != nil {
		return err
	}
	if err := convertOldHome(ctx, a, home, o.first); err != nil {
		return err
	}
	if err := node.CheckFormat(home); err != nil {
		return err
	}
	if o.token, err = a.prompt.Token(ctx, o.token); err != nil {
		return err
	}
	u := &upCommand{app: a, svc: a.daemon.serviceAt(home), opts: o, state: upState{home: home}}
	return u.run(ctx)
}

// upCommand is one run of `lockstep up`, with options that have been validated.
type upCommand struct {
	app   *app
	svc   api.Service
	opts  upOptions
	state upState
}

// run prepares the node, and starts its daemon unless it is running.
func (u *upCommand) run(ctx context.Context) error {
	prepare := u.createNode
	if hasNode(u.state.home) {
		prepare = u.useExistingNode
	}
	if err := prepare(ctx); err != nil {
		return err
	}
	if u.state.isNew {
		wanted, err := offerAutostart(ctx, u.app, u.state.home)
		if err != nil {
			return err
		}
		u.state.autostart = wanted
	}
	switch {
	case u.state.running:
		return u.ready(ctx)
	case u.state.autostart:
		return u.runAsService(ctx)
	case u.opts.detach:
		u.state.detached = true
		return runDetached(ctx, u.app.daemon, u.state.home, u.opts.log, u.ready)
	}
	return runDaemon(ctx, u.app, u.opts.log, u.ready)
}

// runAsService starts the daemon as a service if that is possible, and otherwise detaches it.
func (u *upCommand) runAsService(ctx context.Context) error {
	u.state.detached = true
	if svc, canInstall := newAutostarter(u.app, u.state.home).Service(ctx); canInstall {
		_ = svc.Enable(ctx) // finishAutostart tries again, and reports a failure.
	}
	u.state.service = tryService(ctx, u.app, u.state.home)
	if u.state.service {
		return u.ready(ctx)
	}
	return runDetached(ctx, u.app.daemon, u.state.home, u.opts.log, u.ready)
}

// createNode creates a node, in a new cluster or in the cluster of the token.
func (u *upCommand) createNode(ctx context.Context) error {
	if err := u.app.daemon.stopIfNotSetUp(ctx, u.state.home); err != nil {
		return err
	}
	u.state.isNew = true
	n := u.opts.node
	if u.opts.token == "" {
		u.state.created = true
		return u.app.node.Init(node.InitOptions{Home: u.state.home, Name: n.name, Listen: n.listen, Advertise: n.advertise})
	}
	u.state.joined = true
	defer u.app.out.StartProgress("joining").Stop()
	return u.app.node.Join(ctx, node.JoinOptions{Home: u.state.home, Token: u.opts.token, Name: n.name, Listen: n.listen, Advertise: n.advertise, Starting: true})
}

// useExistingNode detects whether the node is running, and applies the token to it.
func (u *upCommand) useExistingNode(ctx context.Context) error {
	u.state.running = u.app.daemon.responds(ctx, u.state.home)
	if u.opts.token != "" {
		if err := u.applyToken(ctx); err != nil {
			return err
		}
	}
	warnIgnoredOptions(u.app.out, u.opts.node, u.state.join)
	return nil
}

// applyToken joins the existing node to the cluster of the token.
func (u *upCommand) applyToken(ctx context.Context) error {
	r := api.JoinRequest{Token: u.opts.token, Name: u.opts.node.name}
	if u.opts.path != "" {
		folder, err := addRequest(u.app.env, u.opts.path, u.opts.folder, u.opts.prefer)
		if err != nil {
			return err
		}
		folder.Only = u.opts.only
		folder.Mode = u.opts.mode
		r.Folder = folder
	}
	sameCluster, err := node.TokenIsOf(u.state.home, u.opts.token)
	if err != nil {
		return fmt.Errorf("join: %w; the machine in %s was not changed", err, u.state.home)
	}
	u.state.join, err = newJoiner(u.app, u.state.home, u.state.running).join(ctx, r)
	if err != nil {
		if !sameCluster || u.state.running {
			return err
		}
		// A repeated join command must start the node even if its peers are offline.
		fmt.Fprintf(u.app.out.Stderr, "warning: %s; starting the existing machine\n", output.OneLine(api.TerminalText(err)))
	}
	u.state.joined = u.state.join.Outcome == api.JoinNewMember
	return nil
}

// checkFolderPath checks that dir is, or can become, a directory that does not overlap home. It does
// not create dir, which may belong to an existing folder on an unmounted disk.
func checkFolderPath(env *environment, dir, home string) error {
	if isBelow(dir, home) {
		return fmt.Errorf("%s is inside Lockstep's home directory %s; choose another directory or a different --home", dir, home)
	}
	if isBelow(home, dir) {
		return fmt.Errorf("%s contains Lockstep's home directory %s; choose a subdirectory such as %s, or a different --home", dir, home, filepath.Join(dir, "Sync"))
	}
	st, err := os.Stat(dir)
	switch {
	case err == nil && st.IsDir():
		return nil
	case err == nil:
		return fmt.Errorf("%s is not a directory", dir)
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s cannot be read: %w", dir, err)
	}
	if rel, in := env.belowUserHome(dir); in && rel != "" {
		return nil
	}
	if st, err := os.Stat(filepath.Dir(dir)); err != nil || !st.IsDir() {
		return fmt.Errorf("neither %s nor its parent directory exists; create it first", dir)
	}
	return nil
}

// checkUnmarked refuses to begin a cluster in home for a directory that another cluster has synced. Its advice is for a
// machine that is not set up, which can still join that cluster or recover it.
func checkUnmarked(ctx context.Context, home, dir string) error {
	err := node.CheckUnmarked(ctx, home, dir)
	failure, ok := errors.AsType[*reason.Error](err)
	if !ok || !failure.Reason.Is(reason.DirectoryMarked) {
		return err
	}
	return api.Errorf(api.CodeFailed, "up: %s has been synced before, but its history is not in %s, so nothing was set up", dir, home).
		WithHint("if you have another machine, run `lockstep invite` there, and `%s` here; "+
			"if you have only a backup, run `lockstep backup recover LOCATION --to NEW-DIRECTORY`; "+
			"to start afresh with these files, delete the file %s and run this command again",
			shell.Commandf("lockstep up --join TOKEN %s", dir), failure.Reason.Path)
}

// isBelow reports whether p is dir or lies under it, after resolving symlinks. The paths need
// not exist.
func isBelow(p, dir string) bool {
	rel, err := filepath.Rel(realPath(dir), realPath(p))
	return err == nil && filepath.IsLocal(rel)
}

func realPath(p string) string {
	for rest := ""; ; {
		if resolved, err := filepath.EvalSymlinks(p); err == nil {
			return filepath.Join(resolved, rest)
		}
		up := filepath.Dir(p)
		if up == p {
			return filepath.Join(p, rest)
		}
		p, rest = up, filepath.Join(filepath.Base(p), rest)
	}
}

// ready adds the folder to the running node and prints the next steps.
func (u *upCommand) ready(ctx context.Context) error {
	if err := waitForJoin(ctx, u.app, u.state.home, u.state.join); err != nil {
		return err
	}
	st, err := api.OpStatus.Call(ctx, u.svc, api.StatusRequest{})
	if err != nil {
		return err
	}
	if u.addsFolder(st) || u.opts.server {
		if st, err = u.waitForRejoin(ctx, st); err != nil {
			return err
		}
	}
	rep := upReport{
		out:     u.app.out.Results(),
		json:    u.app.out.JSON,
		state:   u.state,
		title:   cmp.Or(api.MachineTitles(st.Cluster.Nodes)[st.Node.Name], spelling.MachineTitle(st.Node.Name, u.opts.node.name)),
		Home:    u.state.home,
		Node:    st.Node.Name,
		Address: st.Node.Address,
		Join:    u.state.join,
		Server:  isServer(st),
	}
	if u.state.detached && !u.state.service {
		rep.LogFile = node.Paths(u.state.home).LogFile
	}
	if err := rep.printNode(); err != nil {
		return err
	}
	u.adviseOnFormerMachine(st)
	if st.Cluster.Halted && !u.state.running && !u.addsFolder(st) {
		// The node must keep running in order to rejoin or to be recovered.
		fmt.Fprintf(u.app.out.Stderr, "warning: %s\n", output.Printable(withCommands(st.Cluster.Notice, st.Cluster.Reasons...)))
		return rep.printNextSteps()
	}
	if u.opts.path != "" {
		r, err := addRequest(u.app.env, u.opts.path, u.opts.folder, u.opts.prefer)
		if err != nil {
			return err
		}
		r.Only = u.opts.only
		r.Mode = u.opts.mode
		if r.Name, err = u.chooseFolder(ctx, r); err != nil {
			return err
		}
		res, known, err := ensureFolder(ctx, u.app, u.svc, r)
		if err != nil {
			return u.explainAddError(err)
		}
		if known && r.Only != "" && u.state.join.Outcome != api.JoinNewMember {
			fmt.Fprintf(u.app.out.Stderr, "warning: --only applies when a folder is added; to change it, run `%s`\n",
				shell.Commandf("lockstep folder set %s only=PATTERNS", res.Name))
		}
		if known && r.Mode != "" && u.state.join.Outcome != api.JoinNewMember {
			fmt.Fprintf(u.app.out.Stderr, "warning: --mode applies when a folder is added; to change it, run `%s`\n",
				shell.Commandf("lockstep folder set %s mode=%s", res.Name, r.Mode))
		}
		if err := rep.printFolder(res, known); err != nil {
			return err
		}
	}
	// This follows the folder, because a failure there stops the daemon, and history would then wait for it.
	if err := u.setUpServer(ctx, &rep); err != nil {
		return err
	}
	if u.state.detached { // This follows the server, which must start without a login.
		rep.autostart = finishAutostart(ctx, u.app, u.state.home, u.state.autostart)
	}
	if err := rep.printOtherFolders(ctx, u.app, u.svc); err != nil {
		return err
	}
	warnAddress(u.app.out.Stderr, st.Node)
	if u.state.created { // An invite gives full access, so later ones are made only when the user asks.
		rep.invite(ctx, u.app, u.svc)
	}
	if err := rep.printNextSteps(); err != nil {
		return err
	}
	if u.app.out.JSON || u.state.running {
		return nil
	}
	return u.followFirstSync(ctx, &rep)
}

// waitForRejoin waits while the node, whose status is st, is on its way back into the cluster, as after
// its home was restored, and returns its new status. It says what the node waits for. That may be a machine that
// the user has yet to switch on, so there is no time limit.
func (u *upCommand) waitForRejoin(ctx context.Context, st api.Status) (api.Status, error) {
	shown := ""
	answered := u.app.env.now()
	for isRejoining(st) {
		if st.Cluster.Notice != shown {
			shown = st.Cluster.Notice
			fmt.Fprintf(u.app.out.Stderr, "waiting: %s\n", output.Printable(withCommands(shown, st.Cluster.Reasons...)))
		}
		if err := ctxutil.Sleep(ctx, upPollInterval); err != nil {
			return st, err
		}
		latest, err := api.OpStatus.Call(ctx, u.svc, api.StatusRequest{})
		if err == nil {
			st = latest
			answered = u.app.env.now()
		} else if u.app.env.now().Sub(answered) > joinRestartTimeout { // It does not answer while it restarts.
			return st, err
		}
	}
	return st, nil
}

// isRejoining reports whether the node has stopped, and starts again without the user's help.
func isRejoining(st api.Status) bool {
	return slices.ContainsFunc(st.Cluster.Reasons, func(r *reason.Reason) bool {
		return r.Is(reason.StoppedRejoining, reason.StoppedAwaitingAdmission, reason.StoppedUnreachable)
	})
}

// followFirstSync reports the outcome of the first sync after up has started the daemon.
func (u *upCommand) followFirstSync(ctx context.Context, rep *upReport) error {
	if u.state.detached {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, detachedSyncWait)
		defer cancel()
	}
	if rep.Name == "" {
		if u.state.joined {
			return rep.waitForOtherFolders(ctx, u.app, u.svc)
		}
		return nil
	}
	defer syncProgress(ctx, u.app.out, u.svc, "syncing", rep.Name)()
	return rep.waitForSync(ctx, u.svc)
}

// addsFolder reports whether a PATH was given that is not the root of one of the folders in st.
func (u *upCommand) addsFolder(st api.Status) bool {
	if u.opts.path == "" {
		return false
	}
	abs, err := u.app.env.absolute(u.opts.path)
	if err != nil {
		return true
	}
	return !slices.ContainsFunc(st.Folders, func(f api.FolderStatus) bool { return f.Path == realPath(abs) })
}

// explainAddError tells the user of a node that has just joined how to continue.
func (u *upCommand) explainAddError(err error) error {
	if !u.state.joined {
		return err
	}
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.CodeNoQuorum {
		return e.WithHint("this machine joined but has not heard from the cluster; run `lockstep doctor` on another member, then run the same command again")
	}
	fmt.Fprintln(u.app.out.Stderr, "up: this machine has joined; fix the error below and run the same command again")
	return err
}

// ensureFolder adds a folder, creating its directory if necessary. If the node already syncs
// the directory, it changes nothing and sets known.
func ensureFolder(ctx context.Context, a *app, svc api.Service, r api.FolderAddRequest) (res api.FolderAddResult, known bool, err error) {
	list, err := api.OpFolders.Call(ctx, svc, api.FoldersRequest{})
	if err != nil {
		return res, false, err
	}
	path := string(r.Path)
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		resolved = path // let the daemon report the problem
	}
	for _, f := range list {
		samePath := f.Path == resolved || f.Path == path
		sameName := r.Name == "" || r.Name == f.Name
		if f.Subscribed && samePath && sameName {
			return api.FolderAddResult{Name: f.Name, ID: f.ID, Path: f.Path, Joined: true}, true, nil
		}
	}
	mayAsk := a.prompt.ShouldAsk() && isMissing(path)
	if mayAsk && !isSuggestedDirectory(ctx, svc, r) {
		if err := confirmDirectory(ctx, a, path); err != nil {
			return res, false, err
		}
	}
	if err := createDirectory(path); err != nil {
		return res, false, fmt.Errorf("up: %w", err)
	}
	res, err = confirmAndAdd(ctx, a, svc, "adding folder", r)
	return res, false, err
}

// upInviteTTL is the lifetime of the token that up prints. It is short because the token stays
// in the terminal's scrollback.
const upInviteTTL = time.Hour

// upReport prints the output of up. Its JSON form extends the result of `folder add`.
type upReport struct {
	out          io.Writer
	title        string // of Node; a new machine may not have published it yet
	json         bool
	state        upState
	autostart    string // whether it starts automatically
	listedOthers bool   // the folders not synced on this node have been listed

	api.FolderAddResult
	Home        string         `json:"home"`
	Node        string         `json:"node"`
	Address     string         `json:"address"`
	JoinCommand string         `json:"join_command,omitempty"`
	Expires     time.Time      `json:"expires,omitzero"`
	Join        api.JoinResult `json:"join,omitzero"`
	LogFile     string         `json:"log_file,omitempty"`
	Server      bool           `json:"server,omitempty"`
}

func (u *upReport) printLine(format string, args ...any) error {
	if u.json {
		return nil
	}
	_, err := fmt.Fprintf(u.out, format+"\n", args...)
	return err
}

func (u *upReport) printNode() error {
	format := "started machine %s"
	switch {
	case u.state.created:
		format = "created a new cluster with machine %s"
	case u.state.joined:
		format = "joined the cluster as machine %s"
	case u.state.running:
		format = "machine %s is already running"
	}
	return u.printLine(format+"\nhome directory: %s", cmp.Or(u.title, u.Node), output.Printable(u.Home))
}

func (u *upReport) printFolder(res api.FolderAddResult, known bool) error {
	u.FolderAddResult = res
	format := "created folder %s at %s"
	switch {
	case known:
		format = "folder %s is synced at %s"
	case res.Pending:
		format = "added folder %s at %s"
	case res.Joined:
		format = "joined folder %s at %s"
	}
	if err := u.printLine(format, res.Name, output.Printable(res.Path)); err != nil {
		return err
	}
	if u.json {
		return nil
	}
	return printJoined(u.out, res)
}

// printOtherFolders lists the cluster's folders that this node does not sync. If no PATH was given and the
// node syncs exactly one folder, it selects that folder for the join command.
func (u *upReport) printOtherFolders(ctx context.Context, a *app, svc api.Service) error {
	list, err := api.OpFolders.Call(ctx, svc, api.FoldersRequest{Suggest: true})
	if err != nil {
		return err
	}
	var here, others []api.Folder
	var names []string
	for _, f := range list {
		if f.Share != nil { // The next machine cannot get it by joining.
			continue
		}
		if f.Subscribed {
			here = append(here, f)
		} else if f.Name != u.Name && !isPrivate(f) {
			others = append(others, f)
			names = append(names, cmp.Or(f.Title, f.Name))
		}
	}
	if u.Name == "" && len(here) == 1 {
		u.FolderAddResult = api.FolderAddResult{Name: here[0].Name, ID: here[0].ID, Path: here[0].Path, Joined: true}
	}
	if len(names) == 0 {
		return nil
	}
	u.listedOthers = true
	var sb strings.Builder
	fmt.Fprintf(&sb, "folders not on this machine: %s; to sync one, run:", strings.Join(names, ", "))
	for _, f := range others {
		dir := cmp.Or(f.SuggestedDirectory, f.Name)
		fmt.Fprintf(&sb, "\n  %s", shell.Commandf("lockstep up --name %s %s", f.Name, a.env.suggestPath(dir)))
		if hasUserFiles(offer.Path(a.env.getenv("HOME"), dir)) {
			sb.WriteString("\n    (that directory has files, which would be merged with the folder's)")
		}
	}
	return u.printLine("%s", sb.String())
}

// invite builds the join command for the next machine. A failure is only a warning, because the
// node is running.
func (u *upReport) invite(ctx context.Context, a *app, svc api.Service) {
	inv, err := api.OpInvite.Call(ctx, svc, api.InviteRequest{Role: "auto", TTL: upInviteTTL})
	if err != nil {
		fmt.Fprintf(a.out.Stderr, "warning: could not create a join command: %s; run `lockstep invite` later\n", output.OneLine(err.Error()))
		return
	}
	if !inv.Cause.Is(reason.NoPublicAddress) { // a first run is no time for suggestions
		printInviteNotice(a.out.Stderr, inv)
	}
	join := shell.Commandf("lockstep up --join %s", inv.Token)
	if u.Name != "" {
		// Without --name, changing the path would create a separate folder.
		join = join.With("--name", u.Name, a.env.portablePath(u.Path))
	}
	u.JoinCommand = join.String()
	u.Expires = inv.Expires
}

func (u *upReport) printNextSteps() error {
	if u.json {
		return output.PrintJSON(u.out, u)
	}
	if u.JoinCommand != "" {
		if err := u.printLine("\nto add another machine, run this command on it (it works once, until %s;\n`lockstep invite` creates a new token):\n\n%s\n\n%s\n%s",
			u.Expires.Local().Format("15:04"), u.JoinCommand, fullAccessNotice, personInsteadNotice); err != nil {
			return err
		}
	} else {
		if err := u.printLine("to add another machine: lockstep invite"); err != nil {
			return err
		}
	}
	if err := u.printLine("to open the web interface: lockstep ui"); err != nil {
		return err
	}
	if u.state.running {
		return nil
	}
	if u.state.detached {
		text := "running in the background; see `lockstep status`, and stop with `lockstep stop`"
		if u.autostart != "" {
			text += "\n" + output.Printable(u.autostart)
		}
		if u.LogFile != "" {
			text += "\nlog file: " + output.Printable(u.LogFile)
		}
		return u.printLine("%s", text)
	}
	return u.printLine("running; press Ctrl-C to stop (to run as a service, see `lockstep service`)")
}

// MarshalJSON omits the folder fields if there is no folder.
func (u *upReport) MarshalJSON() ([]byte, error) {
	type doc upReport // avoids infinite recursion
	if u.Name != "" {
		return json.Marshal((*doc)(u))
	}
	return json.Marshal(struct {
		Home        string         `json:"home"`
		Node        string         `json:"node"`
		Address     string         `json:"address"`
		JoinCommand string         `json:"join_command,omitempty"`
		Expires     time.Time      `json:"expires,omitzero"`
		Join        api.JoinResult `json:"join,omitzero"`
		LogFile     string         `json:"log_file,omitempty"`
		Server      bool           `json:"server,omitempty"`
	}{u.Home, u.Node, u.Address, u.JoinCommand, u.Expires, u.Join, u.LogFile, u.Server})
}

// upPollInterval is the polling interval during the initial sync.
const upPollInterval = 200 * time.Millisecond

// detachedSyncWait is how long up --detach waits to report the outcome of the initial sync.
const detachedSyncWait = 2 * time.Second

// folderDiscoveryTimeout limits how long a new node waits to learn of the cluster's folders once no more
// metadata arrives. There may be none.
const folderDiscoveryTimeout = time.Minute

// waitForOtherFolders polls until a newly joined node learns of the cluster's folders, and lists them.
func (u *upReport) waitForOtherFolders(ctx context.Context, a *app, svc api.Service) error {
	for end := a.env.now().Add(folderDiscoveryTimeout); !u.listedOthers && a.env.now().Before(end); {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(upPollInterval):
		}
		if err := u.printOtherFolders(ctx, a, svc); err != nil {
			return nil // the daemon is stopping and reports its own error
		}
		st, err := api.OpStatus.Call(ctx, svc, api.StatusRequest{})
		if err == nil && summary.ReceivingLog(st.Cluster) != nil {
			end = a.env.now().Add(folderDiscoveryTimeout)
		}
	}
	return nil
}

// waitForSync waits for the folder's initial sync and prints the outcome. It returns nil if ctx is
// canceled.
func (u *upReport) waitForSync(ctx context.Context, svc api.Service) error {
	for {
		st, err := api.OpStatus.Call(ctx, svc, api.StatusRequest{})
		if err != nil {
			return nil // the daemon is stopping and reports its own error
		}
		for _, f := range st.Folders {
			title := cmp.Or(f.Title, f.Name)
			switch verdict := summary.Folder(f, st.Cluster, time.Time{})[0]; {
			case f.Name != u.Name:
			case f.State == api.StateHalted:
				return u.printLine("%s is halted: %s", title, output.OneLine(withCommands(f.Error, f.Cause.InFolder(f.Name))))
			case st.Cluster.Superseded != "", verdict.Is(reason.FolderSplit):
				return u.printLine("%s: %s", title, output.Printable(withCommands(st.Cluster.Notice, st.Cluster.Reasons...)))
			case f.State == api.StateIdle && f.AppliedRevision == f.HeadRevision && len(f.Blocked) > 0:
				return u.printLine("%s: %s cannot be synced here: see `lockstep status`", title, output.Plural(uint64(len(f.Blocked)), "path", "paths"))
			case verdict.Is(reason.OutOfSync), verdict.Is(reason.AllCommitted), verdict.Is(reason.UpgradeThisNode), verdict.Is(reason.UpgradeOtherNodes):
				return u.printLine("%s: %s", title, output.Printable(withCommands(f.Summary, f.Reasons...)))
			case f.State == api.StatePaused, verdict.Is(reason.NewestLost):
				return u.printLine("%s: %s", title, output.Printable(withCommands(f.Summary, f.Reasons...)))
			case !summary.IsInSync(verdict):
			case f.HeadRevision == 0:
				return u.printLine("%s is empty; files that you add to %s will be synced", title, output.Printable(f.Path))
			default:
				return u.printLine("%s: in sync at revision %s: %s, %s", title, output.Count(f.HeadRevision), output.Plural(f.Files, "file", "files"), output.Size(int64(f.Bytes)))
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(upPollInterval):
		}
	}
}

// warnAddress prints a warning if the node's address is a loopback address.
func warnAddress(w io.Writer, n api.NodeStatus) {
	host, _, err := net.SplitHostPort(n.Address)
	if err != nil || !loopback(host) {
		return
	}
	cause := fmt.Sprintf("this machine advertises a loopback address (%s)", n.Address)
	set := "lockstep config set advertise HOST:PORT"
	if listen, _, err := net.SplitHostPort(n.Listen); err == nil && loopback(listen) {
		cause = fmt.Sprintf("this machine listens on loopback only (%s)", n.Listen)
		set = "lockstep config set listen 0.0.0.0:7417"
	}
	var sb strings.Builder
	output.Wrap(&sb, "", 0, fmt.Sprintf("warning: %s. Other machines cannot connect to it. If they need to, run:", cause))
	fmt.Fprintf(w, "%s  %s\n  lockstep restart\n", sb.String(), set)
}

func loopback(host string) bool {
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
