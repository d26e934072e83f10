package render

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/test/shelltest"
)

func TestEveryCodeRenders(t *testing.T) {
	for _, code := range reason.Codes() {
		for _, count := range []int{1, 2} {
			r := &reason.Reason{Code: code, Count: count, Detail: "detail"}
			if got := ForTerminal(r); strings.ContainsAny(got, "{}\n") {
				t.Errorf("code %s with count %d renders as %q", code, count, got)
			}
			if got := Advice(reason.Errorf(r, "failed")); strings.ContainsAny(got, "{}\n") {
				t.Errorf("code %s with count %d has the advice %q", code, count, got)
			}
		}
	}
}

func TestAdviceSuitsEachSystem(t *testing.T) {
	for _, system := range []string{"linux", "darwin", "windows"} {
		for _, code := range reason.Codes() {
			m, _ := code.MessageOn(system)
			text := expand(m.Text+"; "+m.Singular+"; "+m.Advice, &reason.Reason{Code: code, Detail: "detail"})
			if strings.ContainsAny(text, "{}\n") {
				t.Errorf("on %s, code %s renders as %q", system, code, text)
			}
			if word := shelltest.ForeignWord(system, text); word != "" {
				t.Errorf("on %s, code %s names %s: %q", system, code, word, text)
			}
		}
	}
}

func TestAdviceNamesTheSettingsOfEachSystem(t *testing.T) {
	for _, tt := range []struct {
		kind         reason.Kind
		system, want string
	}{
		{reason.ScanDenied, "linux", "chmod"},
		{reason.ScanDenied, "windows", "Properties > Security"},
		{reason.PermissionDenied, "windows", "Controlled folder access"},
		{reason.RootDenied, "darwin", "Privacy & Security > Files and Folders"},
		{reason.NoRoute, "darwin", "Privacy & Security > Local Network"},
	} {
		if m, _ := tt.kind.Code().MessageOn(tt.system); !strings.Contains(m.Advice, tt.want) {
			t.Errorf("on %s, code %s has the advice %q, which lacks %q", tt.system, tt.kind.Code(), m.Advice, tt.want)
		}
	}
}

// optionalFields has the placeholders that need no parameter, with the fields that each may read.
var optionalFields = map[string][]string{
	"folder": {"folder", "title"}, // Reason.InFolder adds the folder to any reason.
	"author": {"nodes"},
	"maker":  {"nodes"},
	"when":   {"nodes", "time"},
	"copy":   {"time"},
	"pause":  {"folder", "time"},
	"voters": {"nodes", "count"},
}

// Without its parameter, a placeholder would silently show a zero or an empty name.
func TestPlaceholdersMatchParameters(t *testing.T) {
	for _, code := range reason.Codes() {
		m, _ := code.Message()
		declared := code.WordedFields()
		used := []string{"cause"} // Hint falls back on the advice of the cause.
		templates := sentencesOf(m, true)
		for _, a := range m.Actions {
			templates = append(templates, valuesOf(a)...)
		}
		for _, p := range placeholder.FindAllString(strings.Join(templates, " "), -1) {
			name, _, _ := strings.Cut(strings.Trim(p, "{}"), ":")
			if fields, optional := optionalFields[name]; optional {
				used = append(used, fields...)
				continue
			}
			used = append(used, name)
			if !slices.Contains(declared, name) {
				t.Errorf("code %s has the placeholder %s, which names no parameter", code, p)
			}
		}
		for _, field := range declared {
			if !slices.Contains(used, field) {
				t.Errorf("code %s does not use its parameter in the field %q; remove it, or mark it as unworded", code, field)
			}
		}
	}
}

// valuesOf returns the templates of a's arguments.
func valuesOf(a action.Action) (values []string) {
	a.Fill(func(value string) string {
		values = append(values, value)
		return value
	})
	return values
}

// sentencesOf returns the templates of m that are shown as prose. With forTerminal, they include those that browsers
// leave out.
func sentencesOf(m reason.Message, forTerminal bool) []string {
	texts := []string{m.Text, m.Singular, m.Advice, m.OnWindows, m.OnMacOS}
	for _, a := range m.Actions {
		if forTerminal || a.Command != "" {
			texts = append(texts, a.Label, a.Lead, a.Place)
			texts = append(texts, a.Machines...)
		}
	}
	return texts
}

func TestSentencesNameNoCommands(t *testing.T) {
	commandOrFlag := regexp.MustCompile("(^|`|run |: )lockstep [a-z-]|(^|[ `(])--[a-z]")
	for _, code := range reason.Codes() {
		m, _ := code.Message()
		for _, text := range sentencesOf(m, false) {
			if commandOrFlag.MatchString(text) {
				t.Errorf("code %s names a command or a flag, which belongs in an action: %q", code, text)
			}
		}
		// Only the values of an action are quoted for the shell.
		for _, text := range sentencesOf(m, true) {
			for i, part := range strings.Split(text, "`") {
				if isCode := i%2 == 1; isCode && placeholder.MatchString(part) {
					t.Errorf("code %s has a placeholder in `%s`; use action.Shell", code, part)
				}
			}
		}
	}
}

func TestEveryActionIsSafeWithHostileNames(t *testing.T) {
	for _, name := range shelltest.HostileNames {
		var lines []string
		var placeholders []int
		for _, code := range reason.Codes() {
			m, _ := code.Message()
			// Package action leaves out a hostile name of a folder, because no folder can have it.
			r := &reason.Reason{Code: code, Folder: "docs", Title: name, Path: name, Device: name, Detail: name, Nodes: []string{name}}
			for i, a := range OwnActions(r) {
				if strings.HasPrefix(a.Command, "lockstep ") {
					lines = append(lines, a.Command)
					values := strings.Join(valuesOf(m.Actions[i]), " ")
					placeholders = append(placeholders, len(namePlaceholder.FindAllString(values, -1)))
				}
			}
		}
		for i, args := range shelltest.Run(t, lines) {
			if got := strings.Count(strings.Join(args, "\x00"), name); got != placeholders[i] {
				t.Errorf("%s runs %q, which has the name %d times instead of %d", lines[i], args, got, placeholders[i])
			}
		}
	}
}

var namePlaceholder = regexp.MustCompile(`\{(path|device|detail|nodes)\b`)

// Users take whatever stands between backticks for a command that Lockstep suggests.
func TestNamesCannotPoseAsCommands(t *testing.T) {
	const forged = "`lockstep forged`"
	for _, code := range reason.Codes() {
		r := &reason.Reason{Code: code, Path: forged, Device: forged, Detail: "open " + forged + ": permission denied"}
		if m, _ := code.Message(); strings.Contains(m.Text+m.Advice, "{detail:worded}") {
			r.Detail = ""
		}
		if got := Text(r); strings.Contains(got, forged) {
			t.Errorf("code %s renders as %q", code, got)
		}
	}
}

func TestText(t *testing.T) {
	queued := func(n int, nodes ...string) *reason.Reason {
		return reason.ChangesQueued(n, reason.NodesOffline(nodes))
	}
	paused := reason.FolderProblem("", &reason.Reason{Code: reason.Paused.Code()})
	for _, tt := range []struct {
		reason *reason.Reason
		want   string
	}{
		{nil, ""},
		{queued(2, "desktop"), `2 local changes are queued because "desktop" is offline`},
		{queued(1, "a", "b"), `1 local change is queued because "a" and "b" are offline`},
		{queued(1200, "a", "b", "c", "d", "e"), `1,200 local changes are queued because "a", "b", "c" and 2 more are offline`},
		{paused.InFolder("docs"), "docs: syncing is paused on this machine; run `lockstep folder resume docs`"},
		{&reason.Reason{Code: reason.Paused.Code(), Cause: reason.AllPaused()}, "syncing is paused on this machine; run `lockstep resume`"},
		{reason.Other("{count}\nsecond line"), "{count}; second line"},
		{reason.Sayingf("%s is gone", "`a`").WithHint("look for it"), `\x60a\x60 is gone; look for it`},
		{reason.Saying("it waits", action.ResumeFolder(reason.ThisFolder)).InFolder("docs"), "it waits; run `lockstep folder resume docs`"},
		{reason.FolderRemoved("docs", "/docs"), `folder "docs" was removed from Lockstep on all machines; its files remain at /docs`},
		{reason.Paused("docs", time.Date(2026, 3, 4, 5, 6, 7, 0, time.Local)), "syncing is paused on this machine until 2026-03-04 05:06; run `lockstep folder resume docs`"},
		{
			&reason.Reason{Code: reason.VersionsAffected.Code(), Cause: reason.ChunksMissing(1200, 1203), Detail: "a, b"},
			"corrupt packs were found: 1200 chunks are not on any online member, and will be fetched when one that has them comes online (3 recovered); affected versions include a, b",
		},
		{reason.ChunksMissing(1, 2), "corrupt packs were found: 1 chunk is not on any online member, and will be fetched when one that has it comes online (1 recovered)"},
		{reason.New("future_code"), "future_code"},
	} {
		if got := ForTerminal(tt.reason); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestAdviceWithoutQuorum(t *testing.T) {
	one := reason.VotersAwaited([]string{"a"}, 1)
	either := reason.VotersAwaited([]string{"a", "b"}, 1)
	for _, tt := range []struct {
		failure *reason.Reason
		voters  *reason.Reason
		want    string
	}{
		{reason.CommitNotProposed(), nil, "nothing was changed; try again when enough machines are online"},
		{reason.CommitNotProposed(), one, `nothing was changed; switch on or reconnect "a" and try again`},
		{reason.CommitNotProposed(), reason.UpgradeOtherNodes([]string{"a"}), `nothing was changed; upgrade Lockstep on "a" and try again`},
		{reason.CommitNotProposed().WithHint("the token is still valid"), either, "the token is still valid; " +
			`switch on or reconnect "a" or "b" and try again`},
	} {
		if got := Advice(reason.Errorf(tt.failure, "refused").WithVoters(tt.voters)); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestWindowsPathsKeepTheirBackslashes(t *testing.T) {
	for path, want := range map[string]string{
		`C:\Users\sam\Documents`: `"C:\Users\sam\Documents"`,
		`\\nas\photos`:           `"\\nas\photos"`,
		`/home/sam/a\b`:          `"/home/sam/a\\b"`,
	} {
		if got := Message(reason.RootDenied(path)); !strings.Contains(got, want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
}

// The CLI puts reasons into words itself, so it must receive their advice.
func TestAdviceReachesClients(t *testing.T) {
	sent := reason.Saying("it waits", action.ResumeFolder("docs")).WithHint("be patient")
	data, err := json.Marshal(sent)
	if err != nil {
		t.Fatal(err)
	}
	var received reason.Reason
	if err := json.Unmarshal(data, &received); err != nil {
		t.Fatal(err)
	}
	if got, want := ForTerminal(received.InFolder("docs")), "it waits; be patient; run `lockstep folder resume docs`"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
