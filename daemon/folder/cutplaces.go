package folder

import (
	"errors"
	"syscall"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// placeDirs gives directories the names again that they had, where the disk has lost renames: the files in
// them are as recorded, and say nothing of it.
func (c *cut) placeDirs() error {
	var at []id.Path
	missing := make(map[id.Path]uint64) // inodes of directories that are not in their places
	err := c.e.o.Local.Below(c.e.o.ID, "", func(p id.Path, r local.Row) error {
		c.last = max(c.last, r.Stat.CTime)
		if c.e.session.Durable(r) || lostToCut(r) {
			return nil
		}
		st, err := lstat(c.f, p)
		if err != nil || st.Ino == r.Stat.Ino {
			return nil
		}
		if st.Kind == vfs.Dir {
			at = append(at, p)
		}
		if r.Stat.Kind == vfs.Dir {
			missing[p] = r.Stat.Ino
		}
		return nil
	})
	for _, p := range at {
		for range at { // names may have gone round
			if placed, err := c.putBack(p); err != nil {
				return err
			} else if !placed {
				break
			}
		}
	}
	for p, ino := range missing {
		if _, err := c.putBack(c.near(p, ino)); err != nil {
			return err
		}
	}
	return err
}

// near looks for the directory of an inode beside where it should be: who exchanges two names gives one of
// them a third for a moment, mostly there. It returns "" if there is none.
func (c *cut) near(p id.Path, ino uint64) id.Path {
	if st, err := lstat(c.f, p); err != nil || st.Kind == vfs.Dir {
		return "" // it is back, or a removed one is
	}
	names, _ := c.f.ReadDir(p.Dir())
	for _, name := range names {
		if st, err := lstat(c.f, p.Dir().Join(name)); err == nil && st.Kind == vfs.Dir && st.Ino == ino {
			return p.Dir().Join(name)
		}
	}
	return ""
}

// putBack gives the directory at p its recorded name again: it had the one at which it is for a moment, and
// the disk has lost its way back. Everything in it would count as deleted. A directory that is in its place,
// and has another name too, takes the one that it leaves.
func (c *cut) putBack(p id.Path) (done bool, err error) {
	st, err := lstat(c.f, p)
	if p == "" || err != nil || st.Kind != vfs.Dir || c.since(st) {
		return false, nil
	}
	at, ok, err := c.e.o.Local.ByInode(c.e.o.ID, st.Ino)
	if err != nil || !ok || at == p {
		return false, err
	}
	r, had, err := c.e.o.Local.Get(c.e.o.ID, at)
	if err != nil || !had || r.Stat.Kind != vfs.Dir {
		return false, err
	}
	there, err := lstat(c.f, at)
	how := vfs.NoReplace
	switch {
	case err != nil:
		return false, nil
	case there.Kind == vfs.Absent:
	case there.Kind != vfs.Dir && !c.isNew(at, at, there, r):
		if moved, err := c.setTorn(at, there, r); err != nil || !moved {
			return false, err
		}
	case there.Kind == vfs.Dir && !c.since(there):
		how = vfs.Exchange
	}
	if placed, err := c.place(p, at, st, there, how); err != nil || !placed {
		return false, err
	}
	c.placed[st.Ino], c.placed[there.Ino] = true, true
	c.e.log.Warn("restored the name of a directory that a power loss had changed", "path", at, "found_at", p)
	return true, nil
}

// place renames the directory st from p to at, or exchanges it with the one that is there. If the user has put
// something else at either name in that moment, that gets its name back.
func (c *cut) place(p, at id.Path, st, there vfs.Stat, how vfs.RenameMode) (placed bool, err error) {
	if err := failpoint.Hit("folder/before-place"); err != nil {
		return false, err
	}
	if err := c.f.Rename(p, at, how); errors.Is(err, syscall.EIO) {
		return false, err // else what the power cut did would count as the user's rename
	} else if err != nil {
		return false, nil
	}
	now, err := lstat(c.f, at)
	other, oerr := there, error(nil)
	if how == vfs.Exchange {
		other, oerr = lstat(c.f, p)
	}
	if err == nil && oerr == nil && sameDir(now, st) && sameDir(other, there) {
		return true, nil
	}
	if err := failpoint.Hit("folder/before-place-back"); err != nil {
		return false, err
	}
	if c.f.Rename(at, p, how) != nil && how == vfs.Exchange { // he has removed one of them, or made it anew elsewhere
		if c.f.Rename(at, p, vfs.NoReplace) != nil {
			_ = c.f.Rename(p, at, vfs.NoReplace)
		}
	}
	return false, nil
}

// sameDir reports whether a directory that was renamed is the one that was looked at, with the same names in
// it: filesystems give a removed one's inode number to the next.
func sameDir(now, was vfs.Stat) bool { return now.Same(was) && now.MTime == was.MTime }

// since reports whether a directory was changed after the power cut, and not by putBack.
func (c *cut) since(st vfs.Stat) bool { return st.CTime > c.last && !c.placed[st.Ino] }
