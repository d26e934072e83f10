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

// leftAlone is how long a version is left alone that history must have (G3).
const leftAlone = 5 * time.Second

// note is a text that a machine's user has put at a path.
type note struct {
	text string
	at   time.Time
	safe bool // history must have it whatever becomes of the disk
}

// user does things to one machine's folder, and remembers what may not be lost.
type user struct {
	m     *machine
	notes map[id.Path]note
	owed  map[string]string // texts that history must have, and why
	// together are files that were written at once, and are as they were written.
	together []group
}

// group has texts by path.
type group map[id.Path]string

func newUser(m *machine) *user {
	return &user{m: m, notes: make(map[id.Path]note), owed: make(map[string]string)}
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

// settle looks at what the user had within p, before he does something to it.
func (u *user) settle(p id.Path) {
	if p != "" {
		u.touch(p)
	}
	f := u.m.disk.Plain()
	for q, n := range u.notes {
		if !q.Within(p) {
			continue
		}
		delete(u.notes, q)
		switch text, _ := read(f, q); {
		case text != n.text:
			u.owed[n.text] = fmt.Sprintf("%s: was taken from %s", u.m.name, q)
		case n.safe || u.m.undisturbed(n.at) >= leftAlone:
			u.owed[n.text] = fmt.Sprintf("%s: was left alone at %s from %s on", u.m.name, q, n.at.Format("15:04:05.000"))
		}
	}
}

// touch forgets the groups with something within p that may not have been committed yet: what is
// done to it now may be detected with it.
func (u *user) touch(p id.Path) {
	u.together = slices.DeleteFunc(u.together, func(g group) bool {
		for q := range g {
			if n, there := u.notes[q]; q.Within(p) && (!there || n.text != g[q] || u.m.undisturbed(n.at) < leftAlone) {
				return true
			}
		}
		return false
	})
}

// undisturbed is for how long the node has been running since at.
func (m *machine) undisturbed(at time.Time) time.Duration {
	if m.running() == nil || m.hurt {
		return 0
	}
	if m.since.After(at) {
		at = m.since
	}
	return m.ranUntil().Sub(at)
}

// off notes what is safe though the node ends now.
func (u *user) off() {
	for p, n := range u.notes {
		n.safe = n.safe || u.m.undisturbed(n.at) >= leftAlone
		u.notes[p] = n
	}
}

// lost forgets what nobody had promised when the power was cut. Even where the disk has it nothing may
// tell so: a new text of the same length under the old time.
func (u *user) lost() {
	u.together = nil
	f := u.m.disk.Plain()
	for p, n := range u.notes {
		text, _ := read(f, p)
		if n.safe && text != n.text {
			u.owed[n.text] = fmt.Sprintf("%s: was left alone at %s before the power was cut", u.m.name, p)
		}
		if !n.safe || text != n.text {
			delete(u.notes, p)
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

func (u *user) wrote(p id.Path, text string) { u.notes[p] = note{text: text, at: time.Now()} }

// save writes a new file beside the old one and renames it to its name, as editors do.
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
		return errors.Join(f.Unlink(tmp), err, errors.New("a directory is there"))
	}
	u.settle(p)
	err := f.Rename(tmp, p, vfs.Replace)
	if err == nil {
		u.wrote(p, text)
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

// write writes a new file, or over the one that is there.
func (u *user) write(p id.Path, text string) error {
	f := u.m.disk.Plain()
	if err := mkdirs(f, p.Dir()); err != nil {
		return err
	}
	u.settle(p)
	if err := u.create(f, p, text); !errors.Is(err, fs.ErrExist) {
		if err == nil {
			u.wrote(p, text)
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
	if now, _ := read(f, p); now == text { // else a lease holds it up: it is written in a moment, wherever it is then
		u.wrote(p, text)
	}
	return nil
}

func (u *user) remove(p id.Path) error {
	u.settle(p)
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
	u.settle(q)
	had := make(map[id.Path]string)
	for at, n := range u.notes {
		if text, _ := read(f, at); at.Within(p) && text == n.text {
			had[at.Rebase(p, q)] = text
		}
	}
	u.settle(p)
	err := f.Rename(p, q, vfs.Replace)
	if err == nil {
		for at, text := range had {
			u.wrote(at, text)
		}
	}
	return err
}

// exchange has two names change places.
func (u *user) exchange(p, q id.Path) error {
	const aside = "aside"
	if err := u.rename(p, aside); err != nil {
		return err
	}
	return errors.Join(u.rename(q, p), u.rename(aside, q))
}
