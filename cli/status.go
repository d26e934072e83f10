package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/internal/shell"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// minPollInterval is the minimum time between successive status requests.
const minPollInterval = 250 * time.Millisecond

// staleAfter is how long the leader may be silent before output carries a warning.
const staleAfter = 5 * time.Second

type statusOptions struct {
	watch, check, linearizable bool
	ignored, space, short      bool
	folder                     string // empty for all folders
}

func newStatusCommand(a *app) *cobra.Command {
	var o statusOptions
	cmd := &cobra.Command{
		Use:   "status [FOLDER]",
		Short: "Show whether your folders and machines are in sync",
		Long: `Show the sync state of FOLDER or of all folders, and then that of your machines.
Problems come last, the most serious first, each with what you can do about it.

Use --short for a shell prompt. It prints one of: in sync, syncing, waiting,
paused, needs attention, no folders, stopped, not set up, not responding.

Use --check for monitoring. It fails if too few machines are online, a folder is
halted or paused, changes are blocked or need your decision, a conflict is open,
data is corrupt or lost, a full disk leaves history with too few copies, or an
online machine has been behind for an hour without progress. So does a backup
that fails, or has lacked a change for a week (30 days for a disk that may be
unplugged). Halted folders and blocked changes on other online machines fail the
check too. Work in progress does not.
If another machine erases history, the check fails until you dismiss the alert.
It also fails while a mount has left files unsaved.`,
		Example: `  lockstep status
  lockstep status docs --watch
  lockstep status --short
  lockstep status --check --json`,
		Args: cobra.MaximumNArgs(1),
		// This replaces the root's function. --short resolves FOLDER itself, because it has its own answers for a
		// daemon that is stopped or hangs.
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			a.start()
			if o.short {
				return nil
			}
			return resolveFolders(a.env, cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.short {
				return runShortStatus(cmd, a, o, args)
			}
			if len(args) == 1 {
				o.folder = args[0]
			}
			if o.space {
				return runSpace(cmd.Context(), a, o)
			}
			if o.ignored {
				return runIgnored(cmd.Context(), a, o)
			}
			return runStatus(cmd.Context(), a, o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.watch, "watch", false, "keep showing changes until interrupted")
	f.BoolVar(&o.check, "check", false, "exit with code 5 if anything needs attention")
	f.BoolVar(&o.short, "short", false, "print the state in a word or two, for a shell prompt")
	f.BoolVar(&o.ignored, "ignored", false, "list ignored paths and the rules that match them")
	f.BoolVar(&o.space, "space", false, "show the disk usage of folders and their history")
	f.BoolVar(&o.linearizable, "linearizable", false, "catch up with the cluster first, so that the result is current")
	return cmd
}

func runStatus(ctx context.Context, a *app, o statusOptions) error {
	if o.watch && o.check {
		return badUsage("status: --watch and --check cannot be used together")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	show := func(st api.Status) error {
		warnOfOtherVersion(a, st.Node.Version)
		return showStatus(a.out, st)
	}
	if o.watch {
		show = statusWatcher(a)
	}
	for r := (api.StatusRequest{Linearizable: o.linearizable}); ; {
		st, err := api.OpStatus.Call(ctx, svc, r)
		if o.watch && ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		if st, err = o.filter(st, a.env.now()); err != nil {
			return err
		}
		if err := show(st); err != nil {
			return err
		}
		if o.check {
			return checkStatus(st)
		}
		if !o.watch {
			return nil
		}
		r.After = st.Change
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(minPollInterval):
		}
	}
}

// warnOfOtherVersion tells someone who has replaced the program that the previous one is still running.
func warnOfOtherVersion(a *app, running string) {
	if a.out.JSON || running == a.node.Version {
		return
	}
	fmt.Fprintf(a.out.Stderr, "warning: this is version %s, but the daemon runs %s\n", a.node.Version, output.Printable(running))
	fmt.Fprintln(a.out.Stderr, "if you have upgraded Lockstep, restart the daemon with `lockstep restart`")
}

// filter restricts st and its problems to the folder named on the command line, if any.
func (o statusOptions) filter(st api.Status, now time.Time) (api.Status, error) {
	problems := summary.ProblemsOf(st, now)
	if o.folder == "" {
		st.SetProblems(problems)
		return st, nil
	}
	st.Folders = slices.DeleteFunc(st.Folders, func(f api.FolderStatus) bool { return f.Name != o.folder })
	st.Mounts = slices.DeleteFunc(st.Mounts, func(m api.Mount) bool { return m.Folder != o.folder })
	st.PrivateFolders = slices.DeleteFunc(st.PrivateFolders, func(f api.PrivateFolder) bool { return f.Name != o.folder })
	if len(st.Folders)+len(st.Mounts)+len(st.PrivateFolders) == 0 {
		return st, api.Errorf(api.CodeFailed, "status: %s is not the name or top directory of a folder on this machine", render.Quoted(o.folder)).WithHint("list folders with `lockstep folder ls`, or check a path with `lockstep why PATH`")
	}
	st.Unsubscribed = nil
	st.Alerts = slices.DeleteFunc(st.Alerts, func(a api.Alert) bool { return a.Cause.Folder != "" && a.Cause.Folder != o.folder })
	problems = problems.About(o.folder)
	isShare := slices.ContainsFunc(st.Folders, func(f api.FolderStatus) bool { return f.Share != nil })
	if isShare { // It does not depend on this machine's cluster, but pauses with the machine.
		problems = problems.Where(func(p api.Problem) bool { return p.Subject.Folder != "" || p.Severity == reason.SeverityPaused })
	}
	st.SetProblems(problems)
	return st, nil
}

// statusWatcher returns a function that displays successive states. On a terminal it redraws
// the screen. Otherwise it prints a line for each change.
func statusWatcher(a *app) func(api.Status) error {
	if a.out.JSON {
		return func(st api.Status) error { return showStatus(a.out, st) }
	}
	if a.out.UsesColour(a.out.Stdout) {
		return func(st api.Status) error {
			var sb strings.Builder
			sb.WriteString("\x1b[H\x1b[2J") // move the cursor home and clear the screen
			if err := writeStatus(&sb, st, true); err != nil {
				return err
			}
			_, err := io.WriteString(a.out.Stdout, sb.String())
			return err
		}
	}
	last := make(map[string]string)
	var lastAlert uint64
	return func(st api.Status) error {
		next := make(map[string]string)
		printChange := func(name, key, line string) error {
			next[name] = key
			if last[name] == key {
				return nil
			}
			_, err := fmt.Fprintf(a.out.Stdout, "%s  %s  %s\n", output.Time(a.env.now()), name, line)
			return err
		}
		tolerance := render.Message(summary.Tolerance(st.Cluster))
		if err := printChange("cluster", tolerance, tolerance); err != nil {
			return err
		}
		for _, f := range st.Folders {
			if err := printChange(f.Name+":", render.Text(summary.Stable(f, st.Cluster)...), output.Printable(f.Summary)); err != nil {
				return err
			}
		}
		if line := mountsLine(st.Mounts); line != "" {
			if err := printChange("mounts", line, line); err != nil {
				return err
			}
		}
		for _, p := range alertsOf(st.AllProblems) {
			if p.AlertID > lastAlert {
				text := render.WithCommands(strings.TrimSuffix(p.Message+"; "+p.Hint, "; "), p.Actions)
				fmt.Fprintf(a.out.Stdout, "%s  alert  %s\n", output.Time(a.env.now()), output.OneLine(text))
				lastAlert = p.AlertID
			}
		}
		for name := range last {
			if _, ok := next[name]; !ok {
				fmt.Fprintf(a.out.Stdout, "%s  %s  removed from this machine\n", output.Time(a.env.now()), name)
			}
		}
		last = next
		return nil
	}
}

func showStatus(out *output.Printer, st api.Status) error {
	if out.JSON {
		return output.PrintJSON(out.Stdout, st)
	}
	var sb strings.Builder
	if err := writeStatus(&sb, st, out.UsesColour(out.Stdout)); err != nil {
		return err
	}
	_, err := io.WriteString(out.Stdout, sb.String())
	return err
}

// writeMachines describes this machine, the cluster, its members and its backups.
func writeMachines(w *strings.Builder, st api.Status, colour bool) error {
	titles := api.MachineTitles(st.Cluster.Nodes)
	fmt.Fprintf(w, "machine  %s  %s  %s  up %s  version %s\n", titles.Of(st.Node.Name), short(st.Node.ID), st.Node.Address,
		output.Seconds(st.Node.UptimeS), st.Node.Version)
	if relay := st.Node.Relay; relay != nil && relay.Problem() == nil {
		output.Wrap(w, "         ", 9, output.OneLine(render.ForTerminal(relay.Cause)))
	}
	if mapping := st.Node.PortMapping; mapping != nil {
		output.Wrap(w, "         ", 9, output.OneLine(render.WithCommands(mapping.Message, render.Actions(mapping.Cause))))
	}
	if site := st.Node.Public; site != nil && site.Problem == nil {
		output.Wrap(w, "         ", 9, output.OneLine(render.WithCommands(site.Message, site.Actions)))
	}
	if awaitsMachines(st) { // One problem says which machines are out of reach, so nothing here repeats it.
		writeScrub(w, st.Scrub)
	} else if err := writeCluster(w, st, colour); err != nil {
		return err
	}
	if len(st.Backups) > 0 {
		fmt.Fprintln(w)
		if err := writeBackups(w, st.Backups, titles); err != nil {
			return err
		}
	}
	return nil
}

func writeCluster(w *strings.Builder, st api.Status, colour bool) error {
	fmt.Fprintf(w, "cluster  %s  %s\n", short(st.Cluster.ID), render.Message(summary.Tolerance(st.Cluster)))
	writeScrub(w, st.Scrub)
	writeFreshness(w, "         ", st.Freshness)
	fmt.Fprintln(w)
	return writeNodes(w, st.Cluster.Nodes, tableStyle{colour: colour})
}

// writeFolders describes each folder, after an empty line.
func writeFolders(w *strings.Builder, st api.Status, colour bool) {
	for _, f := range st.Folders {
		title := cmp.Or(f.Title, f.Name)
		indent := strings.Repeat(" ", output.DisplayWidth(title)+2)
		problems := st.AllProblems.About(f.Name)
		var phrase strings.Builder
		output.Wrap(&phrase, "", len(indent), output.Printable(folderState(st, f)))
		text := strings.TrimSuffix(phrase.String(), "\n")
		if colour {
			text = paintSummary(f, problems, text)
		}
		fmt.Fprintf(w, "\n%s  %s\n", title, text)
		isStoppedShare := f.Share != nil && f.State == api.StateHalted
		nodeStopped := st.Cluster.Halted || isStoppedShare
		if nodeStopped && f.Files == 0 { // A stopped node has not counted its files.
			fmt.Fprintf(w, "%sat %s\n", indent, output.Printable(f.Path))
		} else if f.Only != "" {
			fmt.Fprintf(w, "%s%s in the whole folder; this machine's part is at %s\n", indent, folderTotals(f), output.Printable(f.Path))
		} else {
			fmt.Fprintf(w, "%s%s at %s\n", indent, folderTotals(f), output.Printable(f.Path))
		}
		if f.Only != "" {
			writeLeftOut(w, indent, f)
		}
		writeSharing(w, indent, f)
		if r := f.Replication; r != nil && !copiesAwaitMachines(st, r) {
			output.Wrap(w, indent, len(indent), describeState(problems, summary.Copies(r)...))
		}
		writeFolderDetails(w, f)
	}
}

// writeStatus describes the folders, and then the machines. Problems come last, where they cannot scroll out of sight.
func writeStatus(w *strings.Builder, st api.Status, colour bool) error {
	var folders strings.Builder
	writeFolders(&folders, st, colour)
	hasPending := slices.ContainsFunc(st.AllProblems.Failing(), func(p api.Problem) bool { return p.Subject.Folder != "" })
	if len(st.Folders)+len(st.Unsubscribed)+len(st.PrivateFolders)+len(st.Mounts) == 0 && !hasPending {
		fmt.Fprintln(&folders, "\nno folders: add one with `lockstep folder add PATH`")
	}
	writePrivateFolders(&folders, st.PrivateFolders, api.MachineTitles(st.Cluster.Nodes))
	writeUnsubscribed(&folders, st)
	writeMounts(&folders, st.Mounts, st.AllProblems)
	if folders.Len() > 0 {
		fmt.Fprintln(w, strings.TrimPrefix(folders.String(), "\n"))
	}
	if err := writeMachines(w, st, colour); err != nil {
		return err
	}
	if len(st.AllProblems) > 0 {
		fmt.Fprintln(w)
	}
	shown := st.AllProblems.Where(func(p api.Problem) bool { return !isAlert(p) || p.Severity != reason.SeverityInfo })
	writeProblems(w, shown)
	if rest := len(st.AllProblems) - len(shown); rest > 0 {
		fmt.Fprintf(w, "alerts that need no decision: %d (see `lockstep alerts`)\n", rest)
	}
	return nil
}

// writePrivateFolders says how large each private folder is, and where it is stored.
func writePrivateFolders(w *strings.Builder, folders []api.PrivateFolder, machines spelling.Titles) {
	if len(folders) > 0 {
		fmt.Fprintln(w)
	}
	for _, f := range folders {
		fmt.Fprintf(w, "%s  private; %s, %s", cmp.Or(f.Title, f.Name), output.Plural(f.Files, "file", "files"),
			output.Size(int64(f.Bytes)))
		if len(f.StoredOn) > 0 {
			fmt.Fprintf(w, "; stored on %s", strings.Join(machines.OfAll(f.StoredOn), ", "))
		}
		if f.SoleBackup != "" {
			fmt.Fprintf(w, "; left to the backup %s", f.SoleBackup)
		}
		further := slices.DeleteFunc(slices.Clone(f.Backups), func(name string) bool { return name == f.SoleBackup })
		if len(further) > 0 {
			fmt.Fprintf(w, "; backed up to %s", strings.Join(further, ", "))
		}
		fmt.Fprintln(w)
	}
}

// writeUnsubscribed lists the folders that this machine does not sync.
func writeUnsubscribed(w *strings.Builder, st api.Status) {
	if len(st.Unsubscribed) == 0 {
		return
	}
	var titles []string
	for _, name := range st.Unsubscribed {
		titles = append(titles, cmp.Or(st.UnsubscribedTitles[name], name))
	}
	which := "one"
	if !spelling.Same(titles[0], st.Unsubscribed[0]) { // The name alone would not tell which folder is meant.
		which = titles[0]
	}
	fmt.Fprintf(w, "\nfolders not on this machine: %s; add %s with: %s\n",
		strings.Join(titles, ", "), which, shell.Commandf("lockstep up --name %s PATH", st.Unsubscribed[0]))
}

// writeFolderDetails lists the changes that a folder leaves out for now, although that is no problem.
func writeFolderDetails(w *strings.Builder, f api.FolderStatus) {
	title := cmp.Or(f.Title, f.Name)
	if t := f.Tentative; t != nil && len(t.Waiting) > 0 {
		fmt.Fprintf(w, "\nwaiting in %s:\n", title)
		printPaths(w, t.Waiting)
		if more := t.WaitingPaths() - len(t.Waiting); more > 0 {
			fmt.Fprintf(w, "  and %s more\n", output.Count(uint64(more)))
		}
	}
	if f.Withheld > 0 {
		fmt.Fprintf(w, "\nnot installed in %s, because they could do harm on this machine:\n", title)
		for _, p := range f.WithheldPaths {
			fmt.Fprintf(w, "  %q\n", p)
		}
		if more := f.Withheld - len(f.WithheldPaths); more > 0 {
			fmt.Fprintf(w, "  and %s more\n", output.Count(uint64(more)))
		}
		if f.Share != nil {
			fmt.Fprintln(w, "  to get them, ask the owner to rename them, or for a new invitation that you accept with --trust")
		} else {
			fmt.Fprintln(w, "  a person has stored them; they are in history, and in that person's apps and browser")
		}
	}
	if f.Skipped > 0 {
		writeSkipped(w, f)
	}
	if f.UnprotectedBytes > 0 {
		output.Wrap(w, "\n", 2, fmt.Sprintf("%s: %s of committed content exists only in this machine's files and has not been copied into history or to another machine yet", title, output.Size(f.UnprotectedBytes)))
	}
}

func writeFreshness(w io.Writer, indent string, f api.Freshness) {
	source := "the cluster"
	if f.Shared {
		source = "the folder's owner"
	}
	switch {
	case f.Linearizable:
	case f.LeaderContactS < 0:
		fmt.Fprintf(w, "%sthis may be out of date: no contact with %s since startup\n", indent, source)
	case f.LeaderContactS > staleAfter.Seconds():
		fmt.Fprintf(w, "%sthis may be out of date: last contact with %s was %s ago\n", indent, source, output.Seconds(f.LeaderContactS))
	}
}

// tableStyle selects how the table of members looks.
type tableStyle struct {
	colour bool
	roles  bool // say which members vote
}

// writeNodes writes the table of members, followed by the last error of each unreachable one.
func writeNodes(w *strings.Builder, nodes []api.ClusterMember, style tableStyle) error {
	if err := nodeTable(nodes, style).Print(w); err != nil {
		return err
	}
	separator := "\n"
	for _, n := range nodes {
		if n.Connection == nil || n.Connection.Route != api.RouteUnreachable {
			continue
		}
		title := cmp.Or(n.Title, n.Name)
		text := fmt.Sprintf("%q is unreachable: %s", title, n.Connection.Error)
		if n.LastSeen != nil {
			text = fmt.Sprintf("%q is unreachable (last seen %s ago): %s", title, render.Duration(time.Since(*n.LastSeen)), n.Connection.Error)
		}
		output.Wrap(w, separator, 2, output.Printable(text))
		separator = ""
	}
	return nil
}

// connectionLabel describes a connection in a table cell. c is nil for this node.
func connectionLabel(c *api.Connection) string {
	if c == nil {
		return "-"
	}
	label := string(c.Route)
	if c.Route == api.RouteRelayed {
		label = "relayed via " + c.Via
	}
	if c.RTTS > 0 {
		label += ", " + render.RoundTrip(c.RTTS)
	}
	return label
}

// versionsDiffer reports whether the machines are known to run more than one version.
func versionsDiffer(nodes []api.ClusterMember) bool {
	versions := make(map[string]bool)
	for _, n := range nodes {
		if n.Version != "" {
			versions[n.Version] = true
		}
	}
	return len(versions) > 1
}

func nodeTable(nodes []api.ClusterMember, style tableStyle) *output.Table {
	columns := []string{"MACHINE", "ONLINE", "ADDRESS", "ID", "CONNECTION"}
	if style.roles {
		columns = slices.Insert(columns, 1, "ROLE")
	}
	onlineColumn := slices.Index(columns, "ONLINE")
	showVersions := style.roles || versionsDiffer(nodes) // Otherwise the line about this machine says it all.
	if showVersions {
		columns = append(columns, "VERSION")
	}
	if slices.ContainsFunc(nodes, func(n api.ClusterMember) bool { return n.InvitedBy != "" }) {
		columns = append(columns, "INVITED BY")
	}
	t := output.NewTable(columns...)
	if style.colour {
		t.Paint = func(col int, s string) string {
			switch {
			case col == onlineColumn && s == "yes":
				return output.Green + s + output.ResetColour
			case col == onlineColumn && s != "ONLINE":
				return output.Red + s + output.ResetColour
			}
			return s
		}
	}
	titles := api.MachineTitles(nodes)
	for _, n := range nodes {
		online := "yes"
		if !n.Online {
			online = "no"
		}
		row := []string{titles.Of(n.Name), online, n.Address, short(n.ID), connectionLabel(n.Connection)}
		if showVersions {
			row = append(row, cmp.Or(n.Version, "-"))
		}
		row = append(row, cmp.Or(titles.Of(n.InvitedBy), "-"))
		if style.roles {
			row = slices.Insert(row, 1, roleLabel(n))
			if !spelling.Resembles(row[0], n.Name) { // Conflict copies and suggested commands have the name.
				row[0] += " (" + n.Name + ")"
			}
		} else if n.Server {
			row[0] += " (server)"
		}
		t.Add(row[:len(columns)]...)
	}
	return t
}

// paintSummary colors a folder's summary by severity.
func paintSummary(f api.FolderStatus, problems api.Problems, phrase string) string {
	own := problems.Where(func(p api.Problem) bool { return p.Subject.Folder == f.Name })
	switch {
	case f.State == api.StateHalted, len(own.AtLeast(reason.SeverityError)) > 0:
		return output.Red + phrase + output.ResetColour
	case !f.InSync, len(own.Failing()) > 0:
		return output.Yellow + phrase + output.ResetColour
	}
	return output.Green + phrase + output.ResetColour
}

// short returns the first eight digits of an ID.
func short(id string) string { return id[:min(8, len(id))] }

// checkStatus returns a CodeProblems error if anything in st needs attention.
func checkStatus(st api.Status) error {
	if len(st.Problems) == 0 {
		return nil
	}
	var messages []string
	for _, p := range st.AllProblems.Failing() {
		messages = append(messages, p.Headline())
	}
	title := api.MachineTitles(st.Cluster.Nodes).Of(st.Node.Name)
	return api.Errorf(api.CodeProblems, "machine %q needs attention: %s", title, strings.Join(messages, "; ")).
		WithHint("see `lockstep status`")
}
