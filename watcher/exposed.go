package watcher

import (
	"io"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Change is a change to the disk that may take files away from the rules that ignore them.
type Change struct {
	// From is renamed to To, unless both are empty.
	From, To id.Path
	// Rules has the rule files that change, by directory. A nil value removes one.
	Rules map[id.Path]*ignore.Rules
	// Hostile is true if another party may have arranged the change. An indexed file that was edited
	// then counts as private too.
	Hostile bool
}

// Exposed returns the topmost paths that are ignored or held and not indexed, and that no rule would ignore
// after c, together with the rules that they would lose. They have the names that they would have then. It reads
// the rule files from the disk, so it can be called before the first scan.
func (w *Watcher) Exposed(f vfs.FS, c Change) (Held, error) {
	x := exposure{Change: c, fs: f, index: w.opts.Index, found: newHeld()}
	for dir, rules := range c.Rules {
		if rules.OnlyAddsTo(ReadRules(f, dir)) { // That is the usual edit, and a search reads the whole tree.
			continue
		}
		x.before = w.rulesAbove(f, dir, nil)
		x.after = w.rulesAbove(f, dir, c.Rules)
		if err := x.search(dir, dir); err != nil {
			return Held{}, err
		}
	}
	if c.From == "" {
		return x.found, nil
	}
	x.before = w.rulesAbove(f, c.From, nil)
	x.after = w.rulesAbove(f, c.To, c.Rules)
	if x.before.Empty() && x.after.Empty() { // Rule files inside a directory move with it.
		return x.found, nil
	}
	for dir, files := range x.before.Former() {
		if !dir.Within(c.From) {
			continue
		}
		for _, rules := range files {
			x.found.former.Add(dir.Rebase(c.From, c.To), rules)
		}
	}
	before, after := x.before.In(c.From.Dir()), x.after.In(c.To.Dir())
	return x.found, x.visit(&before, &after, c.From, c.To)
}

// RuleOnDisk is like Rule, but reads the rule files, and knows nothing of those that are still to come.
func (w *Watcher) RuleOnDisk(f vfs.FS, p id.Path, dir bool) ignore.Match {
	return w.rulesAbove(f, p, nil).Match(p, dir)
}

// RulesOf returns the rules that the entry at p would give as a rule file, even if it is open.
func RulesOf(f vfs.FS, p id.Path) (*ignore.Rules, error) {
	st, err := f.Lstat(p)
	if err != nil {
		return nil, err
	}
	if st.Kind != vfs.File || st.Size > ignore.MaxBytes {
		rules, _, _ := rulesAt(f, p, st, nil)
		return rules, nil
	}
	h, err := f.Open(p)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	text, err := io.ReadAll(io.LimitReader(h, ignore.MaxBytes))
	return ignore.Load(text), err
}

// rulesAbove reads the rules that apply to p. Those in replaced take the place of the files.
func (w *Watcher) rulesAbove(f vfs.FS, p id.Path, replaced map[id.Path]*ignore.Rules) *ignore.Set {
	var set ignore.Set
	w.rules.mu.RLock()
	set.SetLocal(w.rules.set.Local())
	set.ShareHeld(&w.rules.set)
	w.rules.mu.RUnlock()
	for dir := p; dir != ""; {
		dir = dir.Dir()
		rules, ok := replaced[dir]
		if !ok {
			rules = ReadRules(f, dir)
		}
		set.Put(dir, rules)
	}
	return &set
}

// exposure compares the rules of a directory's contents before and after a Change.
type exposure struct {
	Change
	fs            vfs.FS
	index         Index
	before, after *ignore.Set
	found         Held
}

// search examines the contents of the directory from, whose path becomes to.
func (x exposure) search(from, to id.Path) error {
	names, err := x.fs.ReadDir(from)
	if err != nil {
		return nil // A scan cannot read it either.
	}
	var rules *ignore.Rules
	if slices.Contains(names, ignore.Name) {
		rules = ReadRules(x.fs, from)
	}
	x.before.Put(from, rules)
	defer x.before.Put(from, nil)
	if replacement, ok := x.Rules[to]; ok {
		rules = replacement
	}
	x.after.Put(to, rules)
	defer x.after.Put(to, nil)

	before, after := x.before.In(from), x.after.In(to)
	for _, name := range names {
		if err := x.visit(&before, &after, from.Join(name), to.Join(name)); err != nil {
			return err
		}
	}
	return nil
}

// visit examines the tree at p, whose path becomes moved. The scopes are those of the two parents.
func (x exposure) visit(before, after *ignore.Scope, p, moved id.Path) error {
	st, err := x.fs.Lstat(p)
	if err != nil || st.Kind == vfs.Absent || p == id.ReservedName {
		return nil
	}
	isDir := st.Kind == vfs.Dir
	if isLasting(after.Match(moved, isDir)) {
		return nil
	}
	if lost := before.Match(p, isDir); lost.Ignored() {
		recorded, indexed, err := x.index.Lookup(p)
		if err != nil {
			return indexError(p, err)
		}
		hasPrivateEdit := x.Hostile && !isDir && !recorded.Same(st)
		if !indexed || hasPrivateEdit {
			x.found.paths[moved] = inodeAt(x.fs, p.Dir())
			x.keepRules(lost, p, moved, isDir)
			return nil
		}
	}
	if isDir {
		return x.search(p, moved)
	}
	return nil
}

// keepRules records the rules that p loses, so that they go on holding new files. Its path becomes moved.
func (x exposure) keepRules(lost ignore.Match, p, moved id.Path, isDir bool) {
	switch {
	case p == moved && lost.IgnoredEverywhere() && !lost.Rule.BuiltIn():
		x.found.former.Add(lost.Dir, x.before.Get(lost.Dir))
	case p != moved && p != x.From: // The rule still exists, but names the directory's old place.
		x.found.former.Add(moved.Dir(), lost.ByName(p, isDir))
	}
}

// isLasting reports whether m ignores a path because of a rule. An unusable rule file is about to be repaired, and
// a hold may not have been stored yet.
func isLasting(m ignore.Match) bool { return m.Ignored() && !m.Rule.Unusable() && !m.Rule.Held() }
