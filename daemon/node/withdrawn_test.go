package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
)

// answerTo returns all that s answers to a request with the given fields. Those that op lacks are left out.
func (f *accessFixture) answerTo(s api.Service, op *api.Operation, fields map[string]any) (string, error) {
	call := api.NewCall(op)
	for name, value := range fields {
		body, err := json.Marshal(map[string]any{name: value})
		f.must(err)
		_ = json.Unmarshal(body, call.Request) // Some requests have other types under these names.
	}
	var answer bytes.Buffer
	call.Emit = json.NewEncoder(&answer).Encode
	call.Start = func(any) io.Writer { return &answer }
	call.Body = strings.NewReader("")
	err := s.Do(f.ctx, call)
	f.must(json.NewEncoder(&answer).Encode(call.Result))
	fmt.Fprint(&answer, err)
	return answer.String(), err
}

func TestNoOperationShowsWhatIsWithdrawn(t *testing.T) {
	f := newAppFixture(t)
	samira := sessionUser{f.accessFixture, f.sessionOf(f.addBrowser("samira", "phone"))}
	kim := sessionUser{f.accessFixture, f.sessionOf(f.addBrowser("kim", "tablet"))}
	const text = "for my eyes only"
	original := saveOf("diary/diary.jpg", text)
	for _, change := range []api.DriveChange{changeOf(api.DriveMakeDirectory, "", "diary"), original} {
		change.Folder = "samira"
		_, err := api.OpDriveChange.Call(f.ctx, samira, change, strings.NewReader(text))
		f.must(err)
	}
	moved, err := api.OpDriveArrange.Call(f.ctx, samira, api.ArrangeRequest{
		Action: api.ArrangeMove, Folder: "samira", Items: []api.ArrangeItem{{Path: "diary"}}, To: docs("pub"),
	})
	f.must(err)
	arrived := uint64(f.lastCommit().Revision)
	file := kim.stat("pub/diary/diary.jpg")
	kim.wantRead(file, text)
	pinned := f.link("pub", api.ShareLinkRequest{Rev: number(arrived)})
	direct := f.link("pub/diary/diary.jpg", api.ShareLinkRequest{Rev: number(arrived)})
	_, err = api.OpShareLink.Call(f.ctx, kim, api.ShareLinkRequest{Target: docs("pub/diary")})
	f.must(err)
	between := kim.does(saveOf("later", "x"), "x").Revision
	undo := api.UndoRequest{Target: api.Target{Folder: moved.Folder}, Rev: new(number(moved.Revision))}
	_, err = api.OpUndo.Call(f.ctx, samira, undo, dropItem)
	f.must(err)
	withdrawn := uint64(f.lastCommit().Revision)

	// No request has the name, so no answer may.
	var requests []map[string]any
	for _, rev := range []any{nil, number(arrived), number(between), number(withdrawn)} {
		for _, target := range []api.Target{docs(""), docs("pub"), {Folder: "docs", Entry: file.ID}} {
			for _, deleted := range []bool{false, true} {
				requests = append(requests, map[string]any{
					"folder": "docs", "target": target, "path": target.Rel, "rev": rev, "file": file,
					"length": 100, "query": "iary", "entry": file.ID, "number": 1,
					"want": api.PhotoThumbnail, "deleted": deleted, "recursive": true, "all": true, "sample": 5, "dry_run": true,
				})
			}
		}
	}
	leaks := func(answer string) bool {
		return strings.Contains(answer, "diary") || strings.Contains(answer, text) || strings.Contains(answer, file.Hash.String())
	}
	for _, op := range api.Operations() {
		for _, request := range requests {
			answer, err := f.answerTo(kim, op, request)
			if errors.Is(err, access.ErrNotOffered) {
				break
			}
			if leaks(answer) {
				t.Errorf("%s answers %v with %s", op.Name, request, answer)
				break
			}
		}
	}
	for _, op := range []*api.Operation{api.OpList.Operation, api.OpLog.Operation, api.OpShow.Operation, api.OpFind.Operation} {
		request := map[string]any{"target": docs("pub"), "rev": number(arrived), "query": "iary"}
		if answer, _ := f.answerTo(f.n.api(), op, request); !leaks(answer) {
			t.Errorf("%s hides the file from the machine: %s", op.Name, answer)
		}
	}

	f.wantStatus("a read by ID", kim.readTo(io.Discard, file), http.StatusNotFound)
	_, err = api.OpShareLink.Call(f.ctx, kim, api.ShareLinkRequest{Target: docs("pub/diary/diary.jpg"), Rev: number(arrived)})
	f.wantStatus("a new link", err, http.StatusNotFound)
	f.wantPaths(pinned, "a, sub, sub/b")
	_, err = direct.Stat(f.ctx, "")
	f.wantStatus("an old link", err, http.StatusNotFound)
	_, err = api.OpLog.Call(f.ctx, kim, api.LogRequest{Target: docs("")}, func(e api.LogEntry) error {
		if r := e.Commit.Revision; r == arrived || r == withdrawn {
			t.Errorf("the log has the empty revision %d", r)
		}
		return nil
	})
	f.must(err)
}
