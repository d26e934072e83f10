package e2e

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// Nextcloud's real client does its everyday work. The steps share one server and one client, to be quick.
func TestNextcloudClientSyncs(t *testing.T) {
	h := newAppHome(t, 1, 5*time.Minute)
	d := h.addDesktop("pc")
	for _, step := range []struct {
		name  string
		check func(*testing.T, *appHome, *appDesktop)
	}{
		{"send and receive", checkAppSendsAndReceives},
		{"deep edit", checkAppNoticesDeepEdit},
		{"renames", checkAppRenames},
		{"conflict", checkAppKeepsBothEdits},
		{"chunks", checkAppUploadsChunks},
		{"restart between chunks", checkAppContinuesUpload},
		{"move between folders", checkAppMovesBetweenFolders},
		{"refused name", checkAppKeepsRefusedFile},
		{"read-only folder", checkAppKeepsEditsOfReader},
	} {
		t.Log(step.name)
		step.check(t, h, d)
	}
}

// expectSame checks that the client's copy of the test folder is the server's, and returns the files.
func (d *appDesktop) expectSame() fileTexts {
	d.h.t.Helper()
	d.h.run(d.h.server, "wait")
	files := readTexts(d.h.t, d.h.server.Tree)
	must(d.h.t, files.compare(d.name, readTexts(d.h.t, d.mount()).synced()))
	return files
}

func checkAppSendsAndReceives(t *testing.T, h *appHome, d *appDesktop) {
	want := fileTexts{}
	for _, name := range []string{"plain", "a+b", "100%", "%41", "#1", "two  words", "Zoë 写真", "R&D; 'x'=1"} {
		sent := "sent " + name + "/" + name + ".txt"
		received := "received " + name + "/" + name + ".txt"
		want[sent] = sent
		want[received] = received
		d.write("docs/"+sent, sent)
		h.write(h.server.Tree, received, received)
	}
	want["empty"] = ""
	d.write("docs/empty", "")
	d.write("diary.txt", diaryText)
	h.run(h.server, "wait")
	d.sync()
	must(t, want.compare("the server", d.expectSame()))
	must(t, fileTexts{"diary.txt": diaryText}.compare("the own folder", h.ownFiles()))
	for path := range want {
		expectSameTime(t, d.path("docs/"+path), treePath(h.server, path))
	}
	if again := transfers(d.sync()); len(again) > 0 {
		t.Errorf("the next sync transfers %v", again)
	}
}

// expectSameTime checks that two files have the same modification time, and that it is one from appHome.write.
func expectSameTime(t *testing.T, a, b string) {
	t.Helper()
	first, err := os.Stat(a)
	must(t, err)
	second, err := os.Stat(b)
	must(t, err)
	if !first.ModTime().Equal(second.ModTime()) || first.ModTime().Year() != 2023 {
		t.Errorf("%s has the time %v, and %s has %v", a, first.ModTime(), b, second.ModTime())
	}
}

func checkAppNoticesDeepEdit(t *testing.T, h *appHome, d *appDesktop) {
	const path = "2026/rome/day 1/notes.txt"
	h.save(h.server, path, "first")
	d.sync()
	h.save(h.server, path, "later")
	requests := d.sync()
	d.expectSame()
	if slices.ContainsFunc(requests, func(r appRequest) bool { return strings.Contains(r.path, "plain") }) {
		t.Errorf("the client looks into directories that have not changed: %v", requests)
	}
}

func checkAppRenames(t *testing.T, h *appHome, d *appDesktop) {
	d.move("docs/sent a+b/a+b.txt", "docs/2026/c+d #2 50%.txt")
	d.move("docs/sent #1", "docs/2026/Zoë #3?")
	must(t, os.Rename(treePath(h.server, "received a+b/a+b.txt"), treePath(h.server, "e+f.txt")))
	must(t, os.Rename(treePath(h.server, "received 100%"), treePath(h.server, "2026/99%")))
	h.run(h.server, "wait")
	if moved := transfers(d.sync()); len(moved) > 0 {
		t.Errorf("renames transfer %v", moved)
	}
	files := d.expectSame()
	for _, path := range []string{"2026/c+d #2 50%.txt", "2026/Zoë #3?/#1.txt", "e+f.txt", "2026/99%/100%.txt"} {
		if files[path] == "" {
			t.Errorf("%q is not among %q", path, files.paths())
		}
	}
}

func checkAppKeepsBothEdits(t *testing.T, h *appHome, d *appDesktop) {
	d.write("docs/e+f.txt", "from the desktop")
	h.save(h.server, "e+f.txt", "from the machine")
	d.sync()
	d.expectSame()
	if files := d.files(); !files.has("from the desktop") || !files.has("from the machine") {
		t.Errorf("an edit is missing from %q", files)
	}
}

func isChunk(r appRequest) bool {
	return r.method == http.MethodPut && strings.HasPrefix(r.path, "/remote.php/dav/uploads/")
}

func checkAppUploadsChunks(t *testing.T, h *appHome, d *appDesktop) {
	const name = "Zoë's film #1 + 100%.mov"
	for version := range byte(2) { // The second upload replaces a file, so it has a precondition.
		d.write("docs/"+name, string(randomBytes(version, 2*appChunkSize+1)))
		if requests := d.sync(); !slices.ContainsFunc(requests, isChunk) {
			t.Errorf("the client sends no chunks: %v", requests)
		}
		d.expectSame()
		expectSameTime(t, d.path("docs/"+name), treePath(h.server, name))
	}
}

func checkAppContinuesUpload(t *testing.T, h *appHome, d *appDesktop) {
	const size = 3*appChunkSize + 1000
	d.write("docs/long.mov", string(randomBytes(3, size)))
	ctx, killClient := context.WithCancel(h.ctx)
	defer killClient()
	chunks := 0
	d.setIntercept(func(r *http.Request) bool {
		if r.Method == http.MethodPut {
			chunks++
		}
		if chunks > 1 {
			killClient() // If it saw the failure, it would leave the file alone for a while.
		}
		return chunks > 1
	})
	d.takeRequests()
	if d.trySync(ctx) == nil {
		t.Fatal("the upload was not interrupted")
	}
	d.setIntercept(nil)
	before := transfers(d.takeRequests())
	if len(before) != 1 || before[0].status != http.StatusCreated {
		t.Fatalf("want one stored chunk, got %v", before)
	}

	must(t, h.server.Kill())
	must(t, h.server.Start(h.ctx))
	d.awaitService()
	after := transfers(d.sync())
	sent := before[0].size
	for _, r := range after {
		sent += r.size
	}
	if sent != size {
		t.Errorf("the client sends %d bytes for a file of %d: %v, and then %v", sent, size, before, after)
	}
	d.expectSame()
}

func checkAppMovesBetweenFolders(t *testing.T, h *appHome, d *appDesktop) {
	d.move("diary.txt", "docs/diary.txt")
	d.move("docs/2026/rome", "rome")
	want := d.files()
	d.sync()
	d.sync() // The moved entries now have other IDs.
	must(t, want.compare(d.name, d.files()))
	d.expectSame()
	must(t, fileTexts{"rome/day 1/notes.txt": "later"}.compare("the own folder", h.ownFiles()))
}

func checkAppKeepsRefusedFile(t *testing.T, h *appHome, d *appDesktop) {
	h.save(h.server, ".lockstepignore", "*.bak\n")
	refused := []string{"docs/HEAD", "docs/ignored.bak"}
	for _, path := range refused {
		d.write(path, "refused")
	}
	d.write("docs/accepted.txt", "accepted")
	want := d.files()
	d.syncDespiteErrors()
	h.save(h.server, "accepted.txt", "edited") // The client now lists the directory again.
	want["docs/accepted.txt"] = "edited"
	d.syncDespiteErrors()
	must(t, want.compare(d.name, d.files()))
	if readTexts(t, h.server.Tree).has("refused") {
		t.Error("the server has accepted a name that it should refuse")
	}
	for _, path := range refused {
		must(t, os.Remove(d.path(path)))
	}
}

func checkAppKeepsEditsOfReader(t *testing.T, h *appHome, d *appDesktop) {
	shared := readTexts(t, h.server.Tree)
	d.write("docs/accepted.txt", "edited before the right was taken")
	h.run(h.server, "person set sam --read docs")
	d.syncDespiteErrors()
	// The client takes away the permission to write, which a user can give back.
	for _, path := range []string{"docs", "docs/diary.txt"} {
		must(t, os.Chmod(d.path(path), 0o755))
	}
	d.write("docs/diary.txt", "edited by a reader")
	d.write("docs/new.txt", "added by a reader")
	must(t, os.Remove(d.path("docs/e+f.txt")))
	d.syncDespiteErrors()
	d.syncDespiteErrors()
	for _, content := range []string{"edited before the right was taken", "edited by a reader", "added by a reader"} {
		if !d.files().has(content) {
			t.Errorf("the client has lost %q", content)
		}
	}
	h.run(h.server, "wait")
	must(t, shared.compare("the server", readTexts(t, h.server.Tree)))
	if _, err := os.Stat(filepath.Join(d.mount(), "e+f.txt")); err != nil {
		t.Errorf("the file that the reader deleted does not come back: %v", err)
	}
}
