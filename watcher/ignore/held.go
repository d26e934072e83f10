package ignore

import (
	"maps"
	"path"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// HeldFile is the path of the file that lists the holds of a folder; see Set.Hold and Set.KeepFormer.
	HeldFile = id.ReservedName + "/unignored"
	// maxFormerWeight limits the memory use of former rules in bytes, because peers can cause more of them.
	maxFormerWeight = 8 << 20
)

// everything stands in for former rules that cannot be kept. It costs the user questions, but sends nothing.
var everything = Parse([]byte("*"))

// heldRule is the match of every held path.
var heldRule = &Rule{Text: "held until you send it or keep it private"}

// Held reports whether the rule represents a hold.
func (r *Rule) Held() bool { return r == heldRule }

// holds is what a Set ignores until the node's user decides. Its maps are replaced and never modified, because
// scopes and other sets go on using the old ones.
type holds struct {
	// names is true for a held entry, and false for one that the user has approved. It is keyed by directory.
	names  map[id.Path]map[string]bool
	former Former
}

// Former has the rule files that were taken away, by directory. Each applies by itself, so an exception in one
// cannot weaken another.
type Former map[id.Path][]*Rules

// Add adds r, which may be nil, unless dir has the same rules already.
func (f Former) Add(dir id.Path, r *Rules) {
	if r != nil && !slices.ContainsFunc(f[dir], r.equals) {
		f[dir] = append(slices.Clip(f[dir]), r) // A clone of f shares the slice.
	}
}

func (r *Rules) equals(other *Rules) bool {
	return r == other || slices.EqualFunc(r.rules, other.rules, func(a, b Rule) bool { return a.Text == b.Text })
}

// Hold makes the set ignore paths even if no rule does. It is for paths whose rule has been taken away without the
// consent of this node's user.
func (s *Set) Hold(paths []id.Path) {
	s.changeNames(paths, func(names map[string]bool, name string) { names[name] = true })
}

// Release undoes Hold. A former rule may still hold the paths.
func (s *Set) Release(paths []id.Path) {
	s.changeNames(paths, func(names map[string]bool, name string) { delete(names, name) })
}

// Approve undoes Hold, and exempts the paths from the former rules.
func (s *Set) Approve(paths []id.Path) {
	s.changeNames(paths, func(names map[string]bool, name string) { names[name] = false })
}

// KeepFormer makes the set hold whatever the given rule files would ignore. A path hold alone would not cover
// a copy of the held file, or the next file of its kind.
func (s *Set) KeepFormer(more Former) {
	if len(more) == 0 {
		return
	}
	former := Former{}
	maps.Copy(former, s.holds.former)
	weight := 0
	for _, files := range former {
		for _, rules := range files {
			weight += rules.weight
		}
	}
	for dir, files := range more {
		for _, rules := range files {
			if slices.ContainsFunc(former[dir], rules.equals) {
				continue
			}
			if weight+rules.weight > maxFormerWeight {
				rules = everything
			}
			former.Add(dir, rules)
			weight += rules.weight
		}
	}
	s.holds.former = former
}

// Former returns the rules that KeepFormer has kept. The caller must not modify them.
func (s *Set) Former() Former { return s.holds.former }

// DropFormer undoes KeepFormer, except for the rules behind those of the held paths that LocalFile ignores. The user
// has kept those private, and will want to be asked about the next of their kind.
func (s *Set) DropFormer(held []id.Path) {
	isNeeded := map[*Rule]bool{}
	for _, p := range held {
		scope := s.In(p.Dir())
		for _, isDir := range []bool{false, true} {
			if m := scope.Match(p, isDir); m.Local && !m.Rule.Held() {
				isNeeded[scope.matchHeld(p, len(p)-len(p.Base()), isDir).former] = true
			}
		}
	}
	former := Former{}
	for dir, files := range s.holds.former {
		for _, rules := range files {
			former.Add(dir, rules.narrowed(isNeeded))
		}
	}
	s.holds.former = former
}

// narrowed returns the needed rules and the exceptions that follow them, or nil if none is needed.
func (r *Rules) narrowed(isNeeded map[*Rule]bool) *Rules {
	kept := &Rules{weight: r.weight}
	for i, rule := range r.rules {
		isException := rule.negated && kept.Len() > 0
		if isNeeded[&r.rules[i]] || isException {
			kept.add(rule)
		}
	}
	if kept.Len() == 0 {
		return nil
	}
	return kept
}

// ShareHeld gives s the holds of another set.
func (s *Set) ShareHeld(other *Set) { s.holds = other.holds }

func (s *Set) changeNames(paths []id.Path, change func(names map[string]bool, name string)) {
	changed := map[id.Path]map[string]bool{}
	for _, p := range paths {
		dir := p.Dir()
		if changed[dir] == nil {
			changed[dir] = map[string]bool{}
			maps.Copy(changed[dir], s.holds.names[dir])
		}
		change(changed[dir], p.Base())
	}
	next := map[id.Path]map[string]bool{}
	maps.Copy(next, s.holds.names)
	maps.Copy(next, changed)
	maps.DeleteFunc(next, func(_ id.Path, names map[string]bool) bool { return len(names) == 0 })
	s.holds.names = next
}

// matchHeld applies the holds. The name of p begins at base.
func (sc *Scope) matchHeld(p id.Path, base int, dir bool) Match {
	isHeld, isListed := sc.held[string(p[base:])]
	if isListed && !isHeld {
		return Match{}
	}
	former := sc.formerAbove
	for i := 0; former == nil && i < len(sc.former); i++ {
		if r := sc.former[i].last(p, base, dir); r != nil && r.Ignores() {
			former = r
		}
	}
	if !isHeld && former == nil {
		return Match{}
	}
	return Match{Rule: heldRule, Local: true, former: former, isUnlisted: !isHeld}
}

// NeedsHold reports whether only a former rule holds the path, so that Hold has yet to be called for it.
func (m Match) NeedsHold() bool { return m.isUnlisted }

// ByName returns rules that go on ignoring p, whose match is m, and its like wherever the directory of p is moved.
// It returns nil if no rule file is behind the match.
func (m Match) ByName(p id.Path, dir bool) *Rules {
	rule := m.Rule
	if m.former != nil {
		rule = m.former
	}
	if rule.Line == 0 {
		return nil
	}
	text := "**/" + path.Base(rule.pattern) // The prefix keeps a name from being read as a comment or an exception.
	if rule.dirOnly {
		text += "/"
	}
	rules := Parse([]byte(text + "\r\n"))
	if rules.last(p.Base(), 0, dir) == nil { // The rule matched a directory above p.
		return everything
	}
	return rules
}
