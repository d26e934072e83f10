package vfstest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// A UserAction is a change that a user makes while a file is about to be replaced. Do receives
// the folder root, the path of a file in a subdirectory, an outside directory that contains a
// file of the same name, and the text to write.
type UserAction struct {
	Name string
	Do   func(root, file, outside, text string) error
	// Removes is true if the action deletes the file instead of writing text.
	Removes bool
}

// UserActions lists one action of each kind.
var UserActions = []UserAction{
	{Name: "writes into it", Do: func(_, file, _, text string) error { return os.WriteFile(file, []byte(text), 0o600) }},
	{Name: "replaces it", Do: func(root, file, _, text string) error {
		temp := filepath.Join(root, "temp")
		return errors.Join(os.WriteFile(temp, []byte(text), 0o600), os.Rename(temp, file))
	}},
	{Name: "removes it", Removes: true, Do: func(_, file, _, _ string) error { return os.Remove(file) }},
	{Name: "removes its directory", Removes: true, Do: func(_, file, _, _ string) error { return os.RemoveAll(filepath.Dir(file)) }},
	{Name: "puts a directory in its place", Do: func(_, file, _, text string) error {
		return errors.Join(os.Remove(file), os.Mkdir(file, 0o700), os.WriteFile(filepath.Join(file, "new"), []byte(text), 0o600))
	}},
	{Name: "puts a symlink in its place", Do: func(root, file, outside, text string) error {
		err := errors.Join(os.WriteFile(file, []byte(text), 0o600), os.Rename(file, filepath.Join(root, "away")))
		return errors.Join(err, os.Symlink(filepath.Join(outside, filepath.Base(file)), file))
	}},
	{Name: "moves its directory", Do: func(root, file, _, text string) error {
		return errors.Join(os.WriteFile(file, []byte(text), 0o600), os.Rename(filepath.Dir(file), filepath.Join(root, "away")))
	}},
	{Name: "puts a symlink in its directory's place", Do: func(root, file, outside, text string) error {
		dir := filepath.Dir(file)
		err := errors.Join(os.WriteFile(file, []byte(text), 0o600), os.Rename(dir, filepath.Join(root, "away")))
		return errors.Join(err, os.Symlink(outside, dir))
	}},
	{Name: "puts a file in its directory's place", Do: func(_, file, _, text string) error {
		dir := filepath.Dir(file)
		return errors.Join(os.RemoveAll(dir), os.WriteFile(dir, []byte(text), 0o600))
	}},
}

// ReadAllFiles returns the concatenated contents of all regular files below dir, except those
// in .lockstep/tmp.
func ReadAllFiles(t testing.TB, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist): // moved during the walk
			return nil
		case err != nil:
			return err
		case d.IsDir() && d.Name() == "tmp" && filepath.Base(filepath.Dir(p)) == id.ReservedName:
			return filepath.SkipDir
		case !d.Type().IsRegular():
			return nil
		}
		b, err := os.ReadFile(p)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		all.Write(b)
		all.WriteByte('\n')
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}
