package rootdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// keptRulesFile has the local ignore rules of a removed annex. It is beside the annex, because
// having an annex is what makes a directory read-only.
func (d Dir) keptRulesFile() string { return d.annex + ".ignore" }

// keepRules durably adds the local ignore rules of the annex to keptRulesFile.
func (d Dir) keepRules() error {
	return mergeRules(filepath.Join(d.annex, ignore.LocalFile), d.keptRulesFile())
}

// KeptRules returns the local ignore rules that RestoreRules would give to the directory at path.
func KeptRules(h home.Dir, path string) (string, error) {
	return readRules(ReadOnly(h, path).keptRulesFile())
}

// RestoreRules gives the directory the local ignore rules that it had when it was last synced as a
// read-only one, even if it is writable now. A read-only directory must have its annex.
func (d Dir) RestoreRules(h home.Dir) error {
	kept := ReadOnly(h, d.Path).keptRulesFile()
	if _, err := os.Lstat(kept); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := mergeRules(kept, filepath.Join(d.Own(), ignore.LocalFile)); err != nil {
		return err
	}
	return atomicfile.Remove(kept)
}

// mergeRules durably writes the rules in the file from to the file to, followed by those that only to had.
func mergeRules(from, to string) error {
	text, err := readRules(from)
	if err != nil || text == "" {
		return err
	}
	old, err := readRules(to)
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	for line := range strings.SplitSeq(old, "\n") {
		if line != "" && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(to, []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}

// readRules returns the text of a rule file, which is empty if there is none.
func readRules(path string) (string, error) {
	data, err := atomicfile.ReadSmall(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	text, err := ignore.Decode(data)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", path, err)
	}
	return text, nil
}
