package cli

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/node"
)

func newDoctorCommand(a *app) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems with this machine and its connections",
		Long: `List the problems that "lockstep status" has, and also check the configuration,
system limits, disk space, filesystem features, file name collisions, connections
to other machines and clocks. Some checks are skipped if the daemon is not running.

The exit code is 5 if a problem is found. That includes all that fails
"lockstep status --check", except a pause or an open conflict.`,
		Example: `  lockstep doctor --all`,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return runDoctor(cmd.Context(), a, all) },
	}
	cmd.Flags().BoolVar(&all, "all", false, "also show skipped checks")
	return cmd
}

func runDoctor(ctx context.Context, a *app, all bool) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	rep, err := api.OpDoctor.Call(ctx, a.daemon.serviceAt(home), api.DoctorRequest{})
	if api.CodeOf(err) == api.CodeNotRunning {
		rep, err = node.Doctor(home), nil
	}
	if err != nil {
		return err
	}
	rep.Findings = append(rep.Findings, unusedProxy(rep, a.env.getenv)...)
	if a.out.JSON {
		err = output.PrintJSON(a.out.Stdout, rep)
	} else {
		if rep.Running {
			titles := titlesOf(ctx, a.daemon.serviceAt(home))
			machines := machineTitlesOf(ctx, a.daemon.serviceAt(home))
			for i, f := range rep.Findings {
				rep.Findings[i].Subject = machines.Of(titles.of(f.Subject))
			}
		}
		_, err = fmt.Fprint(a.out.Stdout, doctorText(rep, all, a.out.UsesColour(a.out.Stdout)))
	}
	if err != nil {
		return err
	}
	if n := rep.Problems(); n > 0 {
		return api.Errorf(api.CodeProblems, "doctor: %s", output.Plural(uint64(n), "problem", "problems"))
	}
	return nil
}

// unusedProxy reports a proxy that the shell has and the daemon lacks, as a service usually does.
func unusedProxy(rep api.DoctorReport, getenv func(string) string) []api.Finding {
	daemonHasOne := slices.ContainsFunc(rep.Findings, func(f api.Finding) bool { return f.Check == api.CheckProxy })
	if !rep.Running || daemonHasOne {
		return nil
	}
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"} {
		if getenv(name) == "" {
			continue
		}
		actions := []action.Action{
			action.Shell("lockstep stop").If("if it needs that"), action.Shell("lockstep up --detach").If("then"),
		}
		if runtime.GOOS == "linux" {
			actions = append(actions,
				action.Shell("systemctl --user edit lockstep").If("for a service, to add Environment="+name+"=URL under [Service]"),
				action.Shell("systemctl --user restart lockstep").If("then"))
		}
		unused := api.Finding{
			Check: api.CheckProxy, Level: api.LevelNote, Message: name + " is set in this shell, but the daemon was started without it",
		}
		return []api.Finding{unused.WithFix("", actions...)}
	}
	return nil
}

// doctorText formats a report. Each finding is followed by its fix, if it has one.
func doctorText(rep api.DoctorReport, all, colour bool) string {
	var sb strings.Builder
	for _, f := range rep.Findings {
		if f.Level == api.LevelSkipped && !all {
			continue
		}
		label := f.Check
		if f.Subject != "" {
			label += " " + output.Printable(f.Subject)
		}
		output.Wrap(&sb, paintLevel(f, colour)+"  ", 9, label+": "+output.OneLine(f.Message))
		advise := func(text string) { output.Wrap(&sb, strings.Repeat(" ", 9)+"-> ", 12, output.OneLine(text)) }
		if f.Fix != "" {
			advise(f.Fix)
		}
		for _, a := range f.Actions {
			if isTheFix := f.Fix != "" && f.Command != "" && a.Command == f.Command; isTheFix {
				fmt.Fprintf(&sb, "            %s\n", output.OneLine(a.Command)) // not wrapped, so that it can be copied
			} else {
				advise(a.String())
			}
		}
	}
	return sb.String()
}

func paintLevel(f api.Finding, colour bool) string {
	l := f.Level
	word := fmt.Sprintf("%-7s", string(l))
	if f.Waiting {
		l = api.LevelNote
		word = "waiting"
	}
	if !colour {
		return word
	}
	switch l {
	case api.LevelOK:
		return output.Green + word + output.ResetColour
	case api.LevelProblem:
		return output.Red + word + output.ResetColour
	case api.LevelNote, api.LevelSkipped:
		return output.Yellow + word + output.ResetColour
	}
	return word
}
