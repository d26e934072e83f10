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

// Held has the paths that stay ignored although no rule matches them any more, because the change that took
// their rule away was not made on this node. Each maps to the inode number of its directory, or to 0 if there is none.
// That number lets a hold follow its directory through a rename, as an ignore file in the directory would.
type Held map[id.Path]uint64

// heldLine is the format of a line of ignore.HeldFile: the inode number and the path.
const heldLine = "%d %q\n"

// Encode returns the content of ignore.HeldFile.
func (h Held) Encode() []byte {
	var data []byte
	for _, p := range h.Paths() {
		data = fmt.Appendf(data, heldLine, h[p], string(p))
	}
	return data
}

// ReadHeld reads ignore.HeldFile, which need not exist.
func ReadHeld(f vfs.FS) (Held, error) {
	held := Held{}
	file, err := f.Open(ignore.HeldFile)
	if errors.Is(err, fs.ErrNotExist) {
		return held, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", ignore.HeldFile, err)
	}
	defer file.Close()
	data, err := io.ReadAll(file)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", ignore.HeldFile, err)
	}
	for line := range strings.Lines(string(data)) {
		var inode uint64
		var p string
		if _, err := fmt.Sscanf(line, heldLine, &inode, &p); err != nil {
			return nil, fmt.Errorf("%s, which lists files that must not be sent, is damaged (%w); ignore your private files, and then delete it", ignore.HeldFile, err)
		}
		held[id.Path(p)] = inode
	}
	return held, nil
}

// Paths returns the held paths in byte order.
func (h Held) Paths() []id.Path { return slices.Sorted(maps.Keys(h)) }

// Held returns a copy of the holds.
func (w *Watcher) Held() Held {
	w.rules.mu.RLock()
	defer w.rules.mu.RUnlock()
	return maps.Clone(w.rules.held)
}

// Hold makes the watcher ignore more paths. The caller stores them; see Held.Encode.
func (w *Watcher) Hold(more Held) {
	if len(more) == 0 {
		return
	}
	r := &w.rules
	r.mu.Lock()
	if r.held == nil {
		r.held = Held{}
		r.heldNames = map[uint64]map[string]bool{}
	}
	for p, inode := range more {
		r.held[p] = inode
		r.noteHeldName(p, inode)
	}
	r.set.Hold(more.Paths())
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

// Release ends the holds of paths. It does not look for the files; call RecheckTree for that.
func (w *Watcher) Release(paths []id.Path) {
	if len(paths) == 0 {
		return
	}
	r := &w.rules
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range paths {
		delete(r.held, p)
	}
	r.set.Release(paths)
	clear(r.heldNames)
	for p, inode := range r.held {
		r.noteHeldName(p, inode)
	}
}

// IsHolding reports whether any path is held.
func (w *Watcher) IsHolding() bool {
	if !w.rules.active.Load() {
		return false
	}
	w.rules.mu.RLock()
	defer w.rules.mu.RUnlock()
	return len(w.rules.held) > 0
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
	moved := Held{}
	for _, name := range names {
		p := dir.Join(name)
		if w.isHeld(p) {
			continue
		}
		if st, err := f.Lstat(p); err != nil || st.Kind != vfs.Absent {
			moved[p] = inode
		}
	}
	w.Hold(moved)
}

// inodeAt returns the inode number of p, or 0 if that is unknown.
func inodeAt(f vfs.FS, p id.Path) uint64 {
	st, err := f.Lstat(p)
	if err != nil {
		return 0
	}
	return st.Ino
}
