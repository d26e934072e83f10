package ignore

import "github.com/lockstep-sync/lockstep/internal/id"

// Set holds a folder's rule files by directory. The zero value is empty. Concurrent reads are
// safe, but writes need exclusive access.
type Set struct {
	files  map[id.Path]*Rules
	local  *Rules
	only   *Only
	holds  holds
	weight int // total weight of files
}

const (
	// maxWeight limits a set's memory use in bytes. It allows about 400,000 rules.
	maxWeight  = 32 << 20
	reasonMany = "the folder's ignore files exceed the combined limit of about 400,000 rules"
)

// SetOnly makes the set ignore all paths that o excludes, regardless of other rules.
func (s *Set) SetOnly(o *Only) { s.only = o }

// SetLocal sets the rules of LocalFile, which may be nil.
func (s *Set) SetLocal(r *Rules) { s.local = r }

// Local returns the argument of SetLocal.
func (s *Set) Local() *Rules { return s.local }

// Put sets the rules for dir, or removes them if r is nil. Rules that exceed the set's memory
// limit are stored as Unusable.
func (s *Set) Put(dir id.Path, r *Rules) {
	if old := s.files[dir]; old != nil {
		s.weight -= old.weight
	}
	if r == nil {
		delete(s.files, dir)
		return
	}
	if s.files == nil {
		s.files = make(map[id.Path]*Rules)
	}
	if s.weight+r.weight > maxWeight {
		r = Unusable(reasonMany)
	}
	s.files[dir] = r
	s.weight = s.weight + r.weight
}

// CanRetry reports whether the file in dir exceeded the memory limit and would now fit.
func (s *Set) CanRetry(dir id.Path) bool {
	return s.files[dir].Reason() == reasonMany && s.weight+64*(maxLines+1)+MaxBytes <= maxWeight
}

// Get returns the rules of the file in dir, nil if there is none.
func (s *Set) Get(dir id.Path) *Rules { return s.files[dir] }

// Empty reports whether the set has no rule files, no holds and no Only.
func (s *Set) Empty() bool {
	holdsNothing := len(s.holds.names) == 0 && len(s.holds.former) == 0
	return len(s.files) == 0 && holdsNothing && s.local == nil && s.only == nil
}

// Each calls f with every directory that has a rule file, in no order.
func (s *Set) Each(f func(dir id.Path, r *Rules)) {
	for d, r := range s.files {
		f(d, r)
	}
}

// Match is a matching rule and the directory of its file. The zero value means no match.
type Match struct {
	Dir  id.Path
	Rule *Rule
	// Local is true if the rule is in LocalFile, or is a hold.
	Local bool

	// former is the former rule behind a hold, if there is one.
	former *Rule
	// isUnlisted is true if nothing but former holds the path.
	isUnlisted bool
}

// File returns the path of the file that has the rule.
func (m Match) File() id.Path {
	if m.Local {
		return LocalFile
	}
	return m.Dir.Join(Name)
}

// IgnoredEverywhere reports whether the path is ignored by a rule that all nodes share.
func (m Match) IgnoredEverywhere() bool {
	return m.Ignored() && !m.Local && !m.Rule.only && !m.Rule.unusable
}

// Ignored reports whether the path is ignored.
func (m Match) Ignored() bool { return m.Rule != nil && m.Rule.Ignores() }

// Match returns the last matching rule in the deepest file that has one. If an ancestor of p is
// ignored, it returns the ancestor's match instead.
func (s *Set) Match(p id.Path, dir bool) Match {
	sc := s.In(p.Dir())
	return sc.Match(p, dir)
}

// Scope matches the entries of one directory. The zero value applies the built-in rules to the entries
// themselves, but not to their ancestors.
type Scope struct {
	dir         id.Path
	files       []ruleFile // the deepest first
	inherited   Match      // set if the directory itself is ignored
	local       *Rules
	only        *Only
	held        map[string]bool // names in dir; see holds
	former      []ruleFile
	formerAbove *Rule // the former rule that matches the directory itself
}

// ruleFile is a parsed rule file and its directory.
type ruleFile struct {
	dir   id.Path
	rules *Rules
}

// last returns the file's last rule that matches p, whose name begins at base.
func (f ruleFile) last(p id.Path, base int, dir bool) *Rule {
	skip := len(f.dir)
	if skip > 0 {
		skip++ // the slash
	}
	return f.rules.last(string(p[skip:]), base-skip, dir)
}

// In returns the scope for dir. Later changes to the set do not affect it.
func (s *Set) In(dir id.Path) Scope {
	sc := Scope{dir: dir, local: s.local, only: s.only}
	if s.only != nil && !s.only.Includes(dir, true) {
		return Scope{dir: dir, inherited: Match{Rule: &s.only.excluded}}
	}
	for at := 0; ; {
		sc.dir = dir[:at]
		sc.held = s.holds.names[sc.dir]
		for _, r := range s.holds.former[sc.dir] {
			sc.former = append(sc.former, ruleFile{sc.dir, r})
		}
		if r := s.files[sc.dir]; r != nil {
			sc.files = append([]ruleFile{{sc.dir, r}}, sc.files...)
		}
		if at == len(dir) {
			return sc
		}
		end := at + 1
		for end < len(dir) && dir[end] != '/' {
			end++
		}
		m := sc.match(dir[:end], true)
		if m.Ignored() && !m.isUnlisted { // A directory that already syncs gets no hold, so its entries need their own.
			return Scope{dir: dir, inherited: m}
		}
		sc.formerAbove = m.former
		at = end
	}
}

// Match is like Set.Match for a direct child of the scope's directory.
func (sc *Scope) Match(p id.Path, dir bool) Match {
	if sc.inherited.Rule != nil {
		return sc.inherited
	}
	if sc.only != nil && !sc.only.Includes(p, dir) {
		return Match{Rule: &sc.only.excluded}
	}
	return sc.match(p, dir)
}

func (sc *Scope) match(p id.Path, dir bool) Match {
	base := len(p)
	for base > 0 && p[base-1] != '/' {
		base--
	}
	shared := sc.matchShared(p, base, dir)
	if shared.Ignored() {
		return shared
	}
	if sc.local != nil {
		if r := sc.local.last(string(p), base, dir); r != nil && r.Ignores() {
			return Match{Rule: r, Local: true}
		}
	}
	if held := sc.matchHeld(p, base, dir); held.Rule != nil {
		return held
	}
	return shared
}

// matchShared applies the rules that all nodes have. The name of p begins at base.
func (sc *Scope) matchShared(p id.Path, base int, dir bool) Match {
	if r := matchGit(p, base, dir); r != nil {
		return Match{Rule: r}
	}
	for _, f := range sc.files {
		if r := f.last(p, base, dir); r != nil {
			return Match{Dir: f.dir, Rule: r}
		}
	}
	return Match{Rule: systemFiles.last(string(p), base, dir)}
}
