package meta

import (
	"regexp"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// MaxGuestDepth is the largest number of components in a path that a guest may change or cause.
const MaxGuestDepth = 128

// MaxGuestPath is the length in bytes of the longest path that a guest may change or cause. No machine can sync a
// path beyond id.MaxPath. The difference leaves room for conflict names, and for the owner to move the directories above.
const MaxGuestPath = 3072

// maxMoveCheck limits the entries below moved directories that are checked for one save.
const maxMoveCheck = 250_000

// ignoreFileName is the name of the files that have a directory's ignore rules.
const ignoreFileName = ".lockstepignore"

// GuestPaths decides which paths a guest, login or link may change. The zero value is the strictest.
type GuestPaths struct {
	// AllowHooks is as in Share.
	AllowHooks bool
	// beforeNameChecks is true for a save without GuestCommitCmd.CheckNames.
	beforeNameChecks bool
	// beforePathChecks is true for a save without GuestCommitCmd.CheckPaths.
	beforePathChecks bool
}

// fits reports whether a path is neither too deep nor too long for a guest.
func (g GuestPaths) fits(depth, length int) bool {
	if g.beforePathChecks {
		return depth <= MaxGuestDepth && length <= id.MaxPath
	}
	return depth <= MaxGuestDepth && length <= MaxGuestPath
}

// Paths returns the rules for the paths that the share may change.
func (s Share) Paths() GuestPaths { return GuestPaths{AllowHooks: s.AllowHooks} }

// MayChange reports whether a guest may create, edit, move or delete an entry at p, judging by names
// alone. It may not touch symlinks, ignore files, .lockstep, .git, directories named *.git, anything in
// those, or a file named HEAD, which every repository needs. Nor may it touch sidecars of databases
// or, without AllowHooks, the hookNames. That includes each spelling that some file system takes for
// such a name.
func (g GuestPaths) MayChange(p id.Path, kind entry.Kind) bool {
	if p.Check() != nil || !g.fits(p.Depth(), len(p)) || !g.mayName(p.Base(), kind) {
		return false
	}
	for name := range strings.SplitSeq(string(p.Dir()), "/") {
		if !g.mayName(name, entry.Dir) {
			return false
		}
	}
	return true
}

// MayChangeIn is like MayChange, but also knows the bare repositories in t, whatever their names.
func (g GuestPaths) MayChangeIn(t *history.Tree, p id.Path, kind entry.Kind) bool {
	if !g.MayChange(p, kind) {
		return false
	}
	dir := entry.Root
	for name := range strings.SplitSeq(string(p), "/") {
		if !gitRoleOf(t, dir).admits(name) {
			return false
		}
		child, ok := t.Child(entry.Location{Parent: dir, Name: name})
		if !ok {
			return true
		}
		dir = child
	}
	return kind != entry.Dir || gitRoleOf(t, dir) != gitRepository
}

// MayMove reports whether a guest may move or rename the directory dir of t to the path to, as far as
// its descendants are concerned. None may get a path that is too deep or too long, and no symlink among
// them may get another meaning.
// None may be an ignore file, because another directory could then take the path without its rules.
// None may be a sidecar, a hook or part of a repository, which would then act on another directory.
func (g GuestPaths) MayMove(t *history.Tree, dir entry.ID, to id.Path) bool {
	check := moveCheck{paths: g, tree: t, after: t.Head, left: maxMoveCheck}
	return check.allows(dir, place{depth: to.Depth(), length: len(to)}, t.Path(dir).Dir() == to.Dir())
}

// shortName matches the 8.3 names that Windows may give to the protected names that start with a dot.
var shortName = regexp.MustCompile(`^(git|lockst|stigno|(gi|lo|st)[0-9a-f]{4})~[0-9]+$`)

// HasReservedName reports whether some file system takes a component of p for id.ReservedName.
func HasReservedName(p id.Path) bool {
	for name := range strings.FieldsFuncSeq(string(p), func(r rune) bool { return r == '/' || r == '\\' }) {
		folded := foldName(name)
		if folded == id.ReservedName {
			return true
		}
		if strings.HasPrefix(folded, "lo") && shortName.MatchString(folded) {
			return true
		}
	}
	return false
}

func (g GuestPaths) mayName(name string, kind entry.Kind) bool {
	if kind != entry.File && kind != entry.Dir {
		return false
	}
	if g.beforeNameChecks {
		return !anyPart(rules.OriginalName(name), kind, isProtectedName)
	}
	return !standsFor(name, kind, isProtectedName) && !standsFor(name, kind, g.isActiveName)
}

// standsFor reports whether matches accepts any of the folded names that an entry can come to have.
func standsFor(name string, kind entry.Kind, matches func(folded string, isDir bool) bool) bool {
	for {
		// Only Windows gives colons and backslashes a meaning. Elsewhere the whole name counts.
		if matches(foldSpelling(name), kind == entry.Dir) {
			return true
		}
		if strings.ContainsAny(name, `:\`) && anyPart(name, kind, matches) {
			return true
		}
		// Resolving a conflict gives a copy its original name, which can be that of another copy.
		original := rules.OriginalName(name)
		if original == name {
			return false
		}
		name = original
	}
}

// anyPart reports whether matches accepts any of the folded components into which Windows splits a name.
func anyPart(name string, kind entry.Kind, matches func(folded string, isDir bool) bool) bool {
	for rest, more := name, true; more; {
		var part string
		part, rest, more = strings.Cut(rest, `\`)
		if matches(foldName(part), more || kind == entry.Dir) {
			return true
		}
	}
	return false
}

// isActiveName reports whether programs would act on an entry in a way that the owner has not allowed.
func (g GuestPaths) isActiveName(folded string, isDir bool) bool {
	if g.beforeNameChecks {
		return false
	}
	folded = ligatures.Replace(folded)
	if isSidecarName(folded, isDir) {
		return true
	}
	return !g.AllowHooks && isHookName(folded)
}

func isProtectedName(folded string, isDir bool) bool {
	switch folded {
	case ".git", id.ReservedName, ignoreFileName, ".stignore":
		return true
	case "head":
		return !isDir
	}
	if isDir && strings.HasSuffix(folded, ".git") {
		return true
	}
	return strings.Contains(folded, "~") && shortName.MatchString(folded)
}

// foldSpelling maps every spelling of an ASCII name to its lower case. It uses no Unicode tables, which
// change between versions of Go.
func foldSpelling(name string) string {
	name = strings.Map(foldRune, name)
	name = strings.ReplaceAll(name, "\ufb06", "st")
	return strings.TrimRight(name, ". ")
}

// foldName is like foldSpelling, but also drops the name of a stream.
func foldName(name string) string {
	name = foldSpelling(name)
	if file, stream, ok := strings.Cut(name, ":"); ok { // NTFS has streams, such as "name::$DATA".
		if strings.HasPrefix(file, ".") || strings.Contains(stream, "$") {
			name = file
		}
	}
	return strings.TrimRight(name, ". ")
}

// ignorableRunes are the ranges that HFS+ or Linux's case folding leaves out when it compares names.
var ignorableRunes = [][2]rune{
	{0xad, 0xad}, {0x34f, 0x34f}, {0x61c, 0x61c}, {0x115f, 0x1160}, {0x17b4, 0x17b5}, {0x180b, 0x180f},
	{0x200b, 0x200f}, {0x202a, 0x202e}, {0x2060, 0x206f}, {0x3164, 0x3164}, {0xfe00, 0xfe0f}, {0xfeff, 0xfeff},
	{0xffa0, 0xffa0}, {0xfff0, 0xfff8}, {0x1bca0, 0x1bca3}, {0x1d173, 0x1d17a}, {0xe0000, 0xe0fff},
}

// foldRune returns -1 for a rune to leave out.
func foldRune(r rune) rune {
	switch {
	case 'A' <= r && r <= 'Z':
		return r - 'A' + 'a'
	case r < 0x80:
		return r
	case r == '\u0130' || r == '\u0131': // Turkish
		return 'i'
	case r == '\u212a': // kelvin
		return 'k'
	case r == '\u017f': // long s
		return 's'
	case r == '\ufb05': // the other ligature of s and t
		return '\ufb06'
	}
	for _, span := range ignorableRunes {
		if span[0] <= r && r <= span[1] {
			return -1
		}
	}
	return r
}

// gitRole says how close a directory is to being a Git repository.
type gitRole uint8

const (
	gitNone gitRole = iota
	gitHasHead
	gitRepository
)

// gitRoleOf applies Git's test for a repository. A guest cannot change the answer.
func gitRoleOf(t *history.Tree, dir entry.ID) gitRole {
	has := func(name string) bool {
		_, ok := t.Child(entry.Location{Parent: dir, Name: name})
		return ok
	}
	head, ok := t.Child(entry.Location{Parent: dir, Name: "HEAD"})
	switch {
	case !ok || t.Head(head).Kind == entry.Dir:
		return gitNone
	case has("objects") && has("refs"), has("commondir"):
		return gitRepository
	}
	return gitHasHead
}

// admits reports whether a guest may use a name in a directory with this role.
func (r gitRole) admits(name string) bool {
	if r != gitHasHead {
		return r == gitNone
	}
	folded := foldName(name)
	return folded != "objects" && folded != "refs" && folded != "commondir"
}

// place describes where an entry is.
type place struct {
	depth, length int // of its path
	// closed is true if a guest may change neither the entry nor anything below it.
	closed bool
	role   gitRole
}

// child returns the depth and the length of the path of an entry in p.
func (p place) child(name string) place {
	return place{depth: p.depth + 1, length: p.length + 1 + len(name)}
}

// layout is GuestPaths.MayChangeIn by entry ID, for the folder before or after a commit.
type layout struct {
	paths   GuestPaths
	before  *history.Tree
	version func(entry.ID) entry.Version
	dirs    map[entry.ID]place
}

func newLayout(paths GuestPaths, before *history.Tree, version func(entry.ID) entry.Version) layout {
	root := place{length: -1, role: gitRoleOf(before, entry.Root)}
	return layout{paths: paths, before: before, version: version, dirs: map[entry.ID]place{entry.Root: root}}
}

func (l layout) place(i entry.ID) place {
	if p, ok := l.dirs[i]; ok {
		return p
	}
	v := l.version(i)
	parent := l.place(v.Parent)
	p := parent.child(v.Name)
	if v.Kind == entry.Dir {
		p.role = gitRoleOf(l.before, i)
	}
	tooLong := !l.paths.fits(p.depth, p.length)
	protected := p.role == gitRepository || !parent.role.admits(v.Name) || !l.paths.mayName(v.Name, v.Kind)
	p.closed = parent.closed || tooLong || protected
	if v.Kind == entry.Dir {
		l.dirs[i] = p
	}
	return p
}

// path returns an entry's path, or "" if that is too long.
func (l layout) path(i entry.ID) id.Path {
	if i == entry.Root || l.place(i).length > id.MaxPath {
		return ""
	}
	v := l.version(i)
	return l.path(v.Parent).Join(v.Name)
}

// moveCheck examines the entries that move along with directories.
type moveCheck struct {
	paths GuestPaths
	tree  *history.Tree
	after func(entry.ID) entry.Version
	left  int // entries that may still be read
}

// allows checks the descendants of dir, which gets the place to. inPlace is true if it keeps its parent.
func (m *moveCheck) allows(dir entry.ID, to place, inPlace bool) bool {
	return m.walk(dir, to, func(v entry.Version, at place) bool {
		switch {
		case foldName(v.Name) == ignoreFileName, standsFor(v.Name, v.Kind, m.paths.isActiveName):
			return false
		case !m.paths.beforePathChecks && standsFor(v.Name, v.Kind, isProtectedName):
			return false
		case !m.paths.beforePathChecks && at.length > MaxGuestPath:
			return false
		case inPlace:
			return true
		case v.Kind == entry.Symlink && mayClimb(v.Target, at.depth-to.depth):
			return false
		}
		return at.depth <= MaxGuestDepth
	})
}

// walk reports whether all entries that move with dir are acceptable. dir gets the place to.
func (m *moveCheck) walk(dir entry.ID, to place, accepts func(v entry.Version, at place) bool) bool {
	for i := range m.tree.Children(dir) {
		m.left--
		v := m.after(i)
		at := to.child(v.Name)
		switch {
		case m.left < 0:
			return false
		case !v.IsLive() || v.Parent != dir: // It stays behind.
		case !accepts(v, at):
			return false
		case v.Kind == entry.Dir && !m.walk(i, at, accepts):
			return false
		}
	}
	return true
}

// mayClimb reports whether following a symlink's target may go up by the given number of levels.
func mayClimb(target string, levels int) bool {
	if strings.HasPrefix(target, "/") {
		return false
	}
	descended := false
	for name := range strings.SplitSeq(strings.ReplaceAll(target, `\`, "/"), "/") {
		switch {
		case name == "" || name == ".":
		case name != "..":
			descended = true
		case descended: // The way down may have led through another symlink.
			return true
		default:
			levels--
		}
	}
	return levels <= 0
}
