package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

// nodeSetting declares one key of `machine set`.
type nodeSetting struct {
	key string
	// values lists the valid values, separated by "|", or is a placeholder.
	values string
	// isList is true if the value is a comma-separated list, which may be empty.
	isList bool
	// effect explains the setting and its default in the help. It starts with a newline.
	effect string
	// put copies a value into the request. The daemon validates it.
	put func(r *api.NodeSetRequest, value string)
	get func(res api.NodeSetResult) string
}

// nodeSettings lists the settings of a machine in display order.
var nodeSettings = []nodeSetting{
	{
		key: "vote", values: "always|auto|never",
		effect: `
With auto, the default, votes go to the machines that are online the most.
A machine with always is chosen before those, but is still replaced while it
is offline. A machine with never syncs without voting. This setting applies to
the whole cluster and needs a quorum.`,
		put: func(r *api.NodeSetRequest, value string) { r.Vote = value },
		get: func(res api.NodeSetResult) string { return res.Vote },
	},
	{
		key: "server", values: "true|false",
		effect: `
A server is a machine that stays on. If there is exactly one, it records all
changes, so it works alone while the others are off. While it is off, files
still sync, but history waits, and losing it calls for "lockstep recover".
Several servers are only the first choice as voters; on a terminal, you are
asked whether a second replaces the first. vote=never takes precedence. This
setting applies to the whole cluster and needs a quorum.`,
		put: func(r *api.NodeSetRequest, value string) { r.Server = value },
		get: func(res api.NodeSetResult) string { return strconv.FormatBool(res.Server) },
	},
	{
		key: "address", values: "HOST:PORT", isList: true,
		effect: `
Tell this machine where to reach NAME, in addition to the addresses that it
finds by itself. If NAME is this machine, it announces the addresses to the
others and puts them in invites. An empty value clears the list. This setting
is stored on this machine and needs no quorum.`,
		put: func(r *api.NodeSetRequest, value string) {
			addrs := strings.Fields(strings.ReplaceAll(value, ",", " "))
			r.Addresses = &addrs
		},
		get: func(res api.NodeSetResult) string { return strings.Join(res.Addresses, ",") },
	},
}

func nodeSettingsHelp() string {
	var help strings.Builder
	for _, s := range nodeSettings {
		fmt.Fprintf(&help, "\n\n%s=%s", s.key, s.values)
		if s.isList {
			fmt.Fprintf(&help, "[,%s...]", s.values)
		}
		help.WriteString(strings.ReplaceAll(s.effect, "\n", "\n  "))
	}
	return help.String()
}

func newNodeSetCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "set NAME [KEY=VALUE...]",
		Short: "Show or change a machine's settings",
		Long:  "Change the settings of machine NAME, or show them if you give none." + nodeSettingsHelp(),
		Example: `  lockstep machine set nas server=true
  lockstep machine set nas address=nas.example.com:7417`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := nodeSetRequest(args[0], args[1:])
			if err != nil {
				return err
			}
			return runNodeSet(cmd.Context(), a, r)
		},
	}
}

func nodeSetRequest(name string, settings []string) (api.NodeSetRequest, error) {
	r := api.NodeSetRequest{Name: name}
	if strings.Contains(name, "=") {
		return r, badUsage("the machine's name is missing: use `%s`", shell.Commandf("lockstep machine set NAME %s", name))
	}
	for i, setting := range settings {
		if key, _, _ := strings.Cut(setting, "="); hasSetting(settings[:i], key) {
			return r, badUsage("%s is given more than once", key)
		}
		if err := putNodeSetting(&r, setting); err != nil {
			return r, err
		}
	}
	return r, nil
}

// putNodeSetting copies one KEY=VALUE into r.
func putNodeSetting(r *api.NodeSetRequest, setting string) error {
	var forms []string
	for _, s := range nodeSettings {
		value, hasKey := strings.CutPrefix(setting, s.key+"=")
		isComplete := value != "" || s.isList
		if hasKey && isComplete {
			s.put(r, value)
			return nil
		}
		forms = append(forms, s.key+"="+s.values)
	}
	return badUsage("invalid setting %q: use %s", setting, strings.Join(forms, " or "))
}

// completeNodeSetting completes KEY=VALUE for `machine set`, given the settings already typed.
func completeNodeSetting(settings []string, toComplete string) ([]string, cobra.ShellCompDirective) {
	var keys, pairs []string
	for _, s := range nodeSettings {
		keys = append(keys, s.key+"=")
		for value := range strings.SplitSeq(s.values, "|") {
			if isName(value) { // not a placeholder
				pairs = append(pairs, s.key+"="+value)
			}
		}
	}
	slices.Sort(keys)
	words, directive := pairs, cobra.ShellCompDirectiveNoFileComp
	if !strings.Contains(toComplete, "=") {
		words, directive = keys, directive|cobra.ShellCompDirectiveNoSpace
	}
	return slices.DeleteFunc(words, func(w string) bool {
		key, _, _ := strings.Cut(w, "=")
		return !strings.HasPrefix(w, toComplete) || hasSetting(settings, key)
	}), directive
}

// newNodeVoteCommand returns a shorthand for `machine set NAME vote=VOTE`.
func newNodeVoteCommand(a *app, name, vote, summary string) *cobra.Command {
	return &cobra.Command{
		Use:   name + " NAME",
		Short: summary,
		Long:  fmt.Sprintf("%s.\nThis is the same as `%s`.", summary, shell.Commandf("lockstep machine set NAME vote=%s", vote)),
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runNodeSet(cmd.Context(), a, api.NodeSetRequest{Name: args[0], Vote: vote})
		},
	}
}

func runNodeSet(ctx context.Context, a *app, r api.NodeSetRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	res, err := setNode(ctx, a, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	for _, s := range nodeSettings {
		fmt.Fprintf(a.out.Stdout, "%s=%s\n", s.key, s.get(res))
	}
	titles := machineTitlesOf(ctx, svc)
	res.Name = titles.Of(res.Name)
	res.Voters = titles.OfAll(res.Voters)
	res.Servers = titles.OfAll(res.Servers)
	if r.Server == "true" {
		explainServer(a.out.Stdout, res)
		return nil
	}
	hasOtherServer := len(res.Servers) == 1 && !res.Server
	switch {
	case res.Role == "": // the node is halted
	case res.Vote == "always" && res.Role != "voter" && hasOtherServer:
		fmt.Fprintf(a.out.Stdout, "%s does not vote while %s is the only server\n", res.Name, res.Servers[0])
	case res.Vote == "always" && res.Role != "voter":
		fmt.Fprintf(a.out.Stdout, "%s will become a voter when it is online and up to date, unless all voters have vote=always too or are servers\n", res.Name)
	case res.Vote == "never" && res.Role == "voter":
		fmt.Fprintf(a.out.Stdout, "%s will become a learner when another machine can take over its vote\n", res.Name)
	default:
		fmt.Fprintf(a.out.Stdout, "%s is a %s\n", res.Name, res.Role)
	}
	if r.Vote != "" || r.Server != "" {
		noteSoleVoter(a.out.Stdout, res.Voters)
	}
	return nil
}

func noteSoleVoter(w io.Writer, voters []string) {
	if len(voters) == 1 {
		fmt.Fprintf(w, "%s is the only voter, so changes are committed only while it is online\n", voters[0])
	}
}

// roleLabel returns a member's role, with those of its settings that are not the default.
func roleLabel(m api.ClusterMember) string {
	var settings []string
	if m.Server {
		settings = append(settings, "server")
	}
	if m.Vote != "" && m.Vote != "auto" {
		settings = append(settings, "vote="+m.Vote)
	}
	if len(settings) == 0 {
		return m.Role
	}
	return fmt.Sprintf("%s (%s)", m.Role, strings.Join(settings, ", "))
}
