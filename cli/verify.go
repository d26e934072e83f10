package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

func newVerifyCommand(a *app) *cobra.Command {
	var r api.VerifyRequest
	cmd := &cobra.Command{
		Use:   "verify [FOLDER]",
		Short: "Check files and history for corruption",
		Long: `Check this machine's synced files, stored data and history against their hashes,
and check that every version is available on some machine. That includes people's
own folders and others that have no directory here. With FOLDER, check only that
folder. Files that are being modified are skipped. It is safe to interrupt the
command.

The backups that this machine writes are downloaded and checked. With FOLDER,
that applies only to a backup that has the folder's only copy.

With --repair, corrupt data is replaced from an intact copy on this or another
machine. Corrupt files are saved in .lockstep/damaged in their folder.
Corrupt chunks are replaced without --repair too (backups in the background).

The exit code is 5 if problems are found or, with --repair, if any remain. It is 1
if this machine does not have the files of FOLDER, and so cannot check them.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				r.Folder = args[0]
			}
			return runVerify(cmd.Context(), a, r)
		},
	}
	cmd.Flags().BoolVar(&r.Repair, "repair", false, "repair corrupt data from intact copies")
	return cmd
}

// verifyJSON is the output of `verify --json`.
type verifyJSON struct {
	api.VerifyResult
	Found []api.VerifyProblem `json:"found"`
}

func runVerify(ctx context.Context, a *app, r api.VerifyRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	doc := verifyJSON{Found: []api.VerifyProblem{}}
	unrepairedInBackups := 0
	bar := a.out.StartProgress("verify")
	doc.VerifyResult, err = api.OpVerify.Call(ctx, svc, r, func(it api.VerifyItem) error {
		if p := it.Progress; p != nil {
			bar.Set(output.Position{Bytes: p.Done, TotalBytes: p.Total, Detail: p.Phase})
		}
		if it.Problem == nil {
			return nil
		}
		if it.Problem.Part == api.PartBackup && !it.Problem.Repaired {
			unrepairedInBackups++
		}
		if a.out.JSON {
			doc.Found = append(doc.Found, *it.Problem)
			return nil
		}
		_, err := fmt.Fprint(a.out.Results(), verifyText(*it.Problem, a.out.UsesColour(a.out.Stdout)))
		return err
	})
	bar.Stop()
	if err != nil {
		return err
	}
	isUnchecked := r.Folder != "" && isStoredElsewhere(doc.VerifyResult)
	if a.out.JSON {
		err = output.PrintJSON(a.out.Stdout, doc)
	} else if !isUnchecked {
		_, err = fmt.Fprint(a.out.Stdout, verifySummary(doc.VerifyResult))
	}
	if err != nil {
		return err
	}
	if isUnchecked {
		return storedElsewhere(doc.VerifyResult, r.Folder)
	}
	return verifyOutcome(doc.VerifyResult, unrepairedInBackups, r.Repair)
}

// isStoredElsewhere reports whether a check has passed only because others store the content that it was to read.
func isStoredElsewhere(v api.VerifyResult) bool {
	hasSkipped := len(v.OnPeers) > 0 || v.InBackups > 0
	return hasSkipped && v.Files == 0 && v.Backups == 0 && v.Problems == 0
}

// storedElsewhere returns the error that sends the user to a machine that can check a folder.
func storedElsewhere(v api.VerifyResult, folder string) error {
	machine := "the machine that stores its history, which `lockstep status` names"
	if len(v.OnPeers) > 0 {
		machine = v.OnPeers[0].Node
	}
	return fmt.Errorf("verify: this machine does not have the files of %q, so it cannot check them; run the same command on %s", folder, machine)
}

// verifyOutcome returns an error if problems were found or, with repair, if any remain.
func verifyOutcome(v api.VerifyResult, unrepairedInBackups int, repair bool) error {
	switch {
	case v.Problems == 0, repair && v.Unrepaired == 0:
		return nil
	case repair:
		return api.Errorf(api.CodeProblems, "verify: %s found, %d not repaired", output.Plural(uint64(v.Problems), "problem", "problems"), v.Unrepaired)
	case v.Unrepaired == 0:
		return api.Errorf(api.CodeProblems, "verify: %s found and already repaired", output.Plural(uint64(v.Problems), "problem", "problems"))
	}
	hint := "run `lockstep history verify --repair`"
	if v.Unrepaired == unrepairedInBackups { // The daemon repairs backups without being asked.
		hint = "verify again when `lockstep backup ls` shows that the backup is current"
	}
	return api.Errorf(api.CodeProblems, "verify: %s found", output.Plural(uint64(v.Problems), "problem", "problems")).WithHint("%s", hint)
}

// problemSubject names the object of a problem, as PATH@REV if possible.
func problemSubject(p api.VerifyProblem) string {
	part := p.Part
	if part == api.PartBackup {
		part = "backup"
	}
	s := p.Pack
	if p.Folder != "" {
		s = p.Folder
		if p.Path != "" {
			s += ":" + output.Printable(p.Path)
		}
	}
	if p.Revision != 0 {
		s += fmt.Sprintf("@%d", p.Revision)
	}
	if s == "" {
		return part
	}
	return part + " " + s
}

// verifyText formats one problem.
func verifyText(p api.VerifyProblem, colour bool) string {
	word, paint := "corrupt  ", output.Red
	if p.Repaired {
		word, paint = "repaired ", output.Green
	} else if p.Part == api.PartBackup { // It may only be unreachable.
		word = "problem  "
	}
	if colour {
		word = paint + word + output.ResetColour
	}
	var sb strings.Builder
	output.Wrap(&sb, word, 9, problemSubject(p)+": "+output.OneLine(p.Message))
	if note := render.WithCommands(p.Note, p.Actions); note != "" {
		output.Wrap(&sb, strings.Repeat(" ", 9)+"-> ", 12, output.OneLine(note))
	}
	return sb.String()
}

// verifySummary describes what was checked and what was skipped.
func verifySummary(v api.VerifyResult) string {
	var sb strings.Builder
	// Continuation lines are indented, so that part of a file's name cannot pass for a finding of its own.
	line := func(format string, args ...any) { output.Wrap(&sb, "", 2, fmt.Sprintf(format, args...)) }
	checked := []string{fmt.Sprintf("%s (%s)", output.Plural(uint64(v.Files), "file", "files"), output.Size(v.Bytes))}
	if v.Packs > 0 {
		checked = append(checked, fmt.Sprintf("%s (%s)", output.Plural(uint64(v.Packs), "pack", "packs"), output.Plural(uint64(v.Objects), "object", "objects")))
	}
	checked = append(checked, output.Plural(uint64(v.Revisions), "revision", "revisions"), output.Plural(uint64(v.Versions), "version", "versions"))
	if v.Backups > 0 {
		checked = append(checked, output.Plural(uint64(v.Backups), "backup", "backups"))
	}
	line("checked %s", strings.Join(checked, ", "))
	if v.Restarting {
		line("stopped early to rebuild this machine's metadata, without checking any backups or accepted shares")
	}
	if v.Changed > 0 {
		line("skipped %s being modified", output.Plural(uint64(v.Changed), "file", "files"))
	}
	if v.HeadersOnly > 0 {
		line("checked only the commit headers of %s, because some versions are not on this machine",
			output.Plural(uint64(v.HeadersOnly), "revision", "revisions"))
	}
	for _, e := range v.OnPeers {
		versions := output.Plural(uint64(e.Versions), "version", "versions")
		if e.Online {
			line("skipped the content of %s from machine %s, which this machine does not keep", versions, e.Node)
		} else {
			line("skipped the content of %s from machine %s (offline), which this machine does not keep", versions, e.Node)
		}
	}
	for _, name := range v.Unplugged {
		line("skipped backup %s, whose disk is not plugged in", name)
	}
	for _, r := range v.OtherBackups {
		if r.Online {
			line("skipped backup %s; to check it, run `lockstep history verify` on %s", output.Printable(r.Name), output.Printable(r.Writer))
		} else {
			line("skipped backup %s on %s, which is offline", output.Printable(r.Name), output.Printable(r.Writer))
		}
	}
	if v.InBackups > 0 {
		line("skipped the content of %s that a backup keeps", output.Plural(uint64(v.InBackups), "version", "versions"))
	}
	if v.Abandoned > 0 {
		line("no machine has the contents of %s, as permitted by history=thin --accept-loss",
			output.Plural(uint64(v.Abandoned), "old version", "old versions"))
	}
	for _, u := range v.UnderReplicated {
		line("%s: %s (%s) not yet confirmed on %s (see `lockstep status`); the oldest: %s", u.Folder, output.Plural(uint64(u.Versions), "version", "versions"),
			output.Size(u.Bytes), output.Plural(uint64(u.Copies), "keeper", "keepers"), output.Printable(strings.Join(u.Oldest, ", ")))
	}
	for _, b := range v.Behind {
		if b.Paths > 0 {
			line("%s: %s not synced yet (not corruption; see `lockstep status`)", b.Folder, output.Plural(uint64(b.Paths), "path", "paths"))
		} else {
			line("%s: revision %d not synced yet (not corruption; see `lockstep status`)", b.Folder, b.Head)
		}
	}
	if v.Problems == 0 {
		sb.WriteString("no problems found\n")
	}
	return sb.String()
}

// writeScrub prints the state and findings of the background integrity check.
func writeScrub(w *strings.Builder, s api.ScrubStatus) {
	var text string
	switch {
	case s.Running:
		text = fmt.Sprintf("integrity check running since %s: %d%%", output.Time(*s.Started), int(100*s.Progress))
	case s.Last != nil:
		text = "last integrity check: " + output.Time(*s.Last)
	}
	if s.Problems > 0 {
		text += fmt.Sprintf("; %s:", output.Plural(uint64(s.Problems), "corrupt item", "corrupt items"))
	}
	if text == "" {
		return
	}
	output.Wrap(w, "         ", 9, strings.TrimPrefix(text, "; "))
	for _, p := range s.Found {
		output.Wrap(w, "           ", 13, problemSubject(p)+": "+output.OneLine(p.Message))
	}
}
