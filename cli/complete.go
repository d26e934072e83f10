package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

const (
	// completionTimeout limits how long shell completion waits for the daemon.
	completionTimeout = 300 * time.Millisecond
	// maxCompletions limits the number of suggestions.
	maxCompletions = 200
)

// completer suggests shell completions for arguments and flags.
type completer struct {
	env    *environment
	daemon *connector
}

// addTo derives completions for cmd and its descendants from the placeholders in their
// Use lines, such as FOLDER and PATH@REV.
func (c *completer) addTo(cmd *cobra.Command) {
	words := strings.Fields(cmd.Use)[1:]
	if cmd.ValidArgsFunction == nil && len(cmd.ValidArgs) == 0 && len(words) > 0 {
		cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, toComplete string) ([]string, cobra.ShellCompDirective) {
			i := len(args)
			if i >= len(words) {
				if i = len(words) - 1; !strings.Contains(words[i], "...") {
					return nil, cobra.ShellCompDirectiveNoFileComp
				}
			}
			return c.word(cmd, strings.Trim(words[i], "[]."), args, toComplete)
		}
	}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if complete := c.flag(f.Name); complete != nil {
			_ = cmd.RegisterFlagCompletionFunc(f.Name, complete) // fails only if already registered
		}
	})
	for _, sub := range cmd.Commands() {
		c.addTo(sub)
	}
}

func (c *completer) word(cmd *cobra.Command, word string, args []string, toComplete string) ([]string, cobra.ShellCompDirective) {
	parent := ""
	if p := cmd.Parent(); p != nil {
		parent = p.Name()
	}
	addsFolder := cmd.Name() == "up" || cmd.Name() == "add" || cmd.Name() == "accept"
	switch {
	case word == "KEY=VALUE" && parent == "machine":
		return completeNodeSetting(args[1:], toComplete)
	case word == "KEY=VALUE":
		return c.setting(args, toComplete)
	case word == "NAME" && cmd.Name() == "tag":
		if remove, err := cmd.Flags().GetBool("delete"); err != nil || !remove {
			return nil, cobra.ShellCompDirectiveNoFileComp // the name of a new tag
		}
		return c.fromDaemon(toComplete, tagNames)
	case strings.HasPrefix(word, "PATH@"), strings.HasPrefix(word, "PATH[@"), strings.HasPrefix(word, "FOLDER@"), strings.HasPrefix(word, "FOLDER[@"):
		return c.version(word, toComplete)
	case word == "FOLDER", strings.HasPrefix(word, "FOLDER[:"), word == "NAME" && parent == "folder":
		return c.fromDaemon(toComplete, folderNames)
	case word == "NAME" && parent == "machine":
		return c.fromDaemon(toComplete, nodeNames)
	case word == "NAME" && parent == "share" && cmd.Name() != "add":
		return c.fromDaemon(toComplete, func(ctx context.Context, svc api.Service) ([]string, error) {
			return guestNames(ctx, svc, args[0])
		})
	case word == "NAME" && parent == "device" && cmd.Name() == "rm":
		return c.fromDaemon(toComplete, deviceNames)
	case word == "NAME" && parent == "person" && cmd.Name() != "add":
		return c.fromDaemon(toComplete, personNames)
	case word == "ID" && parent == "conflicts":
		return c.fromDaemon(toComplete, conflictIDs)
	case word == "PATH" && addsFolder, word == "DIR", word == "NEWPATH":
		return nil, cobra.ShellCompDirectiveFilterDirs
	case word == "PATH":
		return c.path(toComplete)
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

// path suggests matching folder names, and falls back to file names.
func (c *completer) path(toComplete string) ([]string, cobra.ShellCompDirective) {
	if toComplete == "" || strings.ContainsAny(toComplete, "/.:@") {
		return nil, cobra.ShellCompDirectiveDefault
	}
	names, _ := c.fromDaemon(toComplete, folderNames)
	if len(names) == 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return names, cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveDefault // a colon or an @ may follow
}

func (c *completer) flag(name string) cobra.CompletionFunc {
	fixed := map[string][]string{
		"prefer": {"cluster", "mine", "both"}, "role": {"auto", "voter", "learner"}, "keep": {"current", "other", "both"},
		"log-level": {"debug", "info", "warn", "error"}, "log-format": {"text", "json"},
	}
	switch {
	case fixed[name] != nil:
		return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return fixed[name], cobra.ShellCompDirectiveNoFileComp
		}
	case name == "folder", name == "name":
		return func(cmd *cobra.Command, _ []string, toComplete string) ([]string, cobra.ShellCompDirective) {
			if name == "name" && cmd.Name() != "up" && cmd.Name() != "add" {
				return nil, cobra.ShellCompDirectiveNoFileComp // the name of a new node
			}
			return c.fromDaemon(toComplete, folderNames)
		}
	case name == "checkpoint":
		return func(_ *cobra.Command, _ []string, toComplete string) ([]string, cobra.ShellCompDirective) {
			return c.fromDaemon(toComplete, checkpointNames)
		}
	case name == "home":
		return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return nil, cobra.ShellCompDirectiveFilterDirs
		}
	}
	return nil
}

// fromDaemon returns the daemon's suggestions that start with toComplete. It ignores errors,
// because printing them would garble the prompt.
func (c *completer) fromDaemon(toComplete string, ask func(context.Context, api.Service) ([]string, error)) ([]string, cobra.ShellCompDirective) {
	const none = cobra.ShellCompDirectiveNoFileComp
	home, err := c.env.home()
	if err != nil {
		return nil, none
	}
	ctx, cancel := context.WithTimeout(context.Background(), completionTimeout)
	defer cancel()
	words, err := ask(ctx, c.daemon.serviceAt(home))
	if err != nil {
		return nil, none
	}
	var out []string
	for _, w := range words {
		if strings.HasPrefix(w, toComplete) && len(out) < maxCompletions {
			out = append(out, w)
		}
	}
	return out, none
}

func folderNames(ctx context.Context, svc api.Service) (out []string, err error) {
	list, err := api.OpFolders.Call(ctx, svc, api.FoldersRequest{})
	for _, f := range list {
		out = append(out, f.Name)
	}
	return out, err
}

func nodeNames(ctx context.Context, svc api.Service) (out []string, err error) {
	list, err := api.OpNodes.Call(ctx, svc, api.NodesRequest{})
	for _, n := range list {
		out = append(out, n.Name)
	}
	return out, err
}

var errCompletionLimit = errors.New("enough")

// conflictIDs lists the open conflicts. Shells show the text after the tab as a description.
func conflictIDs(ctx context.Context, svc api.Service) (out []string, err error) {
	err = api.OpConflicts.Call(ctx, svc, api.ConflictsRequest{}, func(c api.Conflict) error {
		out = append(out, c.ID+"\t"+output.Printable(c.Path))
		if len(out) == maxCompletions {
			return errCompletionLimit
		}
		return nil
	})
	if errors.Is(err, errCompletionLimit) {
		err = nil
	}
	return out, err
}

// version completes PATH@REV: paths before the @, and tags or head after it.
func (c *completer) version(word, toComplete string) ([]string, cobra.ShellCompDirective) {
	at := strings.LastIndexByte(toComplete, '@')
	switch {
	case at >= 0:
		return c.fromDaemon(toComplete, func(ctx context.Context, svc api.Service) ([]string, error) {
			return c.revisionsOf(ctx, svc, toComplete[:at])
		})
	case strings.HasPrefix(word, "PATH"):
		return c.path(toComplete)
	}
	names, _ := c.fromDaemon(toComplete, folderNames)
	return names, cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveNoFileComp // an @ may follow
}

// revisionsOf suggests PATH@REV for each tag of path's folder, for head, and for the revision
// before the last change to path.
func (c *completer) revisionsOf(ctx context.Context, svc api.Service, path string) (out []string, err error) {
	t, err := c.env.target(path)
	if err != nil {
		return nil, err
	}
	list, err := api.OpFolders.Call(ctx, svc, api.FoldersRequest{})
	if err != nil {
		return nil, err
	}
	for _, f := range list {
		if !containsTarget(f, t) {
			continue
		}
		tags, err := api.OpTags.Call(ctx, svc, api.TagsRequest{Folder: f.Name})
		if err != nil {
			return nil, err
		}
		for _, tag := range tags {
			out = append(out, fmt.Sprintf("%s@%s\trevision %d, committed %s", path, tag.Name, tag.Revision, output.Time(tag.RevisionTime)))
		}
		out = append(out, fmt.Sprintf("%s@head\trevision %d", path, f.HeadRevision))
		wholeFolder := t.Folder == f.Name && t.Rel == ""
		if !wholeFolder {
			return append(out, previousVersionOf(ctx, svc, path, t)...), nil
		}
		if f.HeadRevision > 1 {
			out = append(out, fmt.Sprintf("%s@head~1\trevision %d", path, f.HeadRevision-1))
		}
		return out, nil
	}
	return nil, nil
}

// previousVersionOf suggests the revision of the last change to t but one, if it finds one.
func previousVersionOf(ctx context.Context, svc api.Service, path string, t api.Target) []string {
	var revisions []uint64
	_, err := api.OpLog.Call(ctx, svc, api.LogRequest{Target: t, Limit: maxCompletions}, func(e api.LogEntry) error {
		if e.Version != nil {
			revisions = append(revisions, e.Version.Revision)
		} else {
			revisions = append(revisions, e.Commit.Revision)
		}
		return nil
	})
	revisions = slices.Compact(revisions)
	if err != nil || len(revisions) < 2 {
		return nil
	}
	return []string{fmt.Sprintf("%s@%s\tbefore its last change", path, api.FormatRevision(revisions[1]))}
}

// containsTarget reports whether t refers to something in f.
func containsTarget(f api.Folder, t api.Target) bool {
	if t.Folder != "" {
		return f.Name == t.Folder
	}
	return inside(f.Path, string(t.Local))
}

// inside reports whether path is root or lies under it. Both paths must be clean.
func inside(root, path string) bool {
	if root == "" {
		return false
	}
	const separator = string(filepath.Separator)
	return path == root || strings.HasPrefix(path, strings.TrimSuffix(root, separator)+separator)
}

// tagNames lists all folders' tags.
func tagNames(ctx context.Context, svc api.Service) (out []string, err error) {
	tags, err := api.OpTags.Call(ctx, svc, api.TagsRequest{})
	for _, t := range tags {
		out = append(out, fmt.Sprintf("%s\t%s revision %d", t.Name, t.Folder, t.Revision))
	}
	return out, err
}

// setting completes KEY=VALUE for `folder set`. args holds the folder name followed by
// the settings already typed.
func (c *completer) setting(args []string, toComplete string) ([]string, cobra.ShellCompDirective) {
	key, _, valued := strings.Cut(toComplete, "=")
	words, directive := c.fromDaemon(toComplete, func(ctx context.Context, svc api.Service) (out []string, err error) {
		res, err := api.OpFolderSet.Call(ctx, svc, api.FolderSetRequest{Name: args[0]})
		for _, s := range res.Settings {
			switch {
			case valued && s.Key == key:
				for v := range strings.SplitSeq(s.Values, "|") {
					if isName(v) { // skip placeholders such as PATTERNS
						out = append(out, key+"="+v)
					}
				}
			case !valued && !hasSetting(args[1:], s.Key):
				out = append(out, s.Key+"=\t"+s.Values)
			}
		}
		return out, err
	})
	if !valued {
		directive |= cobra.ShellCompDirectiveNoSpace
	}
	return words, directive
}

func hasSetting(pairs []string, key string) bool {
	for _, p := range pairs {
		if strings.HasPrefix(p, key+"=") {
			return true
		}
	}
	return false
}

// patchBashCompletion patches cobra's bash script to treat PATH@REV as one word. Bash splits words at
// "@", "=" and ":", but the script handles only the last two.
func patchBashCompletion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	cmd, _, err := root.Find([]string{"completion", "bash"})
	if err != nil || cmd.Name() != "bash" {
		return
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		bare, _ := cmd.Flags().GetBool("no-descriptions")
		var script bytes.Buffer
		if err := cmd.Root().GenBashCompletionV2(&script, !bare); err != nil {
			return err
		}
		_, err := bashPatch.WriteString(cmd.OutOrStdout(), script.String())
		return err
	}
}

var bashPatch = strings.NewReplacer(
	"_init_completion -n =: ", "_init_completion -n =:@ ",
	`    __lockstep_handle_special_char "$cur" =`+"\n", `    __lockstep_handle_special_char "$cur" =`+"\n"+`    __lockstep_handle_special_char "$cur" @`+"\n",
)
