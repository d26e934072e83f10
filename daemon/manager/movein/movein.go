// Package movein examines a directory that Syncthing, Nextcloud or Dropbox has synced, before it is added. It
// translates their ignore rules, and finds what the user should hear of first. It changes nothing.
//
// Where a translation cannot be exact, it ignores more files, never fewer. The programs' own databases and logs are
// left to the built-in rules of package ignore. Placeholders are only counted here; the engine keeps them out.
package movein

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/placeholder"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// The names of the programs, as users and the API see them. Nextcloud includes ownCloud.
const (
	Syncthing = "Syncthing"
	Nextcloud = "Nextcloud"
	Dropbox   = "Dropbox"
	OneDrive  = "OneDrive"
)

// Findings is what other programs have left in a directory.
type Findings struct {
	// Text is a rule file for the directory's root, which stands for Rules rules of Programs. It is empty if Rules is 0.
	Text     []byte
	Rules    int
	Programs []string
	Warnings []api.Warning
}

// Examine walks the directory at root, which must be an absolute path without symlinks. It skips what is ignored or
// unreadable. It fails if a rule cannot be translated, and is safe for concurrent use.
func Examine(ctx context.Context, root string) (Findings, error) {
	f, err := vfs.OpenReal(root)
	if err != nil {
		return Findings{}, err
	}
	defer f.Close()
	files, err := os.OpenRoot(root)
	if err != nil {
		return Findings{}, err
	}
	defer files.Close()
	s := &survey{root: root, fs: f, files: files, dirs: vfs.NewDirCache(f), syncing: map[string]bool{}}
	defer s.dirs.Close()
	if err := s.walk(ctx, ""); err != nil {
		return Findings{}, err
	}
	s.examineParents()
	s.examineSettings()
	return s.findings()
}

// survey is one call of Examine.
type survey struct {
	root  string
	fs    vfs.FS
	files *os.Root
	dirs  vfs.DirCache
	// rules has Lockstep's rule files along the walk, and the translation so far as its local rules.
	rules ignore.Set

	found Findings
	// untranslated has the absolute paths of rule files that apply to the directory, but are not read.
	untranslated []string
	// syncing has the programs that still sync the directory, a part of it or a directory around it.
	syncing          map[string]bool
	placeholders     int
	firstPlaceholder id.Path
}

func (s *survey) walk(ctx context.Context, dir id.Path) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	names, _ := s.fs.ReadDir(dir) // What cannot be listed cannot sync either.
	if err := s.translateFiles(dir, names); err != nil {
		return err
	}
	if hasOpenJournal(s.fs, dir, names) {
		s.syncing[Nextcloud] = true
	}
	s.rules.Put(dir, watcher.ReadRules(s.fs, dir))
	defer s.rules.Put(dir, nil)
	rules := s.rules.In(dir)
	for _, name := range names {
		p := dir.Join(name)
		st, err := s.dirs.Lstat(p)
		if errors.Is(err, placeholder.Err) && !rules.Match(p, false).Ignored() {
			s.countPlaceholder(p)
		}
		if err != nil || name == id.ReservedName || rules.Match(p, st.Kind == vfs.Dir).Ignored() {
			continue
		}
		if err := s.visit(ctx, p, st); err != nil {
			return err
		}
	}
	return nil
}

// visit examines an entry that no rule has ignored so far.
func (s *survey) visit(ctx context.Context, p id.Path, st vfs.Stat) error {
	switch {
	case isMarkedIgnored(s.absolute(p)):
		text, err := translateMark(p)
		if err != nil {
			return s.untranslatable(Dropbox, err)
		}
		s.add(Dropbox, text, 1)
	case st.Kind == vfs.Dir:
		return s.walk(ctx, p)
	case placeholder.Is(s.fs, p, st):
		s.countPlaceholder(p)
	}
	return nil
}

func (s *survey) countPlaceholder(p id.Path) {
	if s.placeholders == 0 {
		s.firstPlaceholder = p
	}
	s.placeholders++
}

// translateFiles translates the rule files among the names in dir.
func (s *survey) translateFiles(dir id.Path, names []string) error {
	for _, program := range programs {
		if !slices.Contains(names, program.ruleFile) {
			continue
		}
		file := dir.Join(program.ruleFile)
		_, err := s.dirs.Lstat(file)
		isOutOfScope := dir != "" && !program.hasNestedRules
		if isOutOfScope || errors.Is(err, placeholder.Err) {
			s.untranslated = append(s.untranslated, s.absolute(file))
			continue
		}
		text, count, err := program.translate(s.files.FS(), file, runtime.GOOS)
		if err != nil {
			return s.untranslatable(program.name, err)
		}
		if len(s.found.Text)+len(text) > ignore.MaxBytes {
			return s.untranslatable(program.name, fmt.Errorf("%s: %w", file, errTooLarge))
		}
		if count > 0 {
			s.add(program.name, text, count)
			s.rules.SetLocal(ignore.Parse(s.found.Text))
		}
	}
	return nil
}

// add appends the translation of count rules.
func (s *survey) add(program string, text []byte, count int) {
	s.found.Text = append(s.found.Text, text...)
	s.found.Rules += count
	if !slices.Contains(s.found.Programs, program) {
		s.found.Programs = append(s.found.Programs, program)
	}
}

func (s *survey) untranslatable(whose string, err error) error {
	return api.Failf("cannot translate %s's ignore rules in %s: %w", whose, s.root, err).
		WithHint("nothing was synced; correct or remove that rule, and add the folder again")
}

func (s *survey) absolute(p id.Path) string {
	return filepath.Join(s.root, filepath.FromSlash(string(p)))
}

// examineParents matters if the directory is only a part of what another program has synced.
func (s *survey) examineParents() {
	for dir := s.root; dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		f, err := vfs.OpenReal(dir)
		if err != nil {
			continue
		}
		names, _ := f.ReadDir("") // A parent need not be readable.
		if hasOpenJournal(f, "", names) {
			s.syncing[Nextcloud] = true
		}
		_ = f.Close() // It was only read.
		for _, program := range programs {
			if slices.Contains(names, program.ruleFile) {
				s.untranslated = append(s.untranslated, filepath.Join(dir, program.ruleFile))
			}
		}
	}
}

// examineSettings looks for the directory in the programs' settings for this user.
func (s *survey) examineSettings() {
	for _, program := range programs {
		for _, file := range program.settingsNaming(s.root) {
			if mayBeRunning(program.processes) {
				s.syncing[program.name] = true
			}
			if program.userRuleFile == "" {
				continue
			}
			rules := filepath.Join(filepath.Dir(file), program.userRuleFile)
			if _, err := os.Stat(rules); err == nil {
				s.untranslated = append(s.untranslated, rules)
			}
		}
	}
}

// maxUntranslated limits the warnings about rule files.
const maxUntranslated = 5

func (s *survey) findings() (Findings, error) {
	var all ignore.Set
	all.Put("", ignore.Parse(s.found.Text))
	if all.Match(ignore.Name, false).Ignored() { // Otherwise the rules would not reach the other machines.
		s.found.Text = fmt.Appendf(s.found.Text, "# This file\n!/%s\n", ignore.Name)
	}
	if err := ignore.Check(s.found.Text); err != nil {
		return Findings{}, s.untranslatable("the other program", err)
	}
	for _, program := range programs {
		if s.syncing[program.name] {
			s.warn(stillSyncing(program.name))
		}
	}
	if overlapsOneDrive(s.root) {
		s.warn(stillSyncing(OneDrive))
	}
	if s.placeholders > 0 {
		s.warn(hasPlaceholders(s.placeholders, string(s.firstPlaceholder)))
	}
	for _, file := range s.untranslated[:min(len(s.untranslated), maxUntranslated)] {
		s.warn(reason.Sayingf("the ignore rules in %s are not translated, so files that they match will sync", render.Quoted(file)).
			WithHint("first put the rules that you need into a file named .lockstepignore in the directory that you are adding"))
	}
	return s.found, nil
}

func (s *survey) warn(cause *reason.Reason) {
	s.found.Warnings = append(s.found.Warnings, api.NewWarning(cause))
}

func stillSyncing(program string) *reason.Reason {
	return reason.Sayingf("%s seems to be syncing this directory still, and two programs can undo each other's changes", program).
		WithHint("let it download every file, and then stop it from syncing the directory")
}

func hasPlaceholders(count int, first string) *reason.Reason {
	subject := render.Quoted(first) + " is only a placeholder"
	if count > 1 {
		subject = fmt.Sprintf("%s, such as %s, are only placeholders", english.Plural(count, "file", ""), render.Quoted(first))
	}
	return reason.Saying(subject + " of another sync program, and will not sync").
		WithHint(`first choose "Always keep on this device" in OneDrive, "Keep Downloaded" or "Download Now" in iCloud Drive, ` +
			`"Make always available locally" in Nextcloud, or "Make available offline" in Dropbox`)
}
