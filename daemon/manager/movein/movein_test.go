package movein

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// newDir returns a directory with files, each of which is given as PATH=TEXT. In TEXT, $DIR is that directory.
func newDir(t *testing.T, files ...string) string {
	t.Helper()
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		name, text, _ := strings.Cut(file, "=")
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(text, "$DIR", root)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestTranslation(t *testing.T) {
	// Paths are separated by "|". One that ends with a slash is a directory.
	for _, c := range []struct{ file, ignored, synced string }{
		{".sync-exclude.lst=# note\r\n]*.bak\r\nbuild/\r\n", "a.bak|d/a.bak|d/build/", "build|# note|]a.bak.txt"},
		{".sync-exclude.lst=a/*.o", "a/x.o", "d/a/x.o"},
		{"[d]/.sync-exclude.lst=*.o\nx/y", "[d]/a.o|[d]/e/a.o|[d]/x/y", "a.o|d/a.o|x/y|[d]/e/x/y"},
		{`.sync-exclude.lst=\#*#` + "\n!a\n{b,c}\n[x\nIcon\\r", "#a#|!a|{b,c}|[x|Icon\r", "a|b|Icon|Icons"},
		{".sync-exclude.lst=v[0-9a-f]\nw[^a]\nx?z", "v7|vc|wb|xyz|xäz", "vg|v-|wa|xz"},
		{".sync-exclude.lst=.*", ".env", ".lockstepignore"},
		{"rules.dropboxignore=*.log\n!keep.log\n/top\n**/out/", "a.log|d/A.LOG|top|out/|d/out/", "keep.log|d/top|out"},
		{"rules.dropboxignore=/Apps/**/*.aux\n**/a/b", "Apps/x.aux|Apps/d/e/x.aux|a/b|d/a/b", "x.aux|b"},
		{"rules.dropboxignore=*.o\n!*/", ".dropbox.cache/", "d.o/"},
	} {
		found, err := Examine(t.Context(), newDir(t, c.file))
		if err != nil {
			t.Errorf("%q: %v", c.file, err)
			continue
		}
		var rules ignore.Set
		rules.Put("", ignore.Parse(found.Text))
		for paths, want := range map[string]bool{c.ignored: true, c.synced: false} {
			for path := range strings.SplitSeq(paths, "|") {
				path, isDir := strings.CutSuffix(path, "/")
				if rules.Match(id.Path(path), isDir).Ignored() != want {
					t.Errorf("%q: %q is ignored: %v; the translation is\n%s", c.file, path, !want, found.Text)
				}
			}
		}
	}
}

func TestUntranslatableRuleIsNamed(t *testing.T) {
	_, err := Examine(t.Context(), newDir(t, "d/.sync-exclude.lst=a\nb\\nc"))
	if err == nil || !strings.Contains(err.Error(), "line 2 of d/.sync-exclude.lst") {
		t.Errorf("got %v", err)
	}
}

// Anybody who can upload a file can plant rules, and each translated rule repeats the path of its directory.
func TestTranslationStopsAtTheLimit(t *testing.T) {
	long := strings.Repeat("d", 100)
	file := long + "/.sync-exclude.lst"
	half := strings.Repeat("a\n", 6000)
	for want, files := range map[string][]string{
		" of " + file: {file + "=" + half + half}, // It stops at a line.
		file:          {"a" + file + "=" + half, "b" + file + "=" + half},
	} {
		_, err := Examine(t.Context(), newDir(t, files...))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error does not say where the limit was exceeded: %v", err)
		}
	}
}

func FuzzFilesOfOtherPrograms(f *testing.F) {
	for _, seed := range []string{"]*.o\n[a-f0-9]/\n\\#", "!a\n**/b\n/", "]", "[z-a]", `{"personal": {"path": "/a"}}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		dropboxDirectories(text)
		syncthingDirectories(text)
		nextcloudDirectories(text)
		root := fstest.MapFS{"rules": {Data: text}}
		_, _, _ = translateDropbox(root, "rules", "linux") // It only must not panic.
		translated, _, err := translateNextcloud(root, "rules", "windows")
		if err == nil && strings.Contains(string(translated), "\n!") {
			t.Errorf("%q has become an exception:\n%s", text, translated)
		}
	})
}

func TestWarnings(t *testing.T) {
	dir := newDir(t, "rules.dropboxignore=a", "part/d/.stignore=b", "part/a.nextcloud= ", "part/b.owncloud= ",
		"part/notes.nextcloud=text", "part/.sync-exclude.lst=old", "part/old/c.nextcloud= ")
	found, err := Examine(t.Context(), filepath.Join(dir, "part"))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, warning := range found.Warnings {
		got = append(got, render.Message(warning.Cause))
	}
	want := []string{
		`2 files, such as "a.nextcloud", are only placeholders`,
		"the ignore rules in " + render.Quoted(filepath.Join(dir, "part", "d", ".stignore")) + " are not translated",
		"the ignore rules in " + render.Quoted(filepath.Join(dir, "rules.dropboxignore")) + " are not translated",
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSettingsNameTheDirectory(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the settings are where Linux has them")
	}
	home := newDir(t, "Syncthing/d/a=1", "Dropbox/d/a=1", "Nextcloud/d/a=1", "Nextcloud2/a=1",
		`.local/state/syncthing/config.xml=<configuration><folder id="x" path="~/Syncthing"/></configuration>`,
		`.dropbox/info.json={"personal": {"path": "$DIR/Dropbox", "host": 1}}`,
		".config/Nextcloud/nextcloud.cfg=[Accounts]\n0\\Folders\\1\\localPath=$DIR/Nextcloud/\n")
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", "")
	for _, program := range programs {
		for dir, want := range map[string]int{program.name: 1, program.name + "/d": 1, "": 1, "Nextcloud2": 0} {
			if files := program.settingsNaming(filepath.Join(home, dir)); len(files) != want {
				t.Errorf("%s names %q in %q, want %d files", program.name, dir, files, want)
			}
		}
	}
	if !mayBeRunning([]string{"movein.test"}) || mayBeRunning([]string{"no such program"}) {
		t.Error("the list of processes is wrong")
	}
}

// OneDrive syncs Documents even if no file in it is a placeholder.
func TestWarnsOfOneDrive(t *testing.T) {
	home := newDir(t, "OneDrive/Documents/a=1", "Documents/a=1")
	t.Setenv("OneDrive", filepath.Join(home, "OneDrive"))
	for dir, want := range map[string]bool{"OneDrive/Documents": true, "Documents": false} {
		found, err := Examine(t.Context(), filepath.Join(home, dir))
		if err != nil {
			t.Fatal(err)
		}
		warned := len(found.Warnings) == 1 && found.Warnings[0].Cause.String() == stillSyncing(OneDrive).String()
		if warned != want {
			t.Errorf("%s: got the warnings %v", dir, found.Warnings)
		}
	}
}
