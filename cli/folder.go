package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/user"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/shell"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

func newFolderCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "folder",
		Short: "Add, configure and remove synced folders",
		Long: `A folder is a named directory tree that the cluster keeps in sync. Each machine
chooses which folders to sync and where to put them.`,
	}
	cmd.AddCommand(newFolderAddCommand(a), newFolderLsCommand(a), newFolderRmCommand(a), newFolderRestoreCommand(a), newFolderDestroyCommand(a),
		newFolderSetCommand(a), newFolderPauseCommand(a), newFolderResumeCommand(a), newFolderMoveCommand(a),
		newFolderAllowCommand(a), newFolderRevertCommand(a), newFolderForgetCommand(a), newFolderUnignoredCommand(a),
		newFolderFreeCommand(a), newFolderKeepCommand(a), newFolderRetentionCommand(a))
	return requireSubcommand(cmd)
}

func addRequest(env *environment, path, name, prefer string) (api.FolderAddRequest, error) {
	if path == "" {
		return api.FolderAddRequest{}, badUsage("add folder: the path is empty")
	}
	if err := checkPrefer(prefer); err != nil {
		return api.FolderAddRequest{}, err
	}
	if spelling.IsDirectory(name) {
		name = spelling.FolderName(name)
	}
	if name != "" && !isName(name) {
		return api.FolderAddRequest{}, badUsage("invalid folder name %q: use up to 63 characters from a-z, 0-9, '.', '_' and '-', starting with a letter or digit", name)
	}
	abs, err := env.absolute(path)
	return api.FolderAddRequest{Path: api.RawPath(abs), Name: name, Prefer: prefer}, err
}

func checkPrefer(s string) error {
	switch s {
	case "", "cluster", "mine", "both":
		return nil
	}
	return badUsage("invalid --prefer %q: use cluster, mine or both", s)
}

func newFolderLsCommand(a *app) *cobra.Command {
	var removed bool
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List the cluster's folders and their paths on this machine",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return runFolderLs(cmd.Context(), a, removed) },
	}
	cmd.Flags().BoolVar(&removed, "removed", false, "list the removed folders that can be restored")
	return cmd
}

func runFolderLs(ctx context.Context, a *app, removed bool) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	if removed {
		return runFolderLsRemoved(ctx, a, svc)
	}
	list, err := api.OpFolders.Call(ctx, svc, api.FoldersRequest{Pending: true})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSONArray(a.out.Stdout, list)
	}
	t := output.NewTable("FOLDER", "STATE", "REVISION", "FILES", "SIZE", "PATH")
	t.Right = map[int]bool{2: true, 3: true, 4: true}
	for _, f := range list {
		state, path := string(f.State), output.Printable(f.Path)
		if f.State == api.StatePending {
			path += "  (" + output.OneLine(f.Notice) + ")"
		} else if isPrivate(f) {
			state, path = "-", "(private to "+cmp.Or(f.PersonTitle, f.PrivateTo)+")"
		} else if !f.Subscribed {
			state, path = "-", "(not on this machine)"
		}
		if m := f.Settings[api.SettingMode]; m != "" && m != "both" {
			state += " (" + m + " only)"
		}
		if f.Share != nil {
			path += fmt.Sprintf("  (shared by %q, %s)", f.Share.Owner, accessLabel(f.Share.Write))
		}
		if only := f.Settings[api.SettingOnly]; only != "" && only != "*" {
			path += "  only=" + output.Printable(only)
		}
		t.Add(cmp.Or(f.Title, f.Name), state, output.Count(f.HeadRevision), output.Count(f.Files), output.Size(int64(f.Bytes)), path)
	}
	return t.Print(a.out.Stdout)
}

func newFolderRmCommand(a *app) *cobra.Command {
	var everywhere, force, dryRun bool
	cmd := &cobra.Command{
		Use:   "rm NAME",
		Short: "Stop syncing a folder without deleting its files",
		Long: `Stop syncing a folder on this machine. Your files are never deleted. File
contents that history still needs are first copied to Lockstep's home directory;
if there is not enough space, nothing is changed.

With --everywhere, the folder is removed from all machines. You can undo that
for 30 days with "lockstep folder restore". After that its history is erased. To
erase it sooner, run "lockstep folder destroy". Its guests, links and devices
lose it for good. On a terminal, you are asked first if it has any.

A person's own folder is normally in no directory, so its files are erased with
its history. You are asked first. Without a terminal, that needs --yes.

To get back a folder that someone else shares, you need a new invitation. It is
not removed while changes are waiting to be sent, unless you use --force. Changes
that a read-only or revoked share cannot send do not count. They stay in your files.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runFolderRm(cmd.Context(), a, api.FolderRemoveRequest{Name: args[0], Everywhere: everywhere, Force: force, DryRun: dryRun})
		},
	}
	cmd.Flags().BoolVar(&everywhere, "everywhere", false, "stop syncing the folder on all machines")
	cmd.Flags().BoolVar(&force, "force", false, "give up a shared folder even if it has unsent changes")
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would happen without changing anything")
	return cmd
}

// confirmFolderRm asks before r revokes shares, because restoring the folder does not bring them back. It also asks
// before r removes a private folder, which leaves no files behind.
func confirmFolderRm(ctx context.Context, a *app, svc api.Service, r api.FolderRemoveRequest, titles folderTitles) error {
	if !r.Everywhere || r.DryRun || a.prompt.Yes {
		return nil
	}
	r.DryRun = true
	preview, err := api.OpFolderRemove.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	var losses []string
	if preview.PrivateTo != "" {
		losses = append(losses, explainErasure(preview, titles))
		if !a.prompt.ShouldAsk() {
			return badUsage("remove folder: %s; use --yes to proceed", losses[0])
		}
	}
	if len(preview.Guests) > 0 {
		guests := listNames(spelling.Titles(titles).OfAll(preview.Guests))
		losses = append(losses, fmt.Sprintf("%s would lose access to %s, even if you restored it", guests, titles.of(preview.Name)))
	}
	if len(losses) == 0 || !a.prompt.ShouldAsk() {
		return nil
	}
	fmt.Fprintln(a.out.Stderr, strings.Join(losses, "\n"))
	return a.prompt.Confirm(ctx, "Remove it from all machines?", errors.New("the folder was not removed"))
}

// explainErasure says what the removal of a private folder from all machines does to its files.
func explainErasure(res api.FolderRemoveResult, titles folderTitles) string {
	will := "will"
	if res.DryRun {
		will = "would"
	}
	return fmt.Sprintf("%s is %s's own folder, so its files %s be erased after 30 days, unless another machine syncs it",
		titles.of(res.Name), cmp.Or(res.PersonTitle, res.PrivateTo), will)
}

func runFolderRm(ctx context.Context, a *app, r api.FolderRemoveRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	titles := titlesOf(ctx, svc) // Afterwards, the folder may be gone.
	titles.addPeople(ctx, svc)
	if err := confirmFolderRm(ctx, a, svc, r, titles); err != nil {
		return err
	}
	res, err := api.OpFolderRemove.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	format := "stopped syncing %s on this machine; no files were deleted\n"
	switch {
	case res.DryRun && res.PrivateTo != "":
		format = "would remove %s from all machines\n"
	case res.PrivateTo != "":
		format = "removed %s from all machines\n"
	case res.DryRun && res.Everywhere:
		format = "would stop syncing %s on all machines; no files would be deleted\n"
	case res.DryRun:
		format = "would stop syncing %s on this machine; no files would be deleted\n"
	case res.Everywhere:
		format = "stopped syncing %s on all machines; no files were deleted\n"
	}
	_, err = fmt.Fprintf(a.out.Stdout, format, titles.of(res.Name))
	if res.PrivateTo != "" {
		fmt.Fprintln(a.out.Stdout, explainErasure(res, titles))
	}
	if res.Everywhere && !res.DryRun {
		fmt.Fprintf(a.out.Stdout, "to get the folder back within 30 days, run `%s`\n", shell.Commandf("lockstep folder restore %s", res.Name))
	}
	res.Guests = spelling.Titles(titles).OfAll(res.Guests)
	printGuestsOfRemoved(a.out.Stdout, res)
	fmt.Fprint(a.out.Stderr, explainWarnings(res.Warnings))
	if res.Unsent > 0 {
		fmt.Fprintf(a.out.Stdout, "the owner does not have %s that you made in %s\n", output.Plural(uint64(res.Unsent), "change", "changes"), output.Printable(res.Path))
	}
	if res.Archive != "" {
		fmt.Fprintf(a.out.Stdout, "this machine's history of it is kept in %s, which you can delete\n", output.Printable(res.Archive))
	}
	if res.HistoryDir != "" {
		fmt.Fprintf(a.out.Stderr, "warning: part of this machine's history could not be moved and remains in %s\n"+
			"hint: keep that directory if you may need the history\n", output.Printable(res.HistoryDir))
	}
	if n := res.NotPacked; n > 0 {
		fmt.Fprintf(a.out.Stderr, "warning: could not read %s in %s, so this machine's history is incomplete\n"+
			"hint: unless another machine has the data, put %s back as it was and run `lockstep folder add` again\n",
			output.Plural(uint64(n), "file", "files"), output.Printable(res.Path), output.Printable(res.Path))
	}
	return err
}

func newFolderMoveCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "move NAME NEWPATH",
		Short: "Update a folder's path after moving its directory",
		Long: `Record that a folder's directory is now at NEWPATH. Move the directory yourself
first, including its .lockstep subdirectory. Files missing from NEWPATH are
restored from history; nothing is deleted anywhere.`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runFolderMove(cmd.Context(), a, args[0], args[1])
		},
	}
}

func runFolderMove(ctx context.Context, a *app, name, path string) error {
	if path == "" {
		return badUsage("folder move: the path is empty")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	abs, err := a.env.absolute(path)
	if err != nil {
		return err
	}
	res, err := api.OpFolderMove.Call(ctx, svc, api.FolderMoveRequest{Name: name, Path: api.RawPath(abs)})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	fmt.Fprintf(a.out.Stdout, "%s is now at %s\n", titlesOf(ctx, svc).of(res.Name), output.Printable(res.Path))
	if res.PreviousExists {
		fmt.Fprintf(a.out.Stdout, "%s still exists but is no longer synced\n", output.Printable(res.Previous))
	}
	return nil
}

func newFolderAllowCommand(a *app) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "allow NAME",
		Short: "Approve changes that are held for confirmation",
		Long: `Approve a folder's held changes and sync them to all machines.

If more than half of a folder's files, and at least 50, disappear at once,
Lockstep holds the deletions in case they were an accident. It also holds files
that a power loss may have damaged. Other changes keep syncing. To undo the held
changes instead, use "lockstep folder revert".

Deleted files remain in history. A file that another machine has edited in the
meantime is restored rather than deleted.

If the folder was restored from a backup, this sends its old state to all
machines, which undoes the changes since the backup. They remain in history.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runFolderAllow(cmd.Context(), a, api.FolderAllowRequest{Name: args[0], User: userName(), DryRun: dryRun})
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would happen without changing anything")
	return cmd
}

// userName returns the current user's name for a commit message, or "" if it is unknown.
func userName() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return ""
}

func runFolderAllow(ctx context.Context, a *app, r api.FolderAllowRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	res, err := api.OpFolderAllow.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	title := titlesOf(ctx, svc).of(res.Name)
	sent := "%s: sent %s held after a power loss\n"
	deleted := "%s: deleted %s on all machines (still available in history)\n"
	if res.DryRun {
		sent = "%s: would send %s held after a power loss\n"
		deleted = "%s: would delete %s on all machines (still available in history)\n"
	}
	if res.FromBackup {
		format := "%s: sent %s from the backup to all machines\n"
		if res.DryRun {
			format = "%s: would send %s from the backup to all machines\n"
		}
		fmt.Fprintf(a.out.Stdout, format, title, output.Plural(uint64(res.Outdated), "outdated file", "outdated files"))
	}
	if res.SuspectFiles > 0 {
		fmt.Fprintf(a.out.Stdout, sent, title, output.Plural(uint64(res.SuspectFiles), "file", "files"))
		if res.Deletes+res.Restored == 0 {
			return nil
		}
	}
	_, err = fmt.Fprintf(a.out.Stdout, deleted, title, output.Plural(uint64(res.Deletes), "file", "files"))
	if res.DryRun {
		for _, p := range res.Missing.Sample {
			fmt.Fprintf(a.out.Stdout, "  %q\n", p.Path)
		}
		if more := res.Missing.Count - len(res.Missing.Sample); more > 0 {
			fmt.Fprintf(a.out.Stdout, "  and %d more\n", more)
		}
	}
	if err == nil && res.Restored > 0 {
		_, err = fmt.Fprintf(a.out.Stdout, "%s: keeping %s that another machine has since changed\n", title, output.Plural(uint64(res.Restored), "file", "files"))
	}
	return err
}

func newFolderRevertCommand(a *app) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "revert NAME",
		Short: "Undo held or local-only changes",
		Long: `Restore the committed versions of files whose deletion is held, files that a
power loss may have damaged, and files changed on a receive-only machine.
The deletions that got through before the rest was held are undone too.

Local files that are replaced are moved to .lockstep/reverted in the folder, and
stay there until you delete them. History keeps them as set aside, so your other
machines can read them. On a terminal, you are asked first.

If the folder was restored from a backup, this lets it catch up with the other
machines. Files that you have edited or created since are kept and synced.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runFolderRevert(cmd.Context(), a, api.FolderRevertRequest{Name: args[0], DryRun: dryRun})
		},
	}
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask before setting local files aside")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would happen without changing anything")
	return cmd
}

const setAsideNote = "in a folder of your own, history keeps such files too, where your other machines can read them"

// confirmFolderRevert asks before r sets files aside, because they may never have been meant to leave this machine.
func confirmFolderRevert(ctx context.Context, a *app, svc api.Service, r api.FolderRevertRequest) error {
	if r.DryRun || !a.prompt.ShouldAsk() {
		return nil
	}
	r.DryRun = true
	preview, err := api.OpFolderRevert.Call(ctx, svc, r)
	if err != nil || preview.Displaced == 0 {
		return err
	}
	fmt.Fprintln(a.out.Stderr, explainSettingAside(titlesOf(ctx, svc).of(preview.Name), preview))
	fmt.Fprintln(a.out.Stderr, setAsideNote)
	return a.prompt.Confirm(ctx, "Revert?", errors.New("revert: nothing was changed"))
}

// explainSettingAside says what a revert would move out of the folder.
func explainSettingAside(title string, preview api.FolderRevertResult) string {
	moved := output.Plural(uint64(preview.Displaced), "path", "paths") + " with local changes"
	if preview.FromBackup {
		moved = output.Plural(uint64(preview.Displaced), "outdated file", "outdated files")
	}
	return fmt.Sprintf("%s: would move %s to .lockstep/reverted", title, moved)
}

func runFolderRevert(ctx context.Context, a *app, r api.FolderRevertRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	if err := confirmFolderRevert(ctx, a, svc, r); err != nil {
		return err
	}
	res, err := api.OpFolderRevert.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	title := titlesOf(ctx, svc).of(res.Name)
	if res.FromBackup {
		printCatchUp(a, title, res)
		return nil
	}
	printRestored(a, title, res)
	switch {
	case res.Displaced > 0 && res.DryRun:
		fmt.Fprintln(a.out.Stdout, explainSettingAside(title, res))
	case res.Displaced > 0:
		fmt.Fprintf(a.out.Stdout, "%s: moved %s with local changes to %s\n", title, output.Plural(uint64(res.Displaced), "path", "paths"), output.Printable(res.DisplacedDir))
	}
	if res.Displaced > 0 {
		fmt.Fprintln(a.out.Stdout, setAsideNote)
	}
	return nil
}

// printRestored says how many files a revert has brought back, and how many it has not.
func printRestored(a *app, title string, res api.FolderRevertResult) {
	files := func(n int) string { return output.Plural(uint64(n), "file is", "files are") }
	switch {
	case res.DryRun:
		fmt.Fprintf(a.out.Stdout, "%s: would restore %s from history\n", title, output.Plural(uint64(res.Restored), "file", "files"))
	case res.Restored == 0:
		fmt.Fprintf(a.out.Stdout, "%s: reverted the local changes\n", title)
	case res.Restored > res.Pending:
		fmt.Fprintf(a.out.Stdout, "%s: %s back\n", title, files(res.Restored-res.Pending))
	}
	if res.Pending > 0 {
		fmt.Fprintf(a.out.Stdout, "%s: %s not on this machine yet; see `lockstep status`\n", title, files(res.Pending))
	}
	if res.Skipped > 0 {
		const format = "%s: %s not coming back: deleted on another machine too, replaced by a newer file, or no longer in history\n"
		fmt.Fprintf(a.out.Stdout, format, title, files(res.Skipped))
	}
}

// printCatchUp describes how a folder that was restored from a backup catches up.
func printCatchUp(a *app, title string, res api.FolderRevertResult) {
	received := output.Plural(uint64(res.Restored), "newer file", "newer files")
	edited := output.Plural(uint64(res.Edited), "file", "files")
	outdated := output.Plural(uint64(res.Displaced), "outdated file", "outdated files")
	if res.Undone > 0 {
		format := "%s: undoing %s that the restore had already sent to other machines\n"
		if res.DryRun {
			format = "%s: would undo %s that the restore has already sent to other machines\n"
		}
		fmt.Fprintf(a.out.Stdout, format, title, output.Plural(uint64(res.Undone), "change", "changes"))
	}
	if res.DryRun {
		fmt.Fprintf(a.out.Stdout, "%s: would bring back %s, and keep %s changed since the restore\n", title, received, edited)
		fmt.Fprintln(a.out.Stdout, explainSettingAside(title, res))
		return
	}
	fmt.Fprintf(a.out.Stdout, "%s: bringing back %s, and keeping %s changed since the restore\n", title, received, edited)
	if res.DisplacedDir != "" {
		fmt.Fprintf(a.out.Stdout, "%s: moved %s to %s\n", title, outdated, output.Printable(res.DisplacedDir))
	}
}

func newFolderSetCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "set NAME [KEY=VALUE]...",
		Short: "Show or change a folder's settings",
		Long: `Change a folder's settings, or show them if no KEY=VALUE is given.

Settings shared by all machines:
` + folderSettingsHelp(api.ScopeCluster) + `

Settings for this machine only:
` + folderSettingsHelp(api.ScopeNode),
		Example: `  lockstep folder set docs mode=receive
  lockstep folder set docs 'only=letters,/photos/2026'
  lockstep folder set docs 'only=*,!/videos'
  lockstep folder set docs retention=all=30d,daily=1y,monthly=all`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runFolderSet(cmd.Context(), a, args[0], args[1:])
		},
	}
}

// folderSettingsHelp explains the settings of a scope. Each line starts with a newline.
func folderSettingsHelp(scope string) string {
	var help strings.Builder
	for _, s := range api.FolderSettingSpecs() {
		if s.Scope == scope {
			fmt.Fprintf(&help, "\n  %s=%s", s.Key, cmp.Or(s.Placeholder, s.Values))
			help.WriteString(strings.ReplaceAll(s.Effect, "\n", "\n      "))
		}
	}
	return help.String()
}

func runFolderSet(ctx context.Context, a *app, name string, pairs []string) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	r := api.FolderSetRequest{Name: name, Set: make(map[string]string)}
	for _, p := range pairs {
		k, v, ok := strings.Cut(p, "=")
		spec, _ := api.FindFolderSetting(k) // The daemon reports an unknown key.
		missingValue := v == "" && !spec.MayBeEmpty
		if !ok || k == "" || missingValue {
			return badUsage("folder set: invalid setting %q: use KEY=VALUE; see `lockstep folder set --help`", p)
		}
		if _, twice := r.Set[k]; twice {
			return badUsage("folder set: %s is given twice", k)
		}
		r.Set[k] = v
	}
	bar := a.out.StartProgress("folder set")
	bar.Set(output.Position{Detail: "the machine may need to copy files into history"})
	res, err := api.OpFolderSet.Call(ctx, svc, r)
	bar.Stop()
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	t := output.NewTable("SETTING", "VALUE", "SCOPE", "ALLOWED VALUES")
	for _, s := range res.Settings {
		scope := "all machines"
		if s.Scope == api.ScopeNode {
			scope = "this machine"
		}
		t.Add(s.Key, output.Printable(s.Value), scope, s.Values)
	}
	if err := t.Print(a.out.Stdout); err != nil {
		return err
	}
	warnUnmatched(a.out.Stderr, res.Unmatched)
	if r.Set[api.SettingXattrs] == "true" {
		a.out.Notice("if an entry already has different extended attributes on two machines, one set may replace the other; see `lockstep conflicts --all`")
	}
	if p := r.Set[api.SettingRetention]; p != "" && p != "all" {
		a.out.Notice(fmt.Sprintf("revisions outside this policy will be pruned on all machines after a day; preview them with `%s`, and add --apply to prune now",
			shell.Commandf("lockstep folder retention %s", name)))
	}
	return nil
}

func newFolderForgetCommand(a *app) *cobra.Command {
	var dryRun, ignored bool
	cmd := &cobra.Command{
		Use:   "forget PATH",
		Short: "Stop syncing an ignored path without deleting it",
		Long: `Stop syncing PATH and everything below it. Every machine keeps its own copy, and
earlier versions remain in history. Local changes are committed first. People's
desktop apps delete their copies.

PATH must match a rule in a synced .lockstepignore file. Otherwise the machines
would add it again as a new file.

With --ignored, stop syncing every path that a rule matches. Give the name of a
folder in place of PATH, or nothing for all folders on this machine.`,
		Example: `  lockstep folder forget ~/docs/build
  lockstep folder forget --ignored --dry-run`,
		Args: func(cmd *cobra.Command, args []string) error {
			if ignored {
				return cobra.MaximumNArgs(1)(cmd, args)
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if ignored {
				return runForgetIgnored(cmd.Context(), a, args, dryRun)
			}
			return runFolderForget(cmd.Context(), a, args[0], dryRun)
		},
	}
	cmd.Flags().BoolVar(&ignored, "ignored", false, "stop syncing all paths that match an ignore rule")
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask if people have the folder")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would happen without changing anything")
	return cmd
}

func runFolderForget(ctx context.Context, a *app, path string, dryRun bool) error {
	svc, t, err := a.daemon.serviceAndSyncedTarget(path)
	if err != nil {
		return err
	}
	if !dryRun && a.prompt.ShouldAsk() {
		plan, err := api.OpFolderForget.Call(ctx, svc, api.FolderForgetRequest{Target: t, DryRun: true})
		if err != nil {
			return err
		}
		if err := confirmForget(ctx, a, plan.Folder, plan.Paths, plan.People); err != nil {
			return err
		}
	}
	res, err := api.OpFolderForget.Call(ctx, svc, api.FolderForgetRequest{Target: t, DryRun: dryRun})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	name, err := api.DecodePath(res.Path, res.PathB64)
	if err != nil {
		return err
	}
	paths := output.Plural(uint64(res.Paths), "path", "paths")
	copies := copiesAfterForget(res.DryRun, res.People)
	if res.DryRun {
		_, err = fmt.Fprintf(a.out.Stdout, "would stop tracking %s:%s (%s); %s\n", res.Folder, output.Printable(name), paths, copies)
		return err
	}
	_, err = fmt.Fprintf(a.out.Stdout, "stopped tracking %s:%s (%s) in revision %d; %s\n", res.Folder, output.Printable(name), paths, res.Revision, copies)
	return err
}
