package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

func newVerifyCommand(a *app) *cobra.Command {
	var r control.VerifyRequest
	cmd := &cobra.Command{
		Use:   "verify [FOLDER]",
		Short: "Read every byte that this node keeps, and find what the disk has damaged",
		Long: `Reads the files of the folders and compares them with the hashes that were
recorded; the packs of chunks, their index and the node's tables; the hash chain of
the history; and looks for the content of every version, here or on other members.
Files that somebody is changing are left alone. With FOLDER only that folder's
files, history and contents are read. ^C ends it at any time.

--repair brings back what is damaged from where it still is. What a damaged file
held is kept in .lockstep/damaged in its folder.

Exit 5 if something is wrong; with --repair, if something is left.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				r.Folder = strings.TrimSuffix(args[0], ":")
			}
			return runVerify(cmd.Context(), a, r)
		},
	}
	cmd.Flags().BoolVar(&r.Repair, "repair", false, "bring back what is damaged, from this disk and from other members")
	return cmd
}

// verifyJSON is the document of `verify`.
type verifyJSON struct {
	control.VerifyResult
	Found []control.VerifyProblem `json:"found"`
}

func runVerify(ctx context.Context, a *app, r control.VerifyRequest) error {
	svc, err := a.service()
	if err != nil {
		return err
	}
	doc := verifyJSON{Found: []control.VerifyProblem{}}
	bar := a.progress("verify")
	defer bar.clear()
	doc.VerifyResult, err = svc.Verify(ctx, r, func(it control.VerifyItem) error {
		if p := it.Progress; p != nil {
			bar.show(p.Done, p.Total, fmt.Sprintf("%s, %s of about %s", p.Doing, size(p.Done), size(p.Total)))
		}
		if it.Problem == nil {
			return nil
		}
		if a.json {
			doc.Found = append(doc.Found, *it.Problem)
			return nil
		}
		bar.clear()
		_, err := fmt.Fprint(a.Out, verifyText(*it.Problem, a.colour(a.Out)))
		return err
	})
	bar.clear()
	if err != nil {
		return err
	}
	if a.json {
		err = printJSON(a.Out, doc)
	} else {
		_, err = fmt.Fprint(a.Out, verifySummary(doc.VerifyResult))
	}
	if err != nil {
		return err
	}
	return verifyOutcome(doc.VerifyResult, r.Repair)
}

// verifyOutcome is the error of a check that has found problems.
func verifyOutcome(v control.VerifyResult, repair bool) error {
	switch {
	case v.Problems == 0 || repair && v.Left == 0:
		return nil
	case repair:
		return control.Errorf(control.CodeProblems, "verify: %s, %d of them not mended", plural(uint64(v.Problems), "problem", "problems"), v.Left)
	case v.Left == 0:
		return control.Errorf(control.CodeProblems, "verify: %s, mended by now", plural(uint64(v.Problems), "problem", "problems"))
	}
	return control.Errorf(control.CodeProblems, "verify: %s", plural(uint64(v.Problems), "problem", "problems")).WithHint("`lockstep verify --repair` mends what can be mended")
}

// problemSubject is what a problem is about, as a PATH@REV where it can be one.
func problemSubject(p control.VerifyProblem) string {
	s := p.Pack
	if p.Folder != "" {
		s = p.Folder
		if p.Path != "" {
			s += ":" + printable(p.Path)
		}
	}
	if p.Revision != 0 {
		s += fmt.Sprintf("@%d", p.Revision)
	}
	if s == "" {
		return p.Part
	}
	return p.Part + " " + s
}

// verifyText is one problem for people.
func verifyText(p control.VerifyProblem, colour bool) string {
	word, paint := "damaged  ", red
	if p.Mended {
		word, paint = "mended   ", green
	}
	if colour {
		word = paint + word + plain
	}
	var sb strings.Builder
	wrap(&sb, word, 9, problemSubject(p)+": "+printable(oneLine(p.Message)))
	if p.Note != "" {
		wrapPhrase(&sb, strings.Repeat(" ", 9)+"-> ", 12, printable(oneLine(p.Note)))
	}
	return sb.String()
}

// verifySummary says what was looked at.
func verifySummary(v control.VerifyResult) string {
	var sb strings.Builder
	read := []string{fmt.Sprintf("%s with %s", plural(uint64(v.Files), "file", "files"), size(v.Bytes))}
	if v.Packs > 0 {
		read = append(read, fmt.Sprintf("%s with %s", plural(uint64(v.Packs), "pack", "packs"), plural(uint64(v.Objects), "piece", "pieces")))
	}
	read = append(read, plural(uint64(v.Revisions), "revision", "revisions"), plural(uint64(v.Versions), "version", "versions"))
	wrap(&sb, "", 0, "read "+strings.Join(read, ", "))
	if v.Changed > 0 {
		wrap(&sb, "", 0, plural(uint64(v.Changed), "file was", "files were")+" being changed, and left alone")
	}
	if v.HeadersOnly > 0 {
		wrap(&sb, "", 0, plural(uint64(v.HeadersOnly), "revision", "revisions")+" proven by the header alone, for not all of their versions are here")
	}
	for _, e := range v.Elsewhere {
		where := " on " + e.Node
		if !e.Online {
			where += ", which made them and is offline"
		}
		wrap(&sb, "", 0, plural(uint64(e.Versions), "old version", "old versions")+" not whole here, but"+where)
	}
	if v.GivenUp > 0 {
		wrap(&sb, "", 0, plural(uint64(v.GivenUp), "old version", "old versions")+" on no machine, as history=thin --accept-loss allows")
	}
	for _, b := range v.Behind {
		what := fmt.Sprintf("revision %d is not on this disk yet", b.Head)
		if b.Paths > 0 {
			what = plural(uint64(b.Paths), "path", "paths") + " not at the newest version"
		}
		wrap(&sb, "", 0, b.Folder+": "+what+" (`lockstep status`), which is no damage")
	}
	if v.Problems == 0 {
		sb.WriteString("no problems\n")
	}
	return sb.String()
}

// writeScrub says when everything was read last, and what was wrong.
func writeScrub(w *strings.Builder, s control.ScrubStatus) {
	var text string
	switch {
	case s.Running:
		text = fmt.Sprintf("everything is being read since %s, to find damage: %d%%", when(*s.Begun), int(100*s.Share))
	case s.Last != nil:
		text = "everything was read last on " + when(*s.Last)
	}
	if s.Problems > 0 {
		text += fmt.Sprintf("; %s not mended (`lockstep verify --repair`):", plural(uint64(s.Problems), "damaged thing", "damaged things"))
	}
	if text == "" {
		return
	}
	wrapPhrase(w, "         ", 9, strings.TrimPrefix(text, "; "))
	for _, p := range s.Found {
		wrapPhrase(w, "           ", 13, problemSubject(p)+": "+printable(oneLine(p.Message)))
	}
}
