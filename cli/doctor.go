package cli

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
)

func newDoctorCommand(a *app) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems with this machine and its connections",
		Long: `Check the configuration, system limits, disk space, filesystem features, file name
collisions, connections to other machines, clocks and the quorum, and suggest a
fix for each problem. Some checks are skipped if the daemon is not running.

The exit code is 5 if a problem is found.`,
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
	if a.out.json {
		err = printJSON(a.out.stdout, rep)
	} else {
		_, err = fmt.Fprint(a.out.stdout, doctorText(rep, all, a.out.colour(a.out.stdout)))
	}
	if err != nil {
		return err
	}
	if n := rep.Problems(); n > 0 {
		return api.Errorf(api.CodeProblems, "doctor: %s", plural(uint64(n), "problem", "problems"))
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
		fix := "if it needs that, run `lockstep stop` and `lockstep up --detach` here"
		if runtime.GOOS == "linux" {
			fix += "; for a service, add `Environment=" + name + "=URL` under `[Service]` with " +
				"`systemctl --user edit lockstep`, and run `systemctl --user restart lockstep`"
		}
		return []api.Finding{{
			Check: api.CheckProxy, Level: api.LevelNote, Fix: fix,
			Message: name + " is set in this shell, but the daemon was started without it",
		}}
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
		label := strings.Replace(f.Check, "remotes", "backups", 1) // JSON keeps the former name.
		if f.Subject != "" {
			label += " " + printable(f.Subject)
		}
		wrap(&sb, paintLevel(f.Level, colour)+"  ", 9, label+": "+oneLine(f.Message))
		if f.Fix != "" {
			wrap(&sb, strings.Repeat(" ", 9)+"-> ", 12, oneLine(f.Fix))
		}
		if f.Command != "" { // not wrapped, so that it can be copied
			fmt.Fprintf(&sb, "            %s\n", oneLine(f.Command))
		}
	}
	return sb.String()
}

func paintLevel(l api.Level, colour bool) string {
	word := fmt.Sprintf("%-7s", string(l))
	if !colour {
		return word
	}
	switch l {
	case api.LevelOK:
		return green + word + resetColour
	case api.LevelProblem:
		return red + word + resetColour
	case api.LevelNote, api.LevelSkipped:
		return yellow + word + resetColour
	}
	return word
}

// columns is the width at which text is wrapped.
const columns = 80

// wrap writes head followed by text, breaking lines between words but not within `commands`. It escapes control
// characters in text. Continuation lines are indented by indent, which is also taken as the width of head.
func wrap(sb *strings.Builder, head string, indent int, text string) {
	sb.WriteString(head)
	at := indent
	for i, word := range unbreakable(text) {
		word = printable(word)
		n := len([]rune(word))
		switch {
		case i == 0:
		case at+1+n > columns:
			sb.WriteString("\n" + strings.Repeat(" ", indent))
			at = indent
		default:
			sb.WriteByte(' ')
			at++
		}
		sb.WriteString(word)
		at += n
	}
	sb.WriteByte('\n')
}

// unbreakable splits text into words, except that it keeps each `command` whole, so that it can be copied.
func unbreakable(text string) []string {
	if strings.Count(text, "`")%2 == 1 { // One of them is part of a name.
		return strings.Fields(text)
	}
	inCommand := false
	var words []string
	var word strings.Builder
	for _, r := range text + " " {
		if r == '`' {
			inCommand = !inCommand
		}
		if inCommand || !unicode.IsSpace(r) {
			word.WriteRune(r)
		} else if word.Len() > 0 {
			words = append(words, word.String())
			word.Reset()
		}
	}
	return words
}
