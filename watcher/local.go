package watcher

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// ReadLocalRules reads the rules that apply only on this node. It returns nil if there are none.
func ReadLocalRules(f vfs.FS) (*ignore.Rules, error) {
	st, err := f.Lstat(ignore.LocalFile)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", ignore.LocalFile, err)
	}
	local, _, _ := rulesAt(f, ignore.LocalFile, st, nil)
	if why := local.Reason(); why != "" {
		return nil, fmt.Errorf("read %s: %s", ignore.LocalFile, why)
	}
	return local, nil
}

// SetLocalRules applies the result of ReadLocalRules. Call it before Run.
func (w *Watcher) SetLocalRules(local *ignore.Rules) { w.rules.setLocal(local) }

func (r *rules) setLocal(local *ignore.Rules) {
	if local == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.set.SetLocal(local)
	r.active.Store(true)
}

func (r *rules) local() *ignore.Rules {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.set.Local()
}

// RulesIn returns the rules that now apply to the entries of dir.
func (w *Watcher) RulesIn(dir id.Path) ignore.Scope { return w.rules.scope(dir) }
