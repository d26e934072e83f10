package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/client/restore"
)

// treeEntry is one entry of a tree that a fake daemon serves.
type treeEntry struct {
	path, kind, mode, data string
}

// These match the batch size and temporary file names of package restore.
const (
	maxBatchFiles = 128
	tempPrefix    = ".lockstep-restore-"
	tempSuffix    = ".tmp"
)

var treeTime = time.Date(2020, 2, 3, 4, 5, 6, 789, time.UTC)

// serveTree makes the fake daemon serve list as the contents of docs:path@7.
func (w *fixture) serveTree(path string, list []treeEntry) {
	api.OpTree.Handle(w.fake, func(_ context.Context, r api.TreeRequest, emit func(api.TreeItem) error) error {
		info := api.TreeInfo{Folder: "docs", Path: path, Revision: 7, Kind: "directory"}
		for _, x := range list {
			if x.path == path {
				info.Kind = x.kind
			}
			if x.kind == "file" {
				info.Files++
				info.Bytes += int64(len(x.data))
			}
		}
		if r.Lease {
			info.Lease = "held"
		}
		if err := emit(api.TreeItem{Info: &info}); err != nil {
			return err
		}
		for _, x := range list {
			st := api.PathState{Kind: x.kind, Mode: x.mode, Revision: 7}
			switch x.kind {
			case "file":
				sum := blake3.Sum256([]byte(x.data))
				st.Size, st.Content, st.MTime = int64(len(x.data)), fmt.Sprintf("%x", sum), &treeTime
			case "symlink":
				st.Target = x.data
			}
			it := api.TreeItem{State: &st}
			it.Path, it.PathB64 = api.EncodePath(x.path)
			if err := emit(it); err != nil {
				return err
			}
		}
		if r.Lease {
			return emit(api.TreeItem{End: true})
		}
		return nil
	})
	contents := map[string]string{}
	for _, x := range list {
		contents[x.path+"@7"] = x.data
	}
	w.serveContents(contents)
}

var sampleTree = []treeEntry{
	{"d", "directory", "0755", ""},
	{"d/closed", "directory", "0555", ""},
	{"d/closed/in", "file", "0600", "inside\n"},
	{"d/empty", "directory", "0700", ""},
	{"d/link", "symlink", "0000", "../no/where"},
	{"d/odd\xff\n", "file", "0755", ""},
	{"d/text", "file", "0640", "text\n"},
}

// describeTree describes each entry under dir on one line: its name, mode, and content or link target.
func describeTree(t *testing.T, dir string) string {
	t.Helper()
	var sb strings.Builder
	err := filepath.WalkDir(dir, func(p string, d os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, _ := filepath.Rel(dir, p)
		fi, err := d.Info()
		if err != nil {
			return err
		}
		switch {
		case fi.IsDir():
			fmt.Fprintf(&sb, "%q dir %o\n", rel, fi.Mode().Perm())
		case fi.Mode()&os.ModeSymlink != 0:
			to, _ := os.Readlink(p)
			fmt.Fprintf(&sb, "%q -> %s\n", rel, to)
		default:
			b, err := os.ReadFile(p)
			if err != nil {
				return err
			}
			if !fi.ModTime().Equal(treeTime) {
				rel += " another time"
			}
			fmt.Fprintf(&sb, "%q %o %q\n", rel, fi.Mode().Perm(), b)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return sb.String()
}

const sampleDisk = `"." dir 755
"closed" dir 555
"closed/in" 600 "inside\n"
"empty" dir 700
"link" -> ../no/where
"odd\xff\n" 755 ""
"text" 640 "text\n"
`

func requirePOSIX(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("SKIPPED: needs POSIX modes and file names")
	}
	if runtime.GOOS == "darwin" {
		t.Skip("SKIPPED: needs names that are not UTF-8, which macOS refuses")
	}
}

// tempDest is like t.TempDir, but can clean up read-only subdirectories.
func tempDest(t *testing.T) string {
	dir := t.TempDir()
	t.Cleanup(func() {
		_ = filepath.WalkDir(dir, func(p string, d os.DirEntry, err error) error {
			if d != nil && d.IsDir() {
				_ = os.Chmod(p, 0o700)
			}
			return nil
		})
	})
	return dir
}

func writeFile(t *testing.T, path, data string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(data), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestRestoreTree(t *testing.T) {
	t.Parallel()
	requirePOSIX(t)
	w := newFixture(t)
	w.serveTree("d", sampleTree)
	to := filepath.Join(tempDest(t), "new", "out")
	if out := w.run(t, 0, "restore", "docs:d@7", "--to", to, "--dry-run"); !strings.Contains(out, "would restore docs:d@7 to "+to+": 4 files, 12 B\n") {
		t.Errorf("dry run:\n%s", out)
	}
	if _, err := os.Lstat(filepath.Dir(to)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a dry run made a directory: %v", err)
	}
	if out := w.run(t, 0, "restore", "docs:d@7", "--to", to); out != "restored docs:d@7 to "+to+": 4 files, 12 B\n" {
		t.Errorf("%q", out)
	}
	if got := describeTree(t, to); got != sampleDisk {
		t.Errorf("got\n%swant\n%s", got, sampleDisk)
	}
	// A second restore fetches and changes nothing.
	delete(w.fake, api.OpCat.Operation)
	if out := w.run(t, 0, "restore", "docs:d@7", "--to", to); !strings.HasSuffix(out, ": 0 files, 0 B, 4 already up to date\n") {
		t.Errorf("%q", out)
	}
	if got := describeTree(t, to); got != sampleDisk {
		t.Errorf("got\n%s", got)
	}
}

func TestRestoreNeverOverwrites(t *testing.T) {
	t.Parallel()
	requirePOSIX(t)
	w := newFixture(t)
	w.serveTree("d", sampleTree)
	to := tempDest(t)
	writeFile(t, to+"/text", "mine\n")
	writeFile(t, to+"/closed", "a file in place of a directory")
	writeFile(t, to+"/odd\xff\n/x", "a directory in place of a file")
	writeFile(t, to+"/link", "a file in place of a symlink")
	writeFile(t, to+"/else", "not in the tree")
	before := describeTree(t, to)
	w.run(t, 1, "restore", "docs:d@7", "--to", to)
	for _, s := range []string{": 5 paths could not be written\n", "  text: exists with different content", "  closed: a file is in the way", "  closed/in: its parent directory", `  odd\xff\n: a directory is in the way`, "  link: exists"} {
		if !strings.Contains(w.err.String(), s) {
			t.Errorf("stderr does not contain %q:\n%s", s, w.err.String())
		}
	}
	if got := describeTree(t, to); got != strings.Replace(before, "\"link", "\"empty\" dir 700\n\"link", 1) {
		t.Errorf("got\n%swant the same and an empty directory\n%s", got, before)
	}
	var res restore.Result
	out := w.run(t, 1, "restore", "docs:d@7", "--to", to, "--force", "--json")
	if err := json.Unmarshal([]byte(out), &res); err != nil || res.Replaced != 3 || res.Failed != 1 || res.Files != 2 || len(res.Problems) != 1 {
		t.Errorf("%s: %v", out, err)
	}
	got := describeTree(t, to)
	for _, s := range []string{`"text" 640 "text\n"`, `"closed" dir 555`, `"closed/in" 600`, `"link" -> ../no/where`, `"else another time" 644 "not in the tree"`, "a directory in place"} {
		if !strings.Contains(got, s) {
			t.Errorf("no %s in\n%s", s, got)
		}
	}
	// --force also restores the attributes of files whose content matches.
	if err := os.Chmod(to+"/text", 0o777); err != nil {
		t.Fatal(err)
	}
	w.run(t, 1, "restore", "docs:d@7", "--to", to, "--force")
	if got := describeTree(t, to); !strings.Contains(got, `"text" 640 "text\n"`) {
		t.Errorf("got\n%s", got)
	}
}

func TestRestoreFile(t *testing.T) {
	t.Parallel()
	requirePOSIX(t)
	w := newFixture(t)
	w.serveTree("d/text", sampleTree[6:])
	to := tempDest(t)
	wd := to
	w.Getwd = func() (string, error) { return wd, nil }
	if err := os.Mkdir(to+"/dir", 0o755); err != nil {
		t.Fatal(err)
	}
	for arg, want := range map[string]string{
		"a.txt": "a.txt", "dir": "dir/text", "new/": "new/text", to + "/deep/er/name": "deep/er/name", "dir/../b": "b", ".": "text",
	} {
		w.run(t, 0, "restore", "docs:d/text@7", "--to", arg)
		if b, err := os.ReadFile(filepath.Join(to, want)); err != nil || string(b) != "text\n" {
			t.Errorf("--to %s: %q, %v", arg, b, err)
		}
	}
	// A symlink at DEST is replaced, not followed.
	writeFile(t, to+"/target", "theirs\n")
	if err := os.Symlink("target", to+"/sym"); err != nil {
		t.Fatal(err)
	}
	w.run(t, 1, "restore", "docs:d/text@7", "--to", "sym")
	w.run(t, 0, "restore", "docs:d/text@7", "--to", "sym", "--force")
	if b, _ := os.ReadFile(to + "/target"); string(b) != "theirs\n" {
		t.Errorf("written through a symlink: %q", b)
	}
	if fi, err := os.Lstat(to + "/sym"); err != nil || !fi.Mode().IsRegular() {
		t.Errorf("sym: %v, %v", fi, err)
	}
	w.run(t, 2, "restore", "docs:d/text@7")
	w.run(t, 2, "restore", "docs:d/text", "--to", "x")
}

// Neither hostile paths from the daemon nor symlinks in DEST cause writes outside DEST.
func TestRestoreStaysBelowDest(t *testing.T) {
	t.Parallel()
	requirePOSIX(t)
	w := newFixture(t)
	to, outside := tempDest(t), tempDest(t)
	w.serveTree("", []treeEntry{
		{"d", "directory", "0755", ""}, {"d/x", "file", "0644", "x"},
		{".lockstep", "directory", "0755", ""}, {".lockstep/id", "file", "0644", "x"}, {"y/.Lockstep", "file", "0644", "x"},
		{"../up", "file", "0644", "x"}, {"/abs", "file", "0644", "x"}, {"ok", "file", "0644", "x"},
	})
	if err := os.Symlink(outside, to+"/d"); err != nil {
		t.Fatal(err)
	}
	w.run(t, 1, "restore", "docs@7", "--to", to)
	if l, _ := os.ReadDir(outside); len(l) != 0 {
		t.Errorf("written outside: %v", l)
	}
	if l, _ := os.ReadDir(to); len(l) != 2 {
		t.Errorf("in DEST: %v", l)
	}
	if !strings.Contains(w.err.String(), ": 7 paths could not be written") {
		t.Errorf("%s", w.err.String())
	}
	// --force replaces the symlink without following it.
	w.run(t, 1, "restore", "docs@7", "--to", to, "--force")
	if l, _ := os.ReadDir(outside); len(l) != 0 {
		t.Errorf("written outside: %v", l)
	}
	if b, err := os.ReadFile(to + "/d/x"); err != nil || string(b) != "x" {
		t.Errorf("%q %v", b, err)
	}

	w.serveTree("", []treeEntry{{"ok", "file", "0644", "x"}})
	writeFile(t, to+"/file", "")
	for dest, want := range map[string]string{
		to + "/.lockstep/tmp": "reserved for Lockstep", to + "/a/.LOCKSTEP": "reserved for Lockstep", to + "/file": "the destination is a file",
		w.env["LOCKSTEP_HOME"] + "/sub": "home", w.env["LOCKSTEP_HOME"]: "home", to + "/ok/below": "not a directory",
	} {
		w.run(t, 1, "restore", "docs@7", "--to", dest)
		if !strings.Contains(w.err.String(), want) {
			t.Errorf("--to %s: stderr %q does not contain %q", dest, w.err.String(), want)
		}
	}
	// The home directory is also refused through a symlink.
	if err := os.Symlink(w.env["LOCKSTEP_HOME"], to+"/alias"); err != nil {
		t.Fatal(err)
	}
	w.run(t, 1, "restore", "docs@7", "--to", to+"/alias/x")
	// A parent directory is replaced by a symlink while a file is being fetched.
	w.serveTree("", []treeEntry{{"e", "directory", "0755", ""}, {"e/x", "file", "0644", "x"}})
	original := maps.Clone(w.fake)
	api.OpCat.Handle(w.fake, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		if err := errors.Join(os.Remove(to+"/e"), os.Symlink(outside, to+"/e")); err != nil {
			t.Error(err)
		}
		return api.OpCat.Call(t.Context(), original, r, start)
	})
	w.run(t, 1, "restore", "docs@7", "--to", to)
	if l, _ := os.ReadDir(outside); len(l) != 0 {
		t.Errorf("written outside: %v", l)
	}
	checkNoTempFiles(t, to)
}

func checkNoTempFiles(t *testing.T, dir string) {
	t.Helper()
	l, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range l {
		if strings.HasPrefix(d.Name(), tempPrefix) {
			t.Errorf("%s was left", d.Name())
		}
	}
}

// Truncated or corrupt content is never installed, and does not affect other files.
func TestRestoreSkipsBadContent(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.serveTree("", []treeEntry{{"a", "file", "0644", "aaaa"}, {"b", "file", "0644", "bbbb"}, {"c", "file", "0644", "cccc"}})
	original := maps.Clone(w.fake)
	api.OpCat.Handle(w.fake, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		switch r.Target.Rel {
		case "a":
			_, _ = io.WriteString(start(api.CatInfo{}), "aa")
			return errors.New("chunk 12 is unavailable")
		case "b":
			_, err := io.WriteString(start(api.CatInfo{}), "BBBB")
			return err
		}
		return api.OpCat.Call(t.Context(), original, r, start)
	})
	to := tempDest(t)
	w.run(t, 1, "restore", "docs@7", "--to", to)
	if l, _ := os.ReadDir(to); len(l) != 1 || l[0].Name() != "c" {
		t.Errorf("in DEST: %v", l)
	}
	if s := w.err.String(); !strings.Contains(s, "a: chunk 12 is unavailable") || !strings.Contains(s, "b: content hash mismatch") {
		t.Errorf("%s", s)
	}
}

// An interrupted restore leaves only complete files, and running it again finishes the job.
func TestRestoreInterrupted(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var list []treeEntry
	for i := range 3 * maxBatchFiles {
		list = append(list, treeEntry{fmt.Sprintf("f%04d", i), "file", "0644", fmt.Sprint("content ", i)})
	}
	w.serveTree("", list)
	original := maps.Clone(w.fake)
	ctx, cancel := context.WithCancel(t.Context())
	var n atomic.Int64
	api.OpCat.Handle(w.fake, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		if n.Add(1) == maxBatchFiles+maxBatchFiles/2 {
			cancel()
		}
		return api.OpCat.Call(t.Context(), original, r, start)
	})
	to := tempDest(t)
	stale := filepath.Join(to, tempPrefix+"X"+tempSuffix)
	writeFile(t, stale, "left by a killed restore")
	if err := os.Chtimes(stale, treeTime, treeTime); err != nil {
		t.Fatal(err)
	}
	w.out.Reset()
	w.err.Reset()
	if code := Main(ctx, w.Deps, []string{"restore", "docs@7", "--to", to}); code != 1 {
		t.Errorf("exit %d", code)
	}
	if s := w.err.String(); !strings.Contains(s, "restored 128 files so far") || !strings.Contains(s, "lockstep: interrupted") {
		t.Errorf("%s", s)
	}
	checkNoTempFiles(t, to)
	l, _ := os.ReadDir(to)
	if len(l) != maxBatchFiles {
		t.Errorf("%d files", len(l))
	}
	for i, d := range l {
		if b, _ := os.ReadFile(filepath.Join(to, d.Name())); string(b) != list[i].data {
			t.Errorf("%s: %q", d.Name(), b)
		}
	}
	maps.Copy(w.fake, original)
	if out := w.run(t, 0, "restore", "docs@7", "--to", to); !strings.Contains(out, ": 256 files, ") || !strings.Contains(out, ", 128 already up to date") {
		t.Errorf("%s", out)
	}
}

func TestRestoreKeepsConcurrentlyCreatedFile(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.serveTree("", []treeEntry{{"a", "file", "0644", "version"}})
	to := tempDest(t)
	original := maps.Clone(w.fake)
	api.OpCat.Handle(w.fake, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		writeFile(t, filepath.Join(to, "a"), "created concurrently")
		return api.OpCat.Call(t.Context(), original, r, start)
	})
	w.run(t, 1, "restore", "docs@7", "--to", to)
	if b, _ := os.ReadFile(filepath.Join(to, "a")); !bytes.Equal(b, []byte("created concurrently")) {
		t.Errorf("%q", b)
	}
	if !strings.Contains(w.err.String(), "created by another program") {
		t.Errorf("%s", w.err.String())
	}
	checkNoTempFiles(t, to)
}

// It is not an error if a concurrent restore writes the same file first.
func TestConcurrentRestores(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.serveTree("", []treeEntry{{"a", "file", "0644", "version"}})
	to := tempDest(t)
	original := maps.Clone(w.fake)
	api.OpCat.Handle(w.fake, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		writeFile(t, filepath.Join(to, "a"), "version")
		return api.OpCat.Call(t.Context(), original, r, start)
	})
	if out := w.run(t, 0, "restore", "docs@7", "--to", to); !strings.HasSuffix(out, ": 0 files, 0 B, 1 already up to date\n") {
		t.Errorf("%s", out)
	}
	checkNoTempFiles(t, to)
}

// All files are fetched while the daemon pins the revision, so pruning cannot break a restore.
func TestRestorePinsRevision(t *testing.T) {
	t.Parallel()
	requirePOSIX(t)
	w := newFixture(t)
	w.serveTree("d", sampleTree)
	original := maps.Clone(w.fake)
	var held atomic.Bool
	api.OpTree.Handle(w.fake, func(_ context.Context, r api.TreeRequest, emit func(api.TreeItem) error) error {
		held.Store(r.Lease)
		defer held.Store(false)
		return api.OpTree.Call(t.Context(), original, r, emit)
	})
	api.OpCat.Handle(w.fake, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		if r.Lease != "held" || !held.Load() {
			return errors.New("dropped")
		}
		return api.OpCat.Call(t.Context(), original, r, start)
	})
	w.run(t, 0, "restore", "docs:d@7", "--to", tempDest(t))
}

// A restored file belongs to the user who runs the command, who may be root, so it must
// never get the setuid or setgid bit. Directories keep setgid.
func TestRestoreDropsSetIDBits(t *testing.T) {
	t.Parallel()
	requirePOSIX(t)
	w := newFixture(t)
	w.serveTree("", []treeEntry{
		{"dir", "directory", "2755", ""},
		{"identical", "file", "6755", "program"},
		{"replaced", "file", "6755", "program"},
		{"setgid", "file", "2755", "program"},
		{"setuid", "file", "4755", "program"},
	})
	to := tempDest(t)
	writeFile(t, filepath.Join(to, "identical"), "program")
	writeFile(t, filepath.Join(to, "replaced"), "old")

	w.run(t, 0, "restore", "docs@7", "--to", to, "--force")

	for name, want := range map[string]os.FileMode{
		"dir":       os.ModeDir | os.ModeSetgid | 0o755,
		"identical": 0o755,
		"replaced":  0o755,
		"setgid":    0o755,
		"setuid":    0o755,
	} {
		info, err := os.Stat(filepath.Join(to, name))
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode() != want {
			t.Errorf("%s has mode %v, want %v", name, info.Mode(), want)
		}
	}
}

// revertedFiles maps each path in a folder's .lockstep/reverted to its content or link target.
func revertedFiles(t *testing.T, folder string) map[string]string {
	t.Helper()
	got := map[string]string{}
	dirs, _ := filepath.Glob(filepath.Join(folder, ".lockstep/reverted/*"))
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(p string, d os.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			rel, _ := filepath.Rel(dir, p)
			if to, err := os.Readlink(p); err == nil {
				got[filepath.ToSlash(rel)] = "-> " + to
				return nil
			}
			b, err := os.ReadFile(p)
			got[filepath.ToSlash(rel)] = string(b)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return got
}

func checkReverted(t *testing.T, folder string, want map[string]string) {
	t.Helper()
	got := revertedFiles(t, folder)
	if len(got) != len(want) {
		t.Errorf("reverted files = %q, want %q", got, want)
	}
	for p, data := range want {
		if got[p] != data {
			t.Errorf("reverted file %s = %q, want %q", p, got[p], data)
		}
	}
}

// Files that --force replaces in a synced folder are preserved, because they may hold
// uncommitted edits.
func TestRestoreIntoSyncedFolder(t *testing.T) {
	t.Parallel()
	requirePOSIX(t)
	tree := []treeEntry{
		{"d", "directory", "0755", ""}, {"d/dir", "directory", "0755", ""}, {"d/dir/in", "file", "0600", "inside\n"},
		{"d/link", "symlink", "0000", "there"}, {"d/same", "file", "0644", "same\n"}, {"d/text", "file", "0640", "text\n"},
	}
	for name, at := range map[string]struct{ folder, to string }{
		"destination is the folder": {".", "."}, "destination inside the folder": {".", "sub/d"}, "destination contains the folder": {"sub/docs", "."},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			top := tempDest(t)
			folder, to := filepath.Join(top, at.folder), filepath.Join(top, at.to)
			below, list := to, tree // the files end up in below
			if at.to == "." && at.folder != "." {
				below, list = folder, nil
				for _, x := range tree {
					list = append(list, treeEntry{strings.Replace(x.path, "d", "d/sub/docs", 1), x.kind, x.mode, x.data})
				}
			}
			w.serveTree("d", list)
			if err := os.MkdirAll(filepath.Join(folder, ".lockstep"), 0o700); err != nil {
				t.Fatal(err)
			}
			writeFile(t, below+"/text", "my edit\n")
			writeFile(t, below+"/same", "same\n")
			writeFile(t, below+"/dir", "my file in place of a directory")
			if err := os.Symlink("my target", below+"/link"); err != nil {
				t.Fatal(err)
			}
			var res restore.Result
			if err := json.Unmarshal([]byte(w.run(t, 0, "restore", "docs:d@7", "--to", to, "--force", "--json")), &res); err != nil {
				t.Fatal(err)
			}
			got := describeTree(t, below)
			for _, s := range []string{`"text" 640 "text\n"`, `"dir/in" 600 "inside\n"`, `"link" -> there`} {
				if !strings.Contains(got, s) {
					t.Errorf("no %s in\n%s", s, got)
				}
			}
			rel, _ := filepath.Rel(folder, below)
			want := map[string]string{}
			for p, data := range map[string]string{"text": "my edit\n", "dir": "my file in place of a directory", "link": "-> my target"} {
				want[filepath.ToSlash(filepath.Join(rel, p))] = data
			}
			checkReverted(t, folder, want)
			resolved, _ := filepath.EvalSymlinks(folder)
			if len(res.DisplacedDirs) != 1 || filepath.Dir(res.DisplacedDirs[0]) != filepath.Join(resolved, ".lockstep/reverted") || !strings.Contains(w.err.String(), res.DisplacedDirs[0]) {
				t.Errorf("SetAsideIn = %q, stderr = %q", res.DisplacedDirs, w.err.String())
			}
			checkNoTempFiles(t, to)
		})
	}
}

// A file saved during the restore is preserved, and a directory created during it is left
// alone.
func TestRestorePreservesConcurrentSave(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.serveTree("", []treeEntry{{"a", "file", "0644", "version"}, {"b", "file", "0644", "version"}, {"c", "file", "0644", "version"}})
	to := tempDest(t)
	for _, name := range []string{"a", "b", "c"} {
		writeFile(t, filepath.Join(to, name), "old")
	}
	writeFile(t, filepath.Join(to, ".lockstep/id"), "")
	original := maps.Clone(w.fake)
	api.OpCat.Handle(w.fake, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		p := filepath.Join(to, string(r.Target.Rel))
		switch r.Target.Rel {
		case "a":
			writeFile(t, p, "saved concurrently")
		case "b", "c":
			if err := os.Remove(p); err != nil {
				t.Error(err)
			}
			if r.Target.Rel == "b" {
				writeFile(t, filepath.Join(p, "in"), "created concurrently")
			}
		}
		return api.OpCat.Call(t.Context(), original, r, start)
	})
	w.run(t, 1, "restore", "docs@7", "--to", to, "--force")
	if !strings.Contains(w.err.String(), "b: a directory is in the way") {
		t.Errorf("%s", w.err.String())
	}
	for p, want := range map[string]string{"a": "version", "b/in": "created concurrently", "c": "version"} {
		if b, _ := os.ReadFile(filepath.Join(to, p)); string(b) != want {
			t.Errorf("%s: %q, want %q", p, b, want)
		}
	}
	checkReverted(t, to, map[string]string{"a": "saved concurrently"})
	checkNoTempFiles(t, to)
}
