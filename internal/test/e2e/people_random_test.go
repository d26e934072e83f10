package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Two people use the browser's API on their own folders and a shared one. Directories are renamed behind their backs,
// replies are lost, and the server is killed. After each request, the folders must be as if it had been applied once.
// LOCKSTEP_SEED reproduces the random choices, but not the timing.
func TestPeopleRandom(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	seed := envInt(t, "LOCKSTEP_SEED", 1)
	t.Logf("reproduce with LOCKSTEP_SEED=%d", seed)
	h := newPeopleStorm(t, uint64(seed))
	actions := []func(housemate){h.makeDirectory, h.create, h.create, h.edit, h.move, h.move, h.duplicate, h.remove, h.moveByMistake}
	for step := range envInt(t, "LOCKSTEP_STEPS", 150) {
		h.step = step
		actions[h.rnd.IntN(len(actions))](h.people[h.rnd.IntN(2)])
		h.checkFolders()
		if t.Failed() {
			t.FailNow()
		}
	}
	for _, secret := range h.secrets {
		h.checkWithdrawn(secret)
	}
}

// housemate is a person with a paired browser. Their own folder has their name.
type housemate struct {
	siteUser
	name string
}

// modelEntry is a file or a directory as it should be. A folder's root has no parent, and the folder's name.
type modelEntry struct {
	parent     *modelEntry
	name, text string
	isDir      bool
	// id is what the server has last said.
	id string
}

func (e *modelEntry) folder() string {
	if e.parent == nil {
		return e.name
	}
	return e.parent.folder()
}

func (e *modelEntry) path() string {
	if e.parent == nil {
		return ""
	}
	return path.Join(e.parent.path(), e.name)
}

func (e *modelEntry) isWithin(dir *modelEntry) bool {
	if e == nil {
		return false
	}
	return e == dir || e.parent.isWithin(dir)
}

// withdrawal is a file whose move to the shared folder was undone.
type withdrawal struct {
	other    housemate
	name, id string
	revision uint64 // one in which the shared folder had it
}

type peopleStorm struct {
	t       *testing.T
	server  linkOwner
	rnd     *rand.Rand
	people  [2]housemate
	entries []*modelEntry
	secrets []withdrawal
	step    int
	names   int
}

func newPeopleStorm(t *testing.T, seed uint64) *peopleStorm {
	h := &peopleStorm{t: t, server: newLinkOwner(t, testContext(t, 15*time.Minute), nil), rnd: rand.New(rand.NewPCG(seed, 0))}
	h.entries = []*modelEntry{{name: folderName, isDir: true}}
	h.server.expectWords(0, "machine set a server=true")
	for i, name := range []string{"sam", "kim"} {
		h.server.expectWords(0, "person add "+name+" --write "+folderName)
		out := lockstep(t, h.server.ctx, h.server.node, 0, "device", "add", "phone", "--person", name, "--json")
		pairing := decode[api.Pairing](t, out.Stdout)
		h.people[i] = housemate{h.server.signUp(pairing.URL, "pair", map[string]string{"code": pairing.Code}), name}
		h.entries = append(h.entries, &modelEntry{name: name, isDir: true})
	}
	return h
}

func (h *peopleStorm) other(p housemate) housemate {
	if p.name == h.people[0].name {
		return h.people[1]
	}
	return h.people[0]
}

func (h *peopleStorm) newName(prefix string) string {
	h.names++
	return fmt.Sprintf("%s-%04d", prefix, h.names)
}

// pick returns a random entry that p can see and that matches, or nil.
func (h *peopleStorm) pick(p housemate, matches func(*modelEntry) bool) *modelEntry {
	choices := slices.DeleteFunc(slices.Clone(h.entries), func(e *modelEntry) bool {
		return e.folder() == h.other(p).name || !matches(e)
	})
	if len(choices) == 0 {
		return nil
	}
	return choices[h.rnd.IntN(len(choices))]
}

func isModelDir(e *modelEntry) bool  { return e.isDir }
func isModelFile(e *modelEntry) bool { return !e.isDir }

// pickSelection returns up to three entries of one directory.
func (h *peopleStorm) pickSelection(p housemate) (selection []*modelEntry, items []api.ArrangeItem) {
	first := h.pick(p, func(e *modelEntry) bool { return e.parent != nil })
	if first == nil {
		return nil, nil
	}
	for _, e := range h.entries[slices.Index(h.entries, first):] {
		if e.parent == first.parent && len(selection) < 3 {
			selection = append(selection, e)
			items = append(items, api.ArrangeItem{ID: e.id})
		}
	}
	return selection, items
}

// renameBehind has the other person rename the nearest shared directory above or at e, which p does not notice.
func (h *peopleStorm) renameBehind(p housemate, e *modelEntry) {
	if !e.isDir {
		e = e.parent
	}
	if e.parent == nil || e.folder() != folderName || h.rnd.IntN(2) == 0 {
		return
	}
	e.name = h.newName("renamed")
	items := []api.ArrangeItem{{ID: e.id, Name: api.RawPath(e.name)}}
	h.send(h.other(p), "arrange", map[string]any{"action": "move", "folder": folderName, "items": items}, folderName)
}

func (h *peopleStorm) add(p housemate, dir *modelEntry, e *modelEntry) {
	h.renameBehind(p, dir)
	request := map[string]any{"folder": dir.folder(), "action": "save", "in": dir.id, "path": e.name, "text": e.text}
	if e.isDir {
		request["action"] = "mkdir"
	}
	h.send(p, "change", request, dir.folder())
	e.parent = dir
	h.entries = append(h.entries, e)
}

func (h *peopleStorm) makeDirectory(p housemate) {
	h.add(p, h.pick(p, isModelDir), &modelEntry{name: h.newName("dir"), isDir: true})
}

func (h *peopleStorm) create(p housemate) {
	h.add(p, h.pick(p, isModelDir), &modelEntry{name: h.newName("file"), text: h.newName("text")})
}

func (h *peopleStorm) edit(p housemate) {
	file := h.pick(p, isModelFile)
	if file == nil {
		return
	}
	target := fmt.Sprintf(`{"target":{"folder":%q,"entry":%q},"rev":{"kind":"head"}}`, file.folder(), file.id)
	opened := decode[struct{ Version string }](h.t, p.call(200, "link", target))
	file.text = h.newName("text")
	request := map[string]any{"folder": file.folder(), "action": "save", "path": file.path(), "base": opened.Version, "text": file.text}
	h.renameBehind(p, file)
	if h.send(p, "change", request, file.folder()).Conflict {
		h.t.Errorf("step %d: the only save of %s is a conflict", h.step, file.path())
	}
}

func (h *peopleStorm) move(p housemate) {
	selection, items := h.pickSelection(p)
	if selection == nil {
		return
	}
	from := selection[0].parent
	to := h.pick(p, func(e *modelEntry) bool { return e.isDir && e != from && !slices.ContainsFunc(selection, e.isWithin) })
	h.renameBehind(p, from)
	h.renameBehind(p, to)
	h.moveTo(p, from.folder(), items, to)
	for _, e := range selection {
		e.parent = to
	}
}

func (h *peopleStorm) moveTo(p housemate, folder string, items []api.ArrangeItem, to *modelEntry) changeAnswer {
	target := api.Target{Folder: to.folder(), Entry: to.id}
	return h.send(p, "arrange", map[string]any{"action": "move", "folder": folder, "items": items, "to": target}, folder, to.folder())
}

func (h *peopleStorm) duplicate(p housemate) {
	file := h.pick(p, isModelFile)
	if file == nil {
		return
	}
	made := &modelEntry{parent: h.pick(p, isModelDir), name: h.newName("copy"), text: file.text}
	h.renameBehind(p, file)
	h.send(p, "arrange", map[string]any{
		"action": "copy", "folder": file.folder(), "items": []api.ArrangeItem{{ID: file.id, Name: api.RawPath(made.name)}},
		"to": api.Target{Folder: made.folder(), Entry: made.parent.id},
	}, made.folder())
	h.entries = append(h.entries, made)
}

// remove deletes a selection, and often takes that back.
func (h *peopleStorm) remove(p housemate) {
	selection, items := h.pickSelection(p)
	if selection == nil {
		return
	}
	dir := selection[0].parent
	removal := h.send(p, "arrange", map[string]any{"action": "remove", "folder": dir.folder(), "items": items}, dir.folder())
	h.renameBehind(p, dir)
	if h.rnd.IntN(3) > 0 {
		h.undo(p, removal, dir.folder())
		return
	}
	h.entries = slices.DeleteFunc(h.entries, func(e *modelEntry) bool { return slices.ContainsFunc(selection, e.isWithin) })
}

func (h *peopleStorm) undo(p housemate, done changeAnswer, changed ...string) {
	rev := api.Rev{Kind: api.RevNumber, Number: done.Revision}
	h.send(p, "undo", map[string]any{"target": api.Target{Folder: done.Folder}, "rev": rev}, changed...)
}

// moveByMistake moves a new private file to the shared folder, and takes that back.
func (h *peopleStorm) moveByMistake(p housemate) {
	secret := &modelEntry{name: h.newName("secret"), text: h.newName("confession")}
	h.add(p, h.pick(p, func(e *modelEntry) bool { return e.isDir && e.folder() == p.name }), secret)
	h.checkFolders()
	to := h.pick(p, func(e *modelEntry) bool { return e.isDir && e.folder() == folderName })
	moved := h.moveTo(p, p.name, []api.ArrangeItem{{ID: secret.id}}, to)
	shown := h.list(h.other(p), folderName)
	withdrawn := withdrawal{h.other(p), secret.name, shown.byPath()[path.Join(to.path(), secret.name)].ID, shown.Revision}
	if withdrawn.id == "" {
		h.t.Fatalf("step %d: %s has not arrived", h.step, secret.name)
	}
	h.renameBehind(p, to)
	h.undo(p, moved, p.name, folderName)
	h.checkWithdrawn(withdrawn)
	h.secrets = append(h.secrets, withdrawn)
	// Delete it, or a later step could share it on purpose.
	h.send(p, "arrange", map[string]any{"action": "remove", "folder": p.name, "items": []api.ArrangeItem{{ID: secret.id}}}, p.name)
	h.entries = slices.DeleteFunc(h.entries, func(e *modelEntry) bool { return e == secret })
}

// checkWithdrawn has the other person look for the file in every way that the pages offer.
func (h *peopleStorm) checkWithdrawn(w withdrawal) {
	top := api.Target{Folder: folderName}
	byID := api.Target{Folder: folderName, Entry: w.id}
	then := api.Rev{Kind: api.RevNumber, Number: w.revision}
	for _, look := range []struct {
		operation string
		request   map[string]any
		mustFail  bool
	}{
		{"browse", map[string]any{"target": top, "recursive": true, "deleted": true}, false},
		{"browse", map[string]any{"target": top, "recursive": true, "rev": then}, false},
		{"find", map[string]any{"query": "secret", "folder": folderName}, false},
		{"recent", map[string]any{"folder": folderName}, false},
		{"log", map[string]any{"target": top, "sample": 10}, false},
		{"show", map[string]any{"target": top, "rev": then}, false},
		{"undelete", map[string]any{"target": top, "all": true, "dry_run": true}, false},
		{"rollback", map[string]any{"target": top, "rev": then, "dry_run": true}, false},
		{"link", map[string]any{"target": byID, "rev": then}, true},
		{"share/link", map[string]any{"target": byID, "rev": then}, true},
	} {
		status, answer, err := h.post(h.server.ctx, w.other, look.operation, look.request)
		must(h.t, err)
		isOffered := look.mustFail && status == http.StatusOK
		if isOffered || strings.Contains(answer, w.name) {
			h.t.Errorf("step %d: %s %v shows the withdrawn %s: %.600s", h.step, look.operation, look.request, w.name, answer)
		}
	}
}

// changeAnswer has the fields of all answers to changes.
type changeAnswer struct {
	Folder, Version string
	Revision        uint64
	Conflict        bool
	Done            int
	Result          struct{ Revision uint64 }
}

// send makes a request whose first attempt may go wrong, and then repeats it as a page would. It checks that the answers
// agree, and that each of the changed folders has got one revision.
func (h *peopleStorm) send(p housemate, operation string, request map[string]any, changed ...string) changeAnswer {
	h.t.Helper()
	request["key"] = h.newName("key")
	before := map[string]uint64{}
	for _, folder := range changed {
		before[folder] = h.list(p, folder).Revision
	}
	mishap, first := h.attemptWithMishap(p, operation, request)
	what := fmt.Sprintf("step %d: %s's %s %+v, after %s", h.step, p.name, operation, request, mishap)
	h.t.Log(what)
	var answer string
	eventually(h.t, h.server.ctx, "the server answers", func() bool {
		status, body, err := h.post(h.server.ctx, p, operation, request)
		if err == nil && status != http.StatusOK && status != http.StatusServiceUnavailable {
			h.t.Fatalf("%s: got %d %s", what, status, body)
		}
		answer = body
		return status == http.StatusOK
	})
	got := decode[changeAnswer](h.t, answer)
	if earlier := <-first; earlier != "" && decode[changeAnswer](h.t, earlier) != got {
		h.t.Errorf("%s: the answer %s differs from the first, %s", what, answer, earlier)
	}
	if got.Revision == 0 && got.Result.Revision == 0 {
		h.t.Errorf("%s: the answer %s names no revision", what, answer)
	}
	for folder, revision := range before {
		if now := h.list(p, folder).Revision; now != revision+1 {
			h.t.Errorf("%s: %s went from revision %d to %d", what, folder, revision, now)
		}
	}
	return got
}

// attemptWithMishap begins a request. first gives its answer, which is empty unless it has succeeded.
func (h *peopleStorm) attemptWithMishap(p housemate, operation string, request map[string]any) (mishap string, first <-chan string) {
	ctx, hangUp := context.WithCancel(h.server.ctx)
	answers := make(chan string, 1)
	go func() {
		defer hangUp()
		status, answer, _ := h.post(ctx, p, operation, request)
		if status != http.StatusOK {
			answer = ""
		}
		answers <- answer
	}()
	delay := time.Duration(h.rnd.IntN(12_000)) * time.Microsecond
	switch h.rnd.IntN(8) {
	case 0:
		time.Sleep(delay)
		must(h.t, h.server.node.Kill())
		must(h.t, h.server.node.Start(h.server.ctx))
		h.server.expectWords(0, "wait")
		return "a kill", answers
	case 1, 2:
		time.Sleep(delay)
		hangUp()
		return "a hang-up", answers
	case 3, 4:
		return "a request that is still running", answers
	}
	answers <- <-answers
	return "a lost reply", answers
}

func (h *peopleStorm) post(ctx context.Context, p housemate, operation string, request any) (status int, answer string, _ error) {
	body, err := json.Marshal(request)
	if err != nil {
		return 0, "", err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, p.origin+"/api/v1/"+operation, bytes.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	r.Close = true // The server may be restarted.
	r.Header.Set("Authorization", "Bearer "+p.Token)
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, "", err
	}
	return response.StatusCode, string(data), nil
}

type wholeListing struct {
	Revision uint64
	Items    []api.ListEntry
}

func (l wholeListing) byPath() map[string]api.ListEntry {
	all := map[string]api.ListEntry{}
	for _, e := range l.Items {
		all[e.Path] = e
	}
	return all
}

func (h *peopleStorm) list(p housemate, folder string) wholeListing {
	return decode[wholeListing](h.t, p.call(200, "browse", fmt.Sprintf(`{"target":{"folder":%q},"recursive":true,"limit":1000}`, folder)))
}

// checkFolders compares the server with the model, and gives the model the entries' IDs.
func (h *peopleStorm) checkFolders() {
	h.t.Helper()
	sam, kim := h.people[0], h.people[1]
	for folder, reader := range map[string]housemate{folderName: sam, sam.name: sam, kim.name: kim} {
		unexpected := h.list(reader, folder).byPath()
		for _, e := range h.entries {
			if e.parent == nil || e.folder() != folder {
				continue
			}
			found, exists := unexpected[e.path()]
			hasText := e.isDir || found.Content == id.Sum([]byte(e.text)).String()
			if !exists || !hasText {
				h.t.Errorf("step %d: %s:%s should have %q, but is %+v", h.step, folder, e.path(), e.text, found)
			}
			e.id = found.ID
			delete(unexpected, e.path())
		}
		if len(unexpected) > 0 {
			h.t.Errorf("step %d: %s also has %q", h.step, folder, slices.Sorted(maps.Keys(unexpected)))
		}
	}
}
