package watcher

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// ReviewHeld ends the holds that are no longer needed, and returns the paths that only a hold keeps from being
// sent, in byte order. hostile is as in Change.
//
// It must not run between a call of Exposed and its change. The rule that is about to go would end the hold.
func (w *Watcher) ReviewHeld(f vfs.FS, hostile bool) ([]id.Path, error) {
	r := heldReview{w: w, fs: f, hostile: hostile, renewed: heldPaths{}, present: map[heldPlace]bool{}}
	if err := r.holdCaught(); err != nil {
		return nil, err
	}
	held := w.Held().paths
	for _, p := range held.sorted() {
		if err := r.visit(p, held[p]); err != nil {
			return nil, err
		}
	}
	// The hold of a missing path stays, because an editor or a build may be about to create the path again.
	// It goes only if the path has moved with its directory, and is held there.
	for _, p := range r.missing {
		if held[p] != 0 && r.present[heldPlace{held[p], p.Base()}] {
			r.ended = append(r.ended, p)
		}
	}
	w.Hold(Held{paths: r.renewed})
	w.release(r.ended)
	for _, dir := range r.opened {
		w.RecheckTree(dir)
	}
	slices.Sort(r.waiting)
	return slices.Compact(r.waiting), nil
}

// heldPlace identifies a held path whatever the path of its directory.
type heldPlace struct {
	dirInode uint64
	name     string
}

// heldReview is the state of one call of ReviewHeld.
type heldReview struct {
	w       *Watcher
	fs      vfs.FS
	hostile bool

	// dir is the directory that was visited last. onDisk has its rules, which the watcher may not have loaded yet.
	dir      id.Path
	hasDir   bool
	dirInode uint64
	onDisk   ignore.Scope

	waiting, ended, missing []id.Path
	// opened has the held directories that the folder has come to sync.
	opened []id.Path
	// renewed has the new holds, and those whose directory has another inode number now.
	renewed heldPaths
	present map[heldPlace]bool
}

// holdCaught gives holds of their own to the topmost unsent paths that former rules have matched.
func (r *heldReview) holdCaught() error {
	found := heldPaths{}
	for _, p := range r.w.takeCaught() {
		st, err := r.fs.Lstat(p)
		if err != nil || st.Kind == vfs.Absent || found.hasAbove(p) {
			continue
		}
		isDir := st.Kind == vfs.Dir
		rules := r.w.rules.scope(p.Dir())
		if !rules.Match(p, isDir).NeedsHold() { // The user has approved p since.
			continue
		}
		recorded, indexed, err := r.w.opts.Index.Lookup(p)
		if err != nil {
			return indexError(p, err)
		}
		hasPrivateEdit := r.hostile && !isDir && !recorded.Same(st)
		if !indexed || hasPrivateEdit {
			found[p] = inodeAt(r.fs, p.Dir())
		}
	}
	r.w.Hold(Held{paths: found})
	return nil
}

// hasAbove reports whether a directory above p is held.
func (h heldPaths) hasAbove(p id.Path) bool {
	for dir := p.Dir(); dir != ""; dir = dir.Dir() {
		if _, isHeld := h[dir]; isHeld {
			return true
		}
	}
	return false
}

func (r *heldReview) enter(p id.Path) {
	if r.hasDir && r.dir == p.Dir() {
		return
	}
	r.dir = p.Dir()
	r.hasDir = true
	r.dirInode = inodeAt(r.fs, r.dir)
	set := r.w.rulesAbove(r.fs, p, nil)
	set.SetOnly(r.w.opts.Only)
	r.onDisk = set.In(r.dir)
}

// visit examines the held path p, whose directory had the given inode number.
func (r *heldReview) visit(p id.Path, dirInode uint64) error {
	st, err := r.fs.Lstat(p)
	if err != nil {
		return nil // A scan cannot read it either.
	}
	r.enter(p)
	isDir := st.Kind == vfs.Dir
	if st.Kind != vfs.Absent {
		r.present[heldPlace{r.dirInode, p.Base()}] = true
	}

	// Only a shared rule ends a hold. A local one that names the path would not follow a rename of its directory.
	rule := r.onDisk.Match(p, isDir)
	if rule.IgnoredEverywhere() && r.isRuleLoaded(p, isDir) {
		r.ended = append(r.ended, p)
		return nil
	}
	if st.Kind == vfs.Absent {
		r.missing = append(r.missing, p)
		return nil
	}

	recorded, indexed, err := r.w.opts.Index.Lookup(p)
	if err != nil {
		return indexError(p, err)
	}
	if indexed && isDir {
		return r.open(p)
	}
	hasPrivateEdit := r.hostile && !recorded.Same(st)
	if indexed && !hasPrivateEdit {
		r.ended = append(r.ended, p)
		return nil
	}
	if dirInode != r.dirInode {
		r.renewed[p] = r.dirInode
	}
	if !rule.Ignored() || rule.Rule.Held() {
		r.waiting = append(r.waiting, p)
	}
	return nil
}

// isRuleLoaded reports whether the watcher ignores p without its hold. The event for a new rule may still be on
// its way, so the rule files above p are read again if necessary.
func (r *heldReview) isRuleLoaded(p id.Path, isDir bool) bool {
	if r.w.Rule(p, isDir).IgnoredEverywhere() {
		return true
	}
	for dir := p; dir != ""; {
		dir = dir.Dir()
		if r.w.loadRules(r.fs, dir) {
			r.w.RecheckTree(dir) // The event will find nothing changed, and so start no scan.
		}
	}
	return r.w.Rule(p, isDir).IgnoredEverywhere()
}

// open replaces the hold of a directory that syncs now with holds of its entries.
func (r *heldReview) open(dir id.Path) error {
	names, err := r.fs.ReadDir(dir)
	if err != nil {
		return nil // The hold stays until the entries can be listed.
	}
	r.ended = append(r.ended, dir)
	r.opened = append(r.opened, dir)
	entries := heldPaths{}
	inode := inodeAt(r.fs, dir)
	for _, name := range names {
		entries[dir.Join(name)] = inode
	}
	r.w.Hold(Held{paths: entries})
	for _, p := range entries.sorted() {
		if err := r.visit(p, inode); err != nil {
			return err
		}
	}
	return nil
}
