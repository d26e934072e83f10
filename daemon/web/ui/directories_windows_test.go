package ui

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/windows"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestWindowsPathsAsInExplorer(t *testing.T) {
	t.Setenv("USERPROFILE", `C:\Users\sam`)
	t.Setenv("USERNAME", "sam")
	literal := filepath.Join(t.TempDir(), "%USERNAME%")
	must(t, os.Mkdir(literal, 0o777))
	for typed, want := range map[string]string{
		`D:`:                  `D:\`,
		`"D:\"`:               `D:\`,
		`D:/Photos/`:          `D:\Photos`,
		`~\x`:                 `C:\Users\sam\x`,
		`%USERPROFILE%\x`:     `C:\Users\sam\x`,
		`"%userprofile%\x y"`: `C:\Users\sam\x y`,
		`D:\%USERNAME%`:       `D:\sam`,
		`D:\10% or 20%`:       `D:\10% or 20%`,
		`\\nas\photos`:        `\\nas\photos`,
		literal:               literal,
	} {
		if got, err := localPath(api.RawPath(typed)); err != nil || string(got) != want {
			t.Errorf("%s: got %s and %v, want %s", typed, got, err, want)
		}
	}
	for _, typed := range []api.RawPath{`D:Photos`, `\Photos`, `%NO_SUCH_VARIABLE%\x`, ``} {
		if got, err := localPath(typed); err == nil {
			t.Errorf("%s was taken for %s", typed, got)
		}
	}
}

func TestWindowsPickerBrowsesDrives(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"AppData", "Meine Fotos Ä"} {
		must(t, os.Mkdir(filepath.Join(dir, name), 0o777))
	}
	must(t, os.WriteFile(filepath.Join(dir, "file"), nil, 0o666))
	hidden := windows.StringToUTF16Ptr(filepath.Join(dir, "AppData"))
	must(t, windows.SetFileAttributes(hidden, windows.FILE_ATTRIBUTE_HIDDEN))
	list := func(path string) directoriesResponse {
		t.Helper()
		res, err := handlers{}.directories(t.Context(), directoriesRequest{Path: api.RawPath(path)})
		must(t, err)
		return res
	}

	res := list(dir)
	if want := []directory{{"Meine Fotos Ä", filepath.Join(dir, "Meine Fotos Ä")}}; !slices.Equal(res.Items, want) {
		t.Errorf("listed %v, want %v", res.Items, want)
	}
	letter := filepath.VolumeName(dir)
	drive := directory{letter, letter + `\`}
	if !slices.Contains(res.Drives, drive) {
		t.Errorf("the drives %v lack %v", res.Drives, drive)
	}
	for res.Parent != "" {
		child := res.Path
		res = list(res.Parent)
		if len(res.Path) >= len(child) {
			t.Fatalf("the parent of %s is %s", child, res.Path)
		}
	}
	if res.Path != drive.Path || len(res.Items) == 0 {
		t.Errorf("going up ended at %s, which has %v", res.Path, res.Items)
	}
	if got := list(letter).Path; got != drive.Path {
		t.Errorf("%s opened %s", letter, got)
	}
}
