package gateway_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestSaveKeepsHistoryAndLinks(t *testing.T) {
	t.Parallel()
	m := newMachine(t).start("")
	l := m.writer()
	// F is the file that the program saves.
	for file, steps := range map[string]string{
		"keeweb":  "PUT F.tmp; MOVE F.tmp F",
		"keepass": "PUT F.tmp; DELETE F; MOVE F.tmp F",
		"excel":   "PUT ~$F; EMPTY A1; PUT A1; MOVE F B2.tmp; MOVE A1 F; DELETE B2.tmp; DELETE ~$F",
		"vim":     "PUT .F.swp; EMPTY 4913; DELETE 4913; MOVE F F~; EMPTY F; PUT F; DELETE F~; DELETE .F.swp",
	} {
		l.want(201, "PUT", file, file+" 0")
		target := api.Target{Folder: "docs", Rel: api.RawPath(file)}
		link, err := api.OpShareLink.Call(m.ctx, m.api, api.ShareLinkRequest{Target: target, Name: file})
		must(t, err)
		visitor := login{m, api.ShareInvitation{URL: link.URL}}
		for _, content := range []string{file + " 1", file + " 2"} {
			for step := range strings.SplitSeq(strings.ReplaceAll(steps, "F", file), "; ") {
				l.step(strings.Fields(step), content)
			}
		}
		if got := visitor.want(200, "GET", "?download", "").body; got != file+" 2" {
			t.Errorf("%s: the link shows %.40q", file, got)
		}
		var actions []string
		_, err = api.OpLog.Call(m.ctx, m.api, api.LogRequest{Target: target}, func(e api.LogEntry) error {
			actions = append(actions, e.Version.Action)
			return nil
		})
		must(t, err)
		if !slices.Equal(actions, []string{"modify", "modify", "create"}) {
			t.Errorf("%s: the log has %v", file, actions)
		}
		m.settle()
		undo := api.UndoRequest{Target: api.Target{Folder: "docs"}}
		result, err := api.OpUndo.Call(m.ctx, m.api, undo, func(api.RollbackChange) error { return nil })
		must(t, err)
		if result.Changes != 1 {
			t.Errorf("%s: the undo made %d changes", file, result.Changes)
		}
		m.wantFile(file, file+" 1")
		if got := visitor.want(200, "GET", "?download", "").body; got != file+" 1" {
			t.Errorf("%s: after the undo, the link shows %.40q", file, got)
		}
	}
}

// step sends one request of a save. EMPTY is a PUT without content.
func (l login) step(words []string, content string) {
	l.t.Helper()
	var got answer
	switch words[0] {
	case "PUT":
		got = l.do("PUT", words[1], content)
	case "EMPTY":
		got = l.do("PUT", words[1], "")
	case "MOVE":
		got = l.do("MOVE", words[1], "", "Destination: "+l.URL+words[2])
	default:
		got = l.do(words[0], words[1], "")
	}
	if got.status >= 300 {
		l.t.Fatalf("%v: got %d", words, got.status)
	}
}
