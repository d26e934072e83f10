package peers

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestProblemsAreBoundedAndSanitized(t *testing.T) {
	t.Parallel()
	text := "\x1b[2J\n\u202e\xff" + strings.Repeat("<é", 200) + ": permission denied"
	p := Problems{Error: text, Blocked: 9, Held: -1}
	for i := range p.Sample {
		p.Sample[i] = PathProblem{text, text}
	}
	var sent Heartbeat
	for i := range 2 * maxSampledFolders {
		sent.Folders = append(sent.Folders, FolderState{Folder: id.Folder{byte(i + 1)}, Problems: p})
	}
	data, err := json.Marshal(sent)
	if err != nil {
		t.Fatal(err)
	}
	h, err := decodeHeartbeat(id.Node{1}, data)
	if err != nil {
		t.Fatal(err)
	}
	first := h.Folders[0].Problems
	for _, s := range []string{first.Error, first.Sample[0].Path, first.Sample[SampleSize-1].Reason} {
		if len(s) > maxText || !utf8.ValidString(s) || strings.ContainsAny(s, "\x1b\n\u202e") || !strings.HasSuffix(s, "permission denied") {
			t.Errorf("received text %q", s)
		}
	}
	if got := h.Folders[maxSampledFolders].Problems; got != (Problems{Blocked: 9}) {
		t.Errorf("got %+v beyond the limit, want only the count", got)
	}
	if !h.normalized().same(h) {
		t.Error("normalizing twice changed the heartbeat")
	}
}

func TestWaitingPathsAreBoundedAndSanitized(t *testing.T) {
	folders := make([]FolderState, maxSampledFolders+1)
	folders[0].Problems.Error = "halted"
	for i := 1; i < len(folders); i++ {
		folders[i].Saves.WaitingSample[0].Path = "a\x1b"
	}
	limitProblems(folders)
	if got := folders[1].Saves.WaitingSample[0].Path; got != "a\uFFFD" {
		t.Errorf("the path is %q", got)
	}
	if got := folders[maxSampledFolders].Saves.WaitingSample[0].Path; got != "" {
		t.Errorf("a folder beyond the limit lists %q", got)
	}
}
