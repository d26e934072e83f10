package meta

import (
	"cmp"
	"iter"
	"regexp"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta/command"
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
	// person is true for a person's save with GuestCommitCmd.PersonalNames, and own if that is to their own folder.
	person, own bool
	// allowsSettings is true in the result of forContents for a person.
	allowsSettings bool
}

// sizeRule returns the rule that a path breaks by being too deep or too long for a guest, or 0.
func (g GuestPaths) sizeRule(depth, length int) PathRule {
	longest := MaxGuestPath
	if g.beforePathChecks {
		longest = id.MaxPath
	}
	switch {
	case depth > MaxGuestDepth:
		return RuleDepth
	case length > longest:
		return RuleLength
	}
	return 0
}

// Paths returns the rules for the paths that the share may change at every level.
func (s Share) Paths() GuestPaths { return GuestPaths{AllowHooks: s.AllowHooks} }

// PathsAt is like Paths for one level. From level.PersonalNames on, a person may move or delete a directory that
// contains settingNames. In their own folder they may also use every name, but for entries that are then withheld;
// see IsWithheld.
func (s Share) PathsAt(l level.Level) GuestPaths {
	paths := s.Paths()
	paths.person = l >= level.PersonalNames && s.Kind == command.SharePerson
	paths.own = paths.person && s.IsPerson()
	return paths
}

// forContents returns the rules for entries that are moved or deleted only because their directory is.
func (g GuestPaths) forContents() GuestPaths {
	g.allowsSettings = g.person
	return g
}

// MayChange reports whether a guest may create, edit, move or delete an entry at p, judging by names
// alone. It may not touch symlinks, ignore files, .lockstep, .git, directories named *.git, anything in
// those, or a file named HEAD, which every repository needs. Nor may it touch sidecars of databases
// or, without AllowHooks, the hookNames. That includes each spelling that some file system takes for
// such a name. It makes no exception for an own folder, where the answer depends on the entries.
func (g GuestPaths) MayChange(p id.Path, kind entry.Kind) bool {
	return p.Check() == nil && !g.Check(p, kind).Refuses()
}

// Check is like MayChange for a valid path, and says why.
func (g GuestPaths) Check(p id.Path, kind entry.Kind) PathRefusal {
	if rule := g.sizeRule(p.Depth(), len(p)); rule != 0 {
		return PathRefusal{Rule: rule, Path: p}
	}
	return g.checkNames(p, kind)
}

func (g GuestPaths) checkNames(p id.Path, kind entry.Kind) PathRefusal {
	for at, atKind := range descend(p, kind) {
		if rule := g.nameRule(at.Base(), atKind); rule != 0 {
			return PathRefusal{Rule: rule, Path: at}
		}
	}
	return PathRefusal{}
}

// descend yields the directories above p, from the top, and then p with its kind.
func descend(p id.Path, kind entry.Kind) iter.Seq2[id.Path, entry.Kind] {
	return func(yield func(id.Path, entry.Kind) bool) {
		for i := range len(p) {
			if p[i] == '/' && !yield(p[:i], entry.Dir) {
				return
			}
		}
		yield(p, kind)
	}
}

// MayChangeIn is like MayChange, but also knows the bare repositories in t, whatever their names, and what
// a person may change in their own folder.
func (g GuestPaths) MayChangeIn(t *history.Tree, p id.Path, kind entry.Kind) bool {
	return p.Check() == nil && !g.CheckIn(t, p, kind).Refuses()
}

// CheckIn is like MayChangeIn for a valid path, and says why.
func (g GuestPaths) CheckIn(t *history.Tree, p id.Path, kind entry.Kind) PathRefusal {
	if rule := g.sizeRule(p.Depth(), len(p)); rule != 0 {
		return PathRefusal{Rule: rule, Path: p}
	}
	reached, exists := entry.Root, true
	for at, atKind := range descend(p, kind) {
		if exists && !g.gitRoleOf(t, reached).admits(at.Base()) {
			return PathRefusal{Rule: RuleGit, Path: at}
		}
		if exists {
			reached, exists = t.Child(entry.Location{Parent: reached, Name: at.Base()})
		}
		rule := g.nameRule(at.Base(), atKind)
		if rule == 0 {
			continue
		}
		isMachines := exists && !g.mayWithhold(t, reached)
		if !g.own || rule == RuleSymlink || isMachines {
			return PathRefusal{Rule: rule, Path: at}
		}
	}
	if exists && kind == entry.Dir && g.gitRoleOf(t, reached) == gitRepository {
		return PathRefusal{Rule: RuleGit, Path: p}
	}
	return PathRefusal{}
}

// MayMove reports whether a guest may move or rename the directory dir of t to the path to, as far as
// its descendants are concerned. None may get a path that is too deep or too long, and no symlink among
// them may get another meaning.
// None may be an ignore file, because another directory could then take the path without its rules.
// None may be a sidecar, a hook or part of a repository, which would then act on another directory.
// Share.PathsAt has the exceptions for people.
func (g GuestPaths) MayMove(t *history.Tree, dir entry.ID, to id.Path) bool {
	moves := moveCheck{paths: g.forContents(), tree: t, after: t.Head, left: maxMoveCheck}
	return !moves.check(dir, place{depth: to.Depth(), length: len(to)}, t.Path(dir).Dir() == to.Dir()).Refuses()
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

// nameRule returns the rule by which mayName refuses a name, or 0.
func (g GuestPaths) nameRule(name string, kind entry.Kind) PathRule {
	switch {
	case g.mayName(name, kind):
		return 0
	case kind == entry.Symlink:
		return RuleSymlink
	}
	return ruleOfProtected(name, kind)
}

// ruleOfProtected returns the rule that covers a name which is known to be protected.
func ruleOfProtected(name string, kind entry.Kind) PathRule {
	isIgnoreName := func(folded string, _ bool) bool { return folded == ignoreFileName || folded == ".stignore" }
	switch {
	case standsFor(name, kind, isIgnoreName):
		return RuleIgnoreFile
	case HasReservedName(id.Path(name)):
		return RuleReserved
	case standsFor(name, kind, isProtectedName):
		return RuleGit
	case standsFor(name, kind, isSidecarName):
		return RuleSidecar
	}
	return RuleHook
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
	if g.allowsSettings {
		return !g.AllowHooks && isAmong(toolNames, folded)
	}
	return !g.AllowHooks && isAmong(hookNames, folded)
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
func (g GuestPaths) gitRoleOf(t *history.Tree, dir entry.ID) gitRole {
	has := func(name string) bool {
		_, ok := t.Child(entry.Location{Parent: dir, Name: name})
		return ok
	}
	head, ok := t.Child(entry.Location{Parent: dir, Name: "HEAD"})
	switch {
	case !ok || t.Head(head).Kind == entry.Dir:
		return gitNone
	case g.own && t.IsMarked(head): // No machine has this file.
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
	// closedBy, unless it is 0, lets a guest change neither the entry nor anything below it. closedAt is the
	// topmost entry that breaks a rule.
	closedBy PathRule
	closedAt entry.ID
	role     gitRole
}

func (p place) isClosed() bool { return p.closedBy != 0 }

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

func newLayout(paths GuestPaths, before *history.Tree, root place, version func(entry.ID) entry.Version) layout {
	return layout{paths: paths, before: before, version: version, dirs: map[entry.ID]place{entry.Root: root}}
}

func (l layout) place(i entry.ID) place {
	if p, ok := l.dirs[i]; ok {
		return p
	}
	v := l.version(i)
	if v.Kind == entry.Dir {
		// Changes that the conflict rules have not seen yet can form a cycle, which would recurse for ever.
		l.dirs[i] = place{length: id.MaxPath, closedBy: RuleDepth, closedAt: i}
	}
	parent := l.place(v.Parent)
	p := parent.child(v.Name)
	if v.Kind == entry.Dir {
		p.role = l.paths.gitRoleOf(l.before, i)
	}
	if parent.isClosed() {
		p.closedBy = parent.closedBy
		p.closedAt = parent.closedAt
	} else {
		p.closedBy = cmp.Or(l.paths.sizeRule(p.depth, p.length), l.entryRule(v, p.role, parent.role))
		p.closedAt = i
	}
	if v.Kind == entry.Dir {
		l.dirs[i] = p
	}
	return p
}

// entryRule returns the rule that v breaks by its name or by the roles of itself and its parent, or 0.
func (l layout) entryRule(v entry.Version, role, parentRole gitRole) PathRule {
	if role == gitRepository || !parentRole.admits(v.Name) {
		return RuleGit
	}
	rule := l.paths.nameRule(v.Name, v.Kind)
	isForName := rule != 0 && rule != RuleSymlink
	if isForName && l.paths.mayWithhold(l.before, v.ID) {
		return 0
	}
	return rule
}

// refusal says why the place of an entry is closed.
func (l layout) refusal(i entry.ID) PathRefusal {
	p := l.place(i)
	return PathRefusal{Rule: p.closedBy, Path: l.path(p.closedAt)}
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

// check examines the descendants of dir, which gets the place to. inPlace is true if it keeps its parent.
func (m *moveCheck) check(dir entry.ID, to place, inPlace bool) PathRefusal {
	rule, culprit := m.walk(dir, to, func(v entry.Version, at place) PathRule {
		switch {
		case m.pinsDirectory(v):
			return ruleOfProtected(v.Name, v.Kind)
		case !m.paths.beforePathChecks && at.length > MaxGuestPath:
			return RuleLength
		case inPlace:
			return 0
		case v.Kind == entry.Symlink && mayClimb(v.Target, at.depth-to.depth):
			return RuleSymlink
		case at.depth > MaxGuestDepth:
			return RuleDepth
		}
		return 0
	})
	switch {
	case rule == 0:
		return PathRefusal{}
	case rule == RuleMoveSize:
		return PathRefusal{Rule: rule, Path: m.tree.Path(dir)}
	case m.tree.Head(culprit).Kind == entry.Symlink:
		rule = RuleSymlink // Its name may be why, but must not be shown.
	}
	return PathRefusal{Rule: rule, Path: m.tree.Path(culprit), InMoved: true}
}

// pinsDirectory reports whether the name of v keeps the directories above it from being moved.
func (m *moveCheck) pinsDirectory(v entry.Version) bool {
	isActive := foldName(v.Name) == ignoreFileName || standsFor(v.Name, v.Kind, m.paths.isActiveName)
	isProtected := !m.paths.beforePathChecks && standsFor(v.Name, v.Kind, isProtectedName)
	if !isActive && !isProtected {
		return false
	}
	return !m.paths.mayWithhold(m.tree, v.ID)
}

// walk returns the first rule that an entry which moves with dir breaks, and that entry. dir gets the place to.
func (m *moveCheck) walk(dir entry.ID, to place, judge func(v entry.Version, at place) PathRule) (PathRule, entry.ID) {
	for i := range m.tree.Children(dir) {
		m.left--
		if m.left < 0 {
			return RuleMoveSize, dir
		}
		v := m.after(i)
		if !v.IsLive() || v.Parent != dir { // It stays behind.
			continue
		}
		at := to.child(v.Name)
		if rule := judge(v, at); rule != 0 {
			return rule, i
		}
		if v.Kind != entry.Dir {
			continue
		}
		if rule, culprit := m.walk(i, at, judge); rule != 0 {
			return rule, culprit
		}
	}
	return 0, dir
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
