package watcher

import (
	"bytes"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Filter applies the watcher's ignore rules to another walk of a subtree, without relying on events.
// It is not safe for concurrent use.
type Filter struct {
	w      *Watcher // a private one that never runs
	root   id.Path
	frozen bool
}

// RuleFiles has the text of a subtree's rule files, by directory relative to its root.
type RuleFiles map[id.Path][]byte

// Filter returns a filter for the subtree at root. If saved is not nil, it replaces the subtree's rule files.
func (w *Watcher) Filter(f vfs.FS, root id.Path, saved RuleFiles) Filter {
	x := Filter{New(w.opts), root, saved != nil}
	x.w.opts.RulesChanged = nil
	x.w.opts.HeldChanged = nil
	x.w.Hold(w.Held())
	x.w.rules.active.Store(true)
	x.w.rules.setLocal(w.rules.local())
	x.w.Refresh(f, root)
	for dir, text := range saved {
		dir = dir.Rebase("", root)
		// An untracked rule file cannot be restored, so after a change it no longer keeps anything private.
		live, err := w.live([]id.Path{dir.Join(ignore.Name)})
		untracked := err == nil && len(live) == 0
		if !untracked || bytes.Equal(text, ReadRules(f, dir).Text()) {
			x.w.rules.put(dir, ignore.Parse(text), vfs.Stat{}, false)
		}
	}
	return x
}

// Load reads the rule file in dir, unless the filter has saved ones.
func (x Filter) Load(f vfs.FS, dir id.Path) {
	if !x.frozen {
		x.w.loadRules(f, dir)
	}
}

// Ignores is like Watcher.Ignores.
func (x Filter) Ignores(f vfs.FS, p id.Path, st vfs.Stat) bool {
	return x.w.Ignores(f, p, st)
}

// IgnoresError reports whether a rule excuses the failure to read p.
func (x Filter) IgnoresError(p id.Path, err error) bool {
	return x.w.ignoresDenied(BlockedPath{p, blockReason(err)})
}

// RuleFiles returns the subtree's loaded rules. It fails if a rule file there or
// in an ancestor is unusable.
func (x Filter) RuleFiles() (files RuleFiles, err error) {
	files = RuleFiles{}
	x.w.rules.set.Each(func(dir id.Path, rs *ignore.Rules) {
		if why := rs.Reason(); why != "" {
			err = fmt.Errorf("read %q: %s", string(dir.Join(ignore.Name)), why)
		} else if dir.Within(x.root) {
			files[dir.Rebase(x.root, "")] = rs.Text()
		}
	})
	return files, err
}
