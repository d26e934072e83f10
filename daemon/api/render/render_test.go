package render

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/test/shelltest"
)

// codesIn reads the codes from a file of package reason, so that a new one cannot be overlooked.
func codesIn(t *testing.T, name string) []reason.Code {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "../reason/"+name, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var codes []reason.Code
	for node := range ast.Preorder(file) {
		if lit, ok := node.(*ast.BasicLit); ok {
			codes = append(codes, reason.Code(strings.Trim(lit.Value, `"`)))
		}
	}
	return codes
}

func TestEveryCodeRenders(t *testing.T) {
	codes, failures := append(codesIn(t, "codes.go"), codesIn(t, "drive.go")...), reason.Failures()
	codes = append(codes, codesIn(t, "mount.go")...)
	codes = append(codes, codesIn(t, "reach.go")...)
	codes = append(codes, codesIn(t, "space.go")...)
	for _, code := range codes {
		for _, count := range []int{1, 2} {
			r := &reason.Reason{Code: code, Count: count, Detail: "detail"}
			if got := Text(r); messages[code].text == "" || got == "" || strings.ContainsAny(got, "{}\n") {
				t.Errorf("code %s with count %d renders as %q", r.Code, count, got)
			}
		}
	}
	for _, f := range failures {
		if got := Advice(reason.Errorf(f.Code, "failed")); strings.ContainsAny(got, "{}\n") {
			t.Errorf("code %s has the advice %q", f.Code, got)
		}
		if got := Text(reason.New(f.Code)); strings.ContainsAny(got, "{}\n") {
			t.Errorf("code %s renders as %q", f.Code, got)
		}
	}
	if n := len(codes) + len(failures); n != len(messages) {
		t.Errorf("found %d codes but %d messages", n, len(messages))
	}
}

func TestEveryCommandIsSafeWithHostileNames(t *testing.T) {
	for _, name := range shelltest.HostileNames {
		r := &reason.Reason{Folder: name, Title: name, Path: name, Detail: name, Nodes: []string{name}}
		var lines []string
		var placeholders []int
		for _, m := range messages {
			for _, template := range shelltest.Commands(m.text + m.one + m.hint) {
				lines = append(lines, strings.Trim(expand("`"+template+"`", r), "`"))
				placeholders = append(placeholders, len(namePlaceholder.FindAllString(template, -1)))
			}
		}
		for i, args := range shelltest.Run(t, lines) {
			if got := strings.Count(strings.Join(args, "\x00"), name); got != placeholders[i] {
				t.Errorf("%s runs %q, which has the name %d times instead of %d", lines[i], args, got, placeholders[i])
			}
		}
	}
}

var namePlaceholder = regexp.MustCompile(`\{(folder|path|detail|nodes)\b`)

// The web interface makes a button of whatever stands between backticks.
func TestNamesCannotPoseAsCommands(t *testing.T) {
	const forged = "`lockstep forged`"
	for code := range messages {
		r := &reason.Reason{Code: code, Path: forged, Detail: "open " + forged + ": permission denied"}
		if strings.Contains(messages[code].text+messages[code].hint, "{detail:worded}") {
			r.Detail = ""
		}
		if got := Text(r); strings.Contains(got, forged) {
			t.Errorf("code %s renders as %q", code, got)
		}
	}
}

func TestTablesDoNotOverlap(t *testing.T) {
	entries := 0
	for _, part := range tables {
		entries += len(part)
	}
	if entries != len(messages) {
		t.Errorf("the tables have %d entries for %d codes", entries, len(messages))
	}
}

func TestText(t *testing.T) {
	queued := func(n int, nodes ...string) *reason.Reason {
		return &reason.Reason{Code: reason.ChangesQueued, Count: n, Cause: &reason.Reason{Code: reason.NodesOffline, Nodes: nodes}}
	}
	paused := &reason.Reason{Code: reason.FolderProblem, Cause: reason.New(reason.Paused)}
	for _, tt := range []struct {
		reason *reason.Reason
		want   string
	}{
		{nil, ""},
		{queued(2, "desktop"), `2 local changes are queued because "desktop" is offline`},
		{queued(1, "a", "b"), `1 local change is queued because "a" and "b" are offline`},
		{queued(1200, "a", "b", "c", "d", "e"), `1,200 local changes are queued because "a", "b", "c" and 2 more are offline`},
		{paused.InFolder("docs"), "docs: syncing is paused on this machine; resume it with `lockstep folder resume docs`"},
		{&reason.Reason{Code: reason.Other, Detail: "{count}\nsecond line"}, "{count}; second line"},
		{&reason.Reason{Code: reason.CommitNoQuorum, Detail: "tag", Nodes: []string{"a", "b"}}, "tag: too few machines are online"},
		{&reason.Reason{Code: reason.FolderRemoved, Folder: "docs", Path: "/docs"}, `folder "docs" was removed from Lockstep on all machines; its files remain at /docs`},
		{&reason.Reason{Code: reason.SnapshotCorrupt, Time: time.Date(2026, 3, 4, 5, 6, 7, 0, time.Local)}, "2026-03-04 05:06: a Raft snapshot was corrupt and is being replaced"},
		{
			&reason.Reason{Code: reason.VersionsAffected, Detail: "a, b", Cause: &reason.Reason{Code: reason.ChunksMissing, Count: 1200, Total: 1203}},
			"corrupt packs were found: 3 chunks were recovered and 1200 are not on any online member; they will be fetched when a member that has them comes online; affected versions include a, b",
		},
		{reason.New("future_code"), "future_code"},
	} {
		if got := Text(tt.reason); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestAdviceWithoutQuorum(t *testing.T) {
	one := &reason.Reason{Code: reason.StartVoters, Nodes: []string{"a"}, Count: 1}
	either := &reason.Reason{Code: reason.StartSomeVoters, Nodes: []string{"a", "b"}, Count: 1}
	for _, tt := range []struct {
		code   reason.Code
		voters *reason.Reason
		want   string
	}{
		{reason.CommitNotProposed, nil, "nothing was changed; try again when enough machines are online"},
		{reason.CommitNotProposed, one, `nothing was changed; switch on or reconnect "a" and try again; ` +
			"if it is gone for good, run `lockstep recover` to carry on without it"},
		{reason.JoinUnavailable, either, "nothing was changed and the token is still valid; " +
			`switch on or reconnect "a" or "b" and try again; ` +
			"if they are gone for good, run `lockstep recover` on a remaining machine to carry on without them"},
	} {
		if got := Advice(reason.Errorf(tt.code, "refused").WithVoters(tt.voters)); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
