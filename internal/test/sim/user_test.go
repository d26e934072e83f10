package sim

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// captureTime is how long a version must stay unchanged on a healthy node before history is
// required to have it.
const captureTime = 5 * time.Second

// fileWrite records content that a user wrote.
type fileWrite struct {
	text string
	at   time.Time
	safe bool // must be in history even if the disk loses it
}

// user modifies one machine's folder and tracks which contents must not be lost.
type user struct {
	m        *machine
	writes   map[id.Path]fileWrite
	wroteAt  map[string]time.Time // by content
	required map[string]string    // contents that must be in history, with the reason
	// groups lists the sets of files that must be committed atomically.
	groups []group
	// unseenMoves holds the targets of the renames that were made since the node stopped.
	unseenMoves []id.Path
}

// group maps the paths of files written together to their contents.
type group map[id.Path]string

func newUser(m *machine) *user {
	return &user{m: m, writes: make(map[id.Path]fileWrite), wroteAt: make(map[string]time.Time), required: make(map[string]string)}
}

// read returns the text at p.
func read(f vfs.FS, p id.Path) (string, bool) {
	h, err := f.Open(p)
	if err != nil {
		return "", false
	}
	defer h.Close()
	b, err := io.ReadAll(h)
	return string(b), err == nil
}

// retireWrites stops tracking the writes at or below p, before the user changes them. A write
// becomes required if the node replaced it or had enough time to capture it.
func (u *user) retireWrites(p id.Path) {
	if p != "" {
		u.dropGroups(p)
		u.followMoveTo(p)
	}
	f := u.m.disk.Plain()
	for q, n := range u.writes {
		if !q.Within(p) {
			continue
		}
		delete(u.writes, q)
		switch text, _ := read(f, q); {
		case text != n.text:
			u.required[n.text] = fmt.Sprintf("%s: the node removed it from %s", u.m.name, q)
		case n.safe || u.m.uptimeSince(n.at) >= captureTime:
			u.required[n.text] = fmt.Sprintf("%s: unchanged at %s since %s", u.m.name, q, n.at.Format("15:04:05.000"))
		}
	}
}

// followMoveTo tracks a write at p if the node has renamed its file to that. Otherwise the node would be
// blamed when the user changes p before the write has been captured.
func (u *user) followMoveTo(p id.Path) {
	f := u.m.disk.Plain()
	text, exists := read(f, p)
	if _, tracked := u.writes[p]; tracked || !exists {
		return
	}
	for from, write := range u.writes {
		if write.text != text {
			continue
		}
		if left, _ := read(f, from); left != text {
			delete(u.writes, from)
			u.writes[p] = write
			return
		}
	}
}

// dropGroups forgets the groups that have a possibly uncommitted file at or below p, since the
// next change may be merged with that write.
func (u *user) dropGroups(p id.Path) {
	u.groups = slices.DeleteFunc(u.groups, func(g group) bool {
		for q := range g {
			if n, exists := u.writes[q]; q.Within(p) && (!exists || n.text != g[q] || u.m.uptimeSince(n.at) < captureTime) {
				return true
			}
		}
		return false
	})
}

// move is a rename within a machine's folder.
type move struct {
	m        *machine
	from, to id.Path
	at       time.Time
}

// withoutMoved removes from g the files that were moved just after they were written, or whose
// directory had just been moved. The node detects those separately.
func (u *user) withoutMoved(g group) group {
	u.m.w.mu.Lock()
	defer u.m.w.mu.Unlock()
	for _, mv := range u.m.w.moves {
		for p, text := range g {
			after := mv.at.Sub(u.wroteAt[text])
			if mv.m == u.m && after.Abs() < time.Second && (after >= 0 && p.Within(mv.from) || after <= 0 && p.Below(mv.to)) {
				delete(g, p)
			}
		}
	}
	return g
}

// uptimeSince returns how long the node has run without interruption since at. It is zero if
// the node is stopped or has a disk fault.
func (m *machine) uptimeSince(at time.Time) time.Duration {
	if m.running() == nil || m.faulty {
		return 0
	}
	if m.started.After(at) {
		at = m.started
	}
	return m.ranUntil().Sub(at)
}

// beforeCrash marks the writes that the node has had enough time to capture.
func (u *user) beforeCrash() {
	for p, n := range u.writes {
		n.safe = n.safe || u.m.uptimeSince(n.at) >= captureTime
		u.writes[p] = n
	}
}

// afterPowerLoss forgets the writes that were too recent to be guaranteed. Even one that
// survived may be undetectable, if the file has its old size and mtime.
func (u *user) afterPowerLoss() {
	u.groups = nil
	f := u.m.disk.Plain()
	for p, n := range u.writes {
		text, _ := read(f, p)
		if n.safe && text != n.text {
			u.required[n.text] = fmt.Sprintf("%s: unchanged at %s well before the power loss", u.m.name, p)
		}
		if !n.safe || text != n.text {
			delete(u.writes, p)
		}
	}
}

func mkdirs(f vfs.FS, p id.Path) error {
	if p == "" {
		return nil
	}
	if err := mkdirs(f, p.Dir()); err != nil {
		return err
	}
	if err := f.Mkdir(p, 0o755); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

func (u *user) recordWrite(p id.Path, text string) {
	u.writes[p] = fileWrite{text: text, at: time.Now()}
	if u.wroteAt[text].IsZero() {
		u.wroteAt[text] = time.Now()
	}
}

// save writes a temporary file and renames it over p, as editors do.
func (u *user) save(p id.Path, text string) error {
	f := u.m.disk.Plain()
	if err := mkdirs(f, p.Dir()); err != nil {
		return err
	}
	tmp := p + ".new~"
	if err := u.create(f, tmp, text); err != nil {
		return err
	}
	if st, err := f.Lstat(p); err != nil || st.Kind == vfs.Dir {
		return errors.Join(f.Unlink(tmp), err, errors.New("target is missing or is a directory"))
	}
	u.retireWrites(p)
	err := f.Rename(tmp, p, vfs.Replace)
	if err == nil {
		u.recordWrite(p, text)
	}
	return err
}

func (u *user) create(f vfs.FS, p id.Path, text string) error {
	h, err := f.Create(p, 0o644)
	if err != nil {
		return err
	}
	_, err = h.Write([]byte(text))
	return errors.Join(err, h.Close())
}

// write creates p or overwrites it in place.
func (u *user) write(p id.Path, text string) error {
	f := u.m.disk.Plain()
	if err := mkdirs(f, p.Dir()); err != nil {
		return err
	}
	u.retireWrites(p)
	if err := u.create(f, p, text); !errors.Is(err, fs.ErrExist) {
		if err == nil {
			u.recordWrite(p, text)
		}
		return err
	}
	w, err := f.OpenWriter(p)
	if err != nil {
		return err
	}
	w.Truncate(0)
	w.WriteAt([]byte(text), 0)
	w.Close()
	if now, _ := read(f, p); now == text { // otherwise a file lease has delayed the write, and the file may move first
		u.recordWrite(p, text)
	}
	return nil
}

func (u *user) remove(p id.Path) error {
	u.retireWrites(p)
	return removeAll(u.m.disk.Plain(), p)
}

func removeAll(f vfs.FS, p id.Path) error {
	st, err := f.Lstat(p)
	if err != nil {
		return err
	}
	if st.Kind != vfs.Dir {
		return f.Unlink(p)
	}
	names, err := f.ReadDir(p)
	if err != nil {
		return err
	}
	for _, n := range names {
		if err := removeAll(f, p.Join(n)); err != nil {
			return err
		}
	}
	return f.Rmdir(p)
}

func (u *user) rename(p, q id.Path) error {
	f := u.m.disk.Plain()
	u.retireWrites(q)
	had := make(map[id.Path]string)
	for at, n := range u.writes {
		if text, _ := read(f, at); at.Within(p) && text == n.text {
			had[at.Rebase(p, q)] = text
		}
	}
	u.retireWrites(p)
	err := f.Rename(p, q, vfs.Replace)
	if err == nil && u.m.running() == nil {
		u.unseenMoves = append(u.unseenMoves, q)
	}
	if err == nil {
		for at, text := range had {
			u.recordWrite(at, text)
		}
	}
	return err
}

// exchange swaps p and q by way of a temporary name.
func (u *user) exchange(p, q id.Path) error {
	const aside = "aside"
	if err := u.rename(p, aside); err != nil {
		return err
	}
	return errors.Join(u.rename(q, p), u.rename(aside, q))
}
