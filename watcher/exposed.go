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
	// then counts as private too, and an unusable rule file protects nothing.
	Hostile bool
}

// Exposed returns a path that is ignored and not indexed, and that would no longer be ignored after c.
// It returns "" if there is none. It reads the rule files from the disk, so it can be called before the
// first scan.
func (w *Watcher) Exposed(f vfs.FS, c Change) (id.Path, error) {
	x := exposure{Change: c, fs: f, index: w.opts.Index}
	for dir := range c.Rules {
		x.before = w.rulesAbove(f, dir, nil)
		x.after = w.rulesAbove(f, dir, c.Rules)
		if found, err := x.search(dir, dir); err != nil || found != "" {
			return found, err
		}
	}
	if c.From == "" {
		return "", nil
	}
	x.before = w.rulesAbove(f, c.From, nil)
	x.after = w.rulesAbove(f, c.To, c.Rules)
	if x.before.Empty() && x.after.Empty() { // Rule files inside a directory move with it.
		return "", nil
	}
	before, after := x.before.In(c.From.Dir()), x.after.In(c.To.Dir())
	return x.visit(&before, &after, c.From, c.To)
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
	set.SetLocal(w.rules.local())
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
}

// search examines the contents of the directory from, whose path becomes to.
func (x exposure) search(from, to id.Path) (id.Path, error) {
	names, err := x.fs.ReadDir(from)
	if err != nil {
		return "", nil // A scan cannot read it either.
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
		if found, err := x.visit(&before, &after, from.Join(name), to.Join(name)); err != nil || found != "" {
			return found, err
		}
	}
	return "", nil
}

// visit examines the tree at p, whose path becomes moved. The scopes are those of the two parents.
func (x exposure) visit(before, after *ignore.Scope, p, moved id.Path) (id.Path, error) {
	st, err := x.fs.Lstat(p)
	if err != nil || st.Kind == vfs.Absent || p == id.ReservedName {
		return "", nil
	}
	isDir := st.Kind == vfs.Dir
	if x.protects(after.Match(moved, isDir)) {
		return "", nil
	}
	if before.Match(p, isDir).Ignored() {
		recorded, indexed, err := x.index.Lookup(p)
		if err != nil {
			return "", indexError(p, err)
		}
		hasPrivateEdit := x.Hostile && !isDir && !recorded.Same(st)
		if !indexed || hasPrivateEdit {
			return p, nil
		}
	}
	if isDir {
		return x.search(p, moved)
	}
	return "", nil
}

func (x exposure) protects(m ignore.Match) bool {
	if !m.Ignored() {
		return false
	}
	return !x.Hostile || !m.Rule.Unusable()
}
