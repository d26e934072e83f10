package node

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// makeConflict creates a file in p's folder, and edits that version twice: first p does, and then other.
func (p prober) makeConflict(other prober, path, base, first, second string) {
	p.t.Helper()
	const save = `{"folder": "$folder", "action": "save", "path": %q, "text": %q, "base": %q}`
	version := p.field("version", "change", fmt.Sprintf(save, path, base, ""))
	p.field("version", "change", fmt.Sprintf(save, path, first, version))
	other.field("version", "change", fmt.Sprintf(save, path, second, version))
}

// inDocs returns a person's new browser and app, for the folder docs.
func (f *appFixture) inDocs(person string) prober {
	return prober{davApp: f.addApp(person, "pc"), token: f.addBrowser(person, "phone"), folder: "docs", root: "docs/"}
}

// answer makes a request that must work, and decodes its answer into result.
func (p prober) answer(result any, operation, body string) {
	p.t.Helper()
	got := p.post(operation, body)
	if got.status != 200 {
		p.t.Fatalf("%s %s: got %d %s", operation, body, got.status, got.body)
	}
	p.must(json.Unmarshal([]byte(got.body), result))
}

func (p prober) wantRefusal(operation, body, words string) {
	p.t.Helper()
	got := p.post(operation, body)
	if got.status < 400 || !strings.Contains(got.body, words) || strings.Contains(got.body, "lockstep") {
		p.t.Errorf("%s %s: got %d %s, want a refusal with %q", operation, body, got.status, got.body, words)
	}
}

// compare looks at a conflict, and returns the start of a request that resolves it.
func (p prober) compare(number int) (request string) {
	p.t.Helper()
	var draft struct {
		Conflict api.ConflictDetail
		State    string
	}
	p.answer(&draft, "conflicts/draft", fmt.Sprintf(`{"folder": "docs", "number": %d}`, number))
	if draft.State != "clean" {
		p.t.Errorf("the draft is %+v", draft)
	}
	return fmt.Sprintf(`{"folder": "docs", "number": %d, "if_unchanged_since": %d`, number, draft.Conflict.Revision)
}

const (
	commonText  = "a\nb\nc\n"
	samirasText = "A\nb\nc\n"
	kimsText    = "a\nb\nC\n"
)

func TestPeopleResolveConflicts(t *testing.T) {
	f := newAppFixture(t)
	samira := f.inDocs("samira")
	kim := f.inDocs("kim")
	number := 0
	for _, copies := range []string{"copy", "history"} {
		_, err := api.OpFolderSet.Call(f.ctx, f.n.api(), api.FolderSetRequest{Name: "docs", Set: map[string]string{"conflicts": copies}})
		f.must(err)
		for _, c := range []struct {
			operation, choice, want string
			setsAside               bool
		}{
			{"conflicts/resolve", `, "keep": "current"}`, samirasText, true},
			{"conflicts/resolve", `, "keep": "other"}`, kimsText, false},
			{"conflicts/resolve", `, "keep": "both"}`, samirasText, false},
			{"conflicts/merge", `}`, "A\nb\nC\n", true},
			{"conflicts/merge", fmt.Sprintf(`, "text": %q}`, samirasText), samirasText, true},
		} {
			number++
			name := fmt.Sprintf("list%d.txt", number)
			samira.makeConflict(kim, name, commonText, samirasText, kimsText)
			var session struct{ Problems []struct{ Message string } }
			kim.answer(&session, "session", `{}`)
			banner := "“" + name + "” in docs was changed by both samira (phone) and kim (phone)"
			if len(session.Problems) != 1 || !strings.HasPrefix(session.Problems[0].Message, banner) {
				t.Errorf("%s: the problems are %+v", name, session.Problems)
			}

			request := kim.compare(number) + c.choice
			before := f.headOf("docs")
			var result api.ResolveResult
			kim.answer(&result, c.operation, request)
			kim.wantRefusal(c.operation, request, "already been resolved")
			if result.State != "resolved" || result.ResolvedBy != "kim.phone" || f.headOf("docs") != before+1 {
				t.Errorf("%s: got %+v after revision %d", name, result, before)
			}
			kim.wantContent("docs/"+name, c.want)
			if result.KeptAs != "" {
				kim.wantContent("docs/"+strings.ReplaceAll(result.KeptAs, " ", "%20"), kimsText)
			}
			if restored := samira.restoreSetAside(name); restored != c.setsAside {
				t.Errorf("%s: a version was set aside: %v", name, restored)
			} else if restored {
				kim.wantContent("docs/"+name, kimsText)
			}
		}
	}
	if open := f.conflicts("docs"); len(open) != 0 {
		t.Errorf("the open conflicts are %+v", open)
	}
}

// restoreSetAside restores the version of a file that is listed as set aside, and reports whether there is one.
func (p prober) restoreSetAside(path string) bool {
	p.t.Helper()
	var log struct{ Items []api.LogEntry }
	p.answer(&log, "log", fmt.Sprintf(`{"target": {"folder": "docs", "rel": %q}}`, path))
	for _, e := range log.Items {
		if e.Version.Action != "set-aside" {
			continue
		}
		const version = `{"target": {"folder": "docs", "rel": %q}, "rev": {"kind": "number", "number": %d}}`
		p.field("url", "link", fmt.Sprintf(version, e.Version.Path, e.Version.Revision))
		p.answer(new(any), "undo", fmt.Sprintf(version, path, e.Version.Revision))
		return true
	}
	return false
}

func TestResolutionNeedsTheRightAndTheLatestVersions(t *testing.T) {
	f := newAppFixture(t)
	samira := f.inDocs("samira")
	kim := f.inDocs("kim")
	samira.makeConflict(kim, "list.txt", commonText, samirasText, kimsText)
	request := kim.compare(1)
	samira.want(204, "PUT", "docs/list.txt", "A\nb\nc\n\n\nlater\n")
	head := f.headOf("docs")
	kim.wantRefusal("conflicts/resolve", request+`, "keep": "other"}`, "has changed since")
	kim.wantRefusal("conflicts/merge", request+`, "text": "mine"}`, "has changed since")
	kim.wantRefusal("conflicts/resolve", `{"folder": "docs", "number": 1, "keep": "other"}`, "not valid")

	reader := f.device("tablet", false)
	shown, err := api.OpConflictShow.Call(f.ctx, reader, api.ConflictRequest{Folder: "docs", Number: 1})
	f.must(err)
	f.wantNoMention(shown, f.root)
	resolve := api.ResolveRequest{
		ConflictRequest: api.ConflictRequest{Folder: "docs", Number: 1}, Keep: api.KeepOther, IfUnchangedSince: shown.Revision,
	}
	_, err = api.OpConflictResolve.Call(f.ctx, reader, resolve, nil)
	f.wantStatus("a reader's resolution", err, 403)
	if f.headOf("docs") != head {
		t.Error("a refused resolution has changed the folder")
	}
}
