package watcher

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Held is what stays ignored although no rule matches it any more, because the change that took the rule away was not
// made on this node.
type Held struct {
	paths heldPaths
	// former holds new files too. Only the user ends it; see Watcher.Approve.
	former ignore.Former
}

// heldPaths maps each held path to the inode number of its directory, or to 0 if there is none. That number lets
// a hold follow its directory through a rename, as an ignore file in the directory would.
type heldPaths map[id.Path]uint64

func (h heldPaths) sorted() []id.Path { return slices.Sorted(maps.Keys(h)) }

// The formats of the lines of ignore.HeldFile.
const (
	heldLine     = "%d %q\n" // the inode number and the path
	formerPrefix = "rules "
	formerLine   = formerPrefix + "%q %q\n" // the directory and the text of the rules
)

func newHeld() Held { return Held{paths: heldPaths{}, former: ignore.Former{}} }

// IsEmpty reports whether nothing is held.
func (h Held) IsEmpty() bool { return len(h.paths) == 0 && len(h.former) == 0 }

// AddTo makes set ignore what is held.
func (h Held) AddTo(set *ignore.Set) {
	set.Hold(h.paths.sorted())
	set.KeepFormer(h.former)
}

// Encode returns the content of ignore.HeldFile.
func (h Held) Encode() []byte {
	var data []byte
	for _, p := range h.paths.sorted() {
		data = fmt.Appendf(data, heldLine, h.paths[p], string(p))
	}
	for _, dir := range slices.Sorted(maps.Keys(h.former)) {
		for _, rules := range h.former[dir] {
			data = fmt.Appendf(data, formerLine, string(dir), rules.Text())
		}
	}
	return data
}

// ReadHeld reads ignore.HeldFile, which need not exist.
func ReadHeld(f vfs.FS) (Held, error) {
	held := newHeld()
	file, err := f.Open(ignore.HeldFile)
	if errors.Is(err, fs.ErrNotExist) {
		return held, nil
	}
	if err != nil {
		return Held{}, fmt.Errorf("read %s: %w", ignore.HeldFile, err)
	}
	defer file.Close()
	data, err := io.ReadAll(file)
	if err != nil {
		return Held{}, fmt.Errorf("read %s: %w", ignore.HeldFile, err)
	}
	for line := range strings.Lines(string(data)) {
		if err := held.addLine(line); err != nil {
			return Held{}, fmt.Errorf("%s, which lists files that must not be sent, is damaged (%w); ignore your private files, and then delete it", ignore.HeldFile, err)
		}
	}
	return held, nil
}

func (h Held) addLine(line string) error {
	var p, text string
	if strings.HasPrefix(line, formerPrefix) {
		_, err := fmt.Sscanf(line, formerLine, &p, &text)
		h.former.Add(id.Path(p), ignore.Parse([]byte(text)))
		return err
	}
	var inode uint64
	_, err := fmt.Sscanf(line, heldLine, &inode, &p)
	h.paths[id.Path(p)] = inode
	return err
}

// Held returns a copy of the holds.
func (w *Watcher) Held() Held {
	w.rules.mu.RLock()
	defer w.rules.mu.RUnlock()
	return Held{paths: maps.Clone(w.rules.held), former: w.rules.set.Former()}
}

// Hold makes the watcher ignore more. The caller stores the holds; see Held.Encode.
func (w *Watcher) Hold(more Held) {
	if more.IsEmpty() {
		return
	}
	r := &w.rules
	r.mu.Lock()
	if r.held == nil {
		r.held = heldPaths{}
		r.heldNames = map[uint64]map[string]bool{}
	}
	for p, inode := range more.paths {
		r.held[p] = inode
		r.noteHeldName(p, inode)
	}
	more.AddTo(&r.set)
	r.active.Store(true)
	r.mu.Unlock()
	w.noteHeldChange()
}

// noteHeldName adds p to heldNames. The caller must hold mu.
func (r *rules) noteHeldName(p id.Path, inode uint64) {
	if inode == 0 {
		return
	}
	if r.heldNames[inode] == nil {
		r.heldNames[inode] = map[string]bool{}
	}
	r.heldNames[inode][p.Base()] = true
}

// Approve ends the holds of paths, which the user wants to send. If those are the last that wait for a decision,
// the former rules end too, unless they match a file that is kept private.
func (w *Watcher) Approve(paths []id.Path, areLast bool) {
	r := &w.rules
	r.mu.Lock()
	r.forgetHeld(paths)
	r.set.Approve(paths)
	if areLast {
		r.set.DropFormer(r.held.sorted())
	}
	r.mu.Unlock()
	w.RecheckTree("")
}

// release ends the holds of paths that no longer need one.
func (w *Watcher) release(paths []id.Path) {
	if len(paths) == 0 {
		return
	}
	r := &w.rules
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forgetHeld(paths)
	r.set.Release(paths)
}

// forgetHeld removes paths from held and heldNames. The caller must hold mu.
func (r *rules) forgetHeld(paths []id.Path) {
	for _, p := range paths {
		delete(r.held, p)
	}
	clear(r.heldNames)
	for p, inode := range r.held {
		r.noteHeldName(p, inode)
	}
}

// IsHolding reports whether there is a held path or a former rule.
func (w *Watcher) IsHolding() bool {
	if !w.rules.active.Load() {
		return false
	}
	w.rules.mu.RLock()
	defer w.rules.mu.RUnlock()
	return len(w.rules.held) > 0 || len(w.rules.set.Former()) > 0
}

func (w *Watcher) isHeld(p id.Path) bool {
	if !w.rules.active.Load() {
		return false
	}
	w.rules.mu.RLock()
	defer w.rules.mu.RUnlock()
	_, isHeld := w.rules.held[p]
	return isHeld
}

func (w *Watcher) noteHeldChange() {
	if w.opts.HeldChanged != nil && w.IsHolding() {
		w.opts.HeldChanged()
	}
}

// noteCaught records that a former rule has matched p, so that the next review lists p without searching the tree.
func (w *Watcher) noteCaught(p id.Path) {
	r := &w.rules
	r.mu.Lock()
	if r.caught == nil {
		r.caught = map[id.Path]struct{}{}
	}
	r.caught[p] = struct{}{}
	r.mu.Unlock()
	w.noteHeldChange()
}

// takeCaught returns and forgets the arguments of noteCaught, in byte order.
func (w *Watcher) takeCaught() []id.Path {
	w.rules.mu.Lock()
	defer w.rules.mu.Unlock()
	caught := slices.Sorted(maps.Keys(w.rules.caught))
	w.rules.caught = nil
	return caught
}

// followHeld holds the entries of dir that were held when dir had another path. A reused inode number can hold
// a file too many, which costs the user only a question.
func (w *Watcher) followHeld(f vfs.FS, dir id.Path) {
	if !w.IsHolding() {
		return
	}
	inode := inodeAt(f, dir)
	w.rules.mu.RLock()
	names := slices.Collect(maps.Keys(w.rules.heldNames[inode]))
	w.rules.mu.RUnlock()
	moved := heldPaths{}
	for _, name := range names {
		p := dir.Join(name)
		if w.isHeld(p) {
			continue
		}
		if st, err := f.Lstat(p); err != nil || st.Kind != vfs.Absent {
			moved[p] = inode
		}
	}
	if len(moved) > 0 {
		w.Hold(Held{paths: moved, former: w.formerLeftBehind(f, dir, inode)})
	}
}

// formerLeftBehind returns rules that stand in for the former ones that dir, which has the given inode number, has
// lost by being renamed.
func (w *Watcher) formerLeftBehind(f vfs.FS, dir id.Path, inode uint64) ignore.Former {
	lost := ignore.Former{}
	scope := w.rules.scope(dir)
	for old, dirInode := range w.Held().paths {
		if dirInode != inode {
			continue
		}
		p := dir.Join(old.Base())
		st, err := f.Lstat(p)
		isDir := st.Kind == vfs.Dir
		if err != nil || scope.Match(p, isDir).Ignored() {
			continue
		}
		oldScope := w.rules.scope(old.Dir())
		if m := oldScope.Match(old, isDir); m.Ignored() {
			lost.Add(dir, m.ByName(old, isDir))
		}
	}
	return lost
}

// inodeAt returns the inode number of p, or 0 if that is unknown.
func inodeAt(f vfs.FS, p id.Path) uint64 {
	st, err := f.Lstat(p)
	if err != nil {
		return 0
	}
	return st.Ino
}
