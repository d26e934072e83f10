package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// After a crash the server is in doubt, and gives a new fingerprint to a client that is behind.
func TestNextcloudClientUndoesNothing(t *testing.T) {
	h := newAppHome(t, 1, 5*time.Minute)
	film := strings.Repeat("film", appChunkSize/2)
	for path, content := range map[string]string{"plan.txt": "old", "trip/rome/notes.txt": "notes", "trip/film": film, "gone": "gone"} {
		h.write(h.server.Tree, path, content)
	}
	h.run(h.server, "wait")
	pc := h.addDesktop("pc")
	pc.write("untouched.txt", "untouched")
	pc.sync()

	remove := func(path string) {
		must(t, os.RemoveAll(filepath.Join(h.server.Tree, path)))
		h.run(h.server, "wait")
	}
	expectUnchanged := func(syncs int) {
		t.Helper()
		before := h.run(h.server, "log docs --json")
		for range syncs {
			pc.syncDespiteErrors()
		}
		if after := h.run(h.server, "log docs --json"); after != before {
			t.Fatalf("the client has changed the folder:\n%s", h.run(h.server, "log docs"))
		}
	}
	remove("trip")
	h.save(h.server, "plan.txt", "the new plan")
	h.stopServer(func() {})
	pc.awaitService()
	expectUnchanged(2)
	must(t, fileTexts{"plan.txt": "the new plan", "gone": "gone"}.compare("pc", readTexts(t, pc.mount())))

	t.Log("a refused file keeps version 3.7 from storing the fingerprint")
	pc.write("docs/.git/config", "refused")
	h.stopServer(func() {})
	pc.awaitService()
	expectUnchanged(2)
	remove("gone")
	expectUnchanged(4)

	t.Log("the client takes the deletion once nothing fails")
	must(t, os.RemoveAll(pc.path("docs/.git")))
	h.save(h.server, "plan.txt", "the last plan")
	must(t, fileTexts{"plan.txt": "the last plan"}.compare("the folder", h.converge()))
}

// The restore brings back a limit, so the client cannot send its files at once.
func TestNextcloudClientKeepsFilesOverARestoredLimit(t *testing.T) {
	h := newAppHome(t, 1, 10*time.Minute)
	pc := h.addDesktop("pc")
	pc.write("untouched.txt", "untouched")
	pc.sync()
	h.run(h.server, "person set sam --limit 1MB")
	restore := h.snapshot()
	h.run(h.server, "person set sam --limit 1GB")
	var films []string
	for i := range 2 {
		films = append(films, strings.Repeat(fmt.Sprint(i), (1+2*i)*appChunkSize/2))
		pc.write(fmt.Sprint("films/", i), films[i])
	}
	pc.sync()

	restore()
	must(t, h.server.Start(h.ctx))
	pc.awaitService()
	syncAndKeep := func() {
		pc.syncDespiteErrors()
		if got := len(pc.files()); got != 1+len(films) {
			t.Fatalf("the client has only %q", pc.files().paths())
		}
	}
	for range 4 {
		syncAndKeep()
	}
	h.run(h.server, "person set sam --limit 1GB")
	eventually(t, h.ctx, "the films to return", func() bool {
		syncAndKeep()
		time.Sleep(2 * time.Second) // The client waits before it tries again.
		files := h.ownFiles()
		return files.has(films[0]) && files.has(films[1])
	})
}

// Left to itself, version 35 deletes a directory that the server lacks together with the unsent work in it.
func TestNextcloudClientKeepsUnsentWorkInAMissingDirectory(t *testing.T) {
	h := newAppHome(t, 1, 5*time.Minute)
	for _, path := range []string{"trip/rome/notes.txt", "trip/rome/old.txt", "trip/oslo/old.txt", "idle/old.txt"} {
		h.save(h.server, path, "old")
	}
	pc := h.addDesktop("pc")
	pc.write("untouched.txt", "untouched")
	pc.sync()
	want := fileTexts{"trip/rome/notes.txt": "edited", "trip/rome/day/new.txt": "new"}
	for path, content := range want {
		h.write(pc.mount(), path, content)
	}
	for _, dir := range []string{"trip", "idle"} {
		must(t, os.RemoveAll(filepath.Join(h.server.Tree, dir)))
	}
	h.run(h.server, "wait")
	for range 3 {
		pc.sync()
	}
	must(t, want.compare("the folder", h.converge()))
	for _, dir := range []string{"trip/oslo", "idle"} {
		newestAppFiles{t, pc.mount()}.expectGone(dir)
		newestAppFiles{t, h.server.Tree}.expectGone(dir)
	}

	t.Log("the server forgets a directory")
	restore := h.snapshot()
	pc.write("docs/later/sent.txt", "sent")
	pc.write("docs/later/draft.txt", "draft")
	pc.sync()
	pc.write("docs/later/draft.txt", "the final text")
	pc.write("docs/later/deep/unsent.txt", "unsent")
	restore()
	must(t, h.server.Start(h.ctx))
	pc.awaitService()
	expectContents(t, "the folder", h.converge(), []string{"sent", "the final text", "unsent"})
}
