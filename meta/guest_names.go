package meta

import (
	"regexp"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// hookNames has the files and directories from which well-known programs run code without being asked to,
// in lower case. A directory is listed as a whole, so that no rename can complete a path such as
// .vscode/tasks.json. A star at the start or the end stands for any text. docs/reference/protected-names.md
// repeats the list.
//
// The state machine reads it. Adding a name changes the result of existing logs, unless a new field of
// GuestCommitCmd guards that.
var hookNames = slices.Concat(toolNames, settingNames)

// toolNames are the hookNames that keep everyone but the owner from moving or deleting the directory around them.
var toolNames = slices.Concat(
	// Version control and its hooks.
	strings.Fields(`.githooks .git-hooks .gitconfig .husky .huskyrc* husky.config.* .lintstagedrc*
		lint-staged.config.* .simple-git-hooks* simple-git-hooks.* .pre-commit-config.* .lefthook* lefthook.*
		lefthook-local.* .hg .hgrc .jj .sl .svn`),
	// Shells, and what they load on entering a directory.
	strings.Fields(`.profile .bashrc .bash_profile .bash_login .bash_logout .bash_aliases .bash_completion .zshenv
		.zprofile .zshrc .zlogin .zlogout .cshrc .tcshrc .kshrc .tmux.conf .xinitrc .xprofile .xsession .xsessionrc
		.config .local .ssh .envrc .direnv .mise mise.toml mise.local.toml .mise.toml .mise.local.toml`),
	// Package managers, debuggers and interpreters.
	strings.Fields(`.cargo .mvn .npmrc .pnpmfile.cjs .yarn .yarnrc .yarnrc.yml .gdbinit .lldbinit .rprofile .renviron
		.sqliterc`),
)

// settingNames are the hookNames that programs leave in whatever directory they open. A person may move or delete
// the directory around them.
var settingNames = slices.Concat(
	// Editors and their assistants.
	strings.Fields(`.vscode *.code-workspace .idea .run .zed .devcontainer .devcontainer.json .claude .codex
		.cursor .gemini .mcp.json .dir-locals.el .dir-locals-2.el .emacs .emacs.d .exrc _exrc .vim .vimrc _vimrc
		.gvimrc _gvimrc .lvimrc .nvim.lua .nvimrc .lazy.lua`),
	// File managers.
	strings.Fields(`autorun.inf desktop.ini .autorun .directory`),
)

// anyShortName splits a name that Windows may have generated into its stem and its extension.
var anyShortName = regexp.MustCompile(`^([^.~]{1,6})~[0-9]+(?:\.([^.]{1,3}))?$`)

// hashedStem is the stem of a short name once the first few numbers are taken.
var hashedStem = regexp.MustCompile(`^..[0-9a-f]{4}$`)

// splitShortName returns the parts of a folded name such as "vscode~1", and whether it has that form.
func splitShortName(folded string) (stem, extension string, ok bool) {
	if !strings.Contains(folded, "~") { // This spares nearly all names the regular expression.
		return "", "", false
	}
	parts := anyShortName.FindStringSubmatch(folded)
	if parts == nil {
		return "", "", false
	}
	return parts[1], parts[2], true
}

// abbreviates reports whether Windows may give the name long a short name with this stem and extension.
func abbreviates(stem, extension, long string) bool {
	// A star may stand for whatever fits the short name.
	if suffix, ok := strings.CutPrefix(long, "*"); ok {
		long = stem + suffix
	} else if prefix, ok := strings.CutSuffix(long, "*"); ok {
		long = prefix + "." + extension
	}
	long = strings.TrimPrefix(long, ".")
	longExtension := ""
	if dot := strings.LastIndexByte(long, '.'); dot >= 0 {
		longExtension = long[dot+1:]
		long = strings.ReplaceAll(long[:dot], ".", "")
	}
	if extension != longExtension[:min(len(longExtension), 3)] {
		return false
	}
	if hashedStem.MatchString(stem) && strings.HasPrefix(long, stem[:2]) {
		return true
	}
	return stem == long[:min(len(long), 6)]
}

// ligatures has the letters that case folding expands and foldName leaves alone. They are not part of
// foldName, because old saves must be judged as they were.
var ligatures = strings.NewReplacer(
	"\u00df", "ss", "\u1e9e", "ss", "\ufb00", "ff", "\ufb01", "fi", "\ufb02", "fl", "\ufb03", "ffi", "\ufb04", "ffl",
)

// isAmong reports whether a name matches one of names, which are hookNames.
func isAmong(names []string, folded string) bool {
	stem, extension, isShort := splitShortName(folded)
	if isShort {
		return slices.ContainsFunc(names, func(long string) bool { return abbreviates(stem, extension, long) })
	}
	return slices.ContainsFunc(names, func(pattern string) bool { return matchesPattern(folded, pattern) })
}

// matchesPattern reports whether a name matches an element of hookNames.
func matchesPattern(folded, pattern string) bool {
	if suffix, ok := strings.CutPrefix(pattern, "*"); ok {
		return strings.HasSuffix(folded, suffix)
	}
	if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
		return strings.HasPrefix(folded, prefix)
	}
	return folded == pattern
}

// sidecarSuffixes are what SQLite appends to the name of a database to find its log, index and journal.
var sidecarSuffixes = []string{"-wal", "-shm", "-journal"}

// superJournal matches the name of the journal of a transaction over several databases.
var superJournal = regexp.MustCompile(`^(.+)-mj[0-9a-f]{8,9}$`)

// hasExtension matches "books.db", but neither "2026.01" nor "Dr. Who".
var hasExtension = regexp.MustCompile(`.\.[a-z][a-z0-9]*$`)

// databaseOf returns the name of the database whose sidecar would have the given name, or "".
func databaseOf(name string) string {
	for _, suffix := range sidecarSuffixes {
		if database, ok := strings.CutSuffix(name, suffix); ok {
			return database
		}
	}
	if !strings.Contains(name, "-mj") {
		return ""
	}
	if parts := superJournal.FindStringSubmatch(name); parts != nil {
		return parts[1]
	}
	return ""
}

// isSidecarName reports whether SQLite could take an entry for part of a database. Neither content nor
// neighbors can clear a file: SQLite acts on a journal without a header, a database can have any name, and
// it may be ignored or arrive later. A directory can only keep a database from opening, so one with an
// ordinary name such as "my-journal" passes.
func isSidecarName(folded string, isDir bool) bool {
	if _, extension, isShort := splitShortName(folded); isShort {
		return strings.Contains(extension, "-") // "books~1.db-"
	}
	database := databaseOf(folded)
	if database == "" {
		return false
	}
	return !isDir || hasExtension.MatchString(database)
}

// HasSidecarName reports whether a file at p would have the name of a database's sidecar.
func HasSidecarName(p id.Path) bool { return standsFor(p.Base(), entry.File, isSidecarName) }

// IsHookPath reports whether a guest needs Share.AllowHooks, and nothing else, to change a file at p.
func IsHookPath(p id.Path) bool {
	withHooks, withoutHooks := GuestPaths{AllowHooks: true}, GuestPaths{}
	return withHooks.MayChange(p, entry.File) && !withoutHooks.MayChange(p, entry.File)
}

// MakesSidecar reports whether a new entry at l would form a database and its sidecar together with an entry
// that t has. A guest may not create an entry there, or move one there, although its name is allowed.
func MakesSidecar(t *history.Tree, l entry.Location, kind entry.Kind) bool {
	if kind != entry.Dir {
		return hasSidecar(l, func(sidecar entry.Location) bool {
			_, exists := t.Child(sidecar)
			return exists
		})
	}
	database := databaseOf(l.Name)
	if database == "" {
		return false
	}
	sibling, exists := t.Child(entry.Location{Parent: l.Parent, Name: database})
	return exists && t.Head(sibling).Kind != entry.Dir
}

// hasSidecar reports whether any place is taken where a database at l would have a sidecar.
func hasSidecar(l entry.Location, isTaken func(entry.Location) bool) bool {
	return slices.ContainsFunc(sidecarSuffixes, func(suffix string) bool {
		return isTaken(entry.Location{Parent: l.Parent, Name: l.Name + suffix})
	})
}
