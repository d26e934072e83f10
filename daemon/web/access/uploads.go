package access

import (
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// maxClaims limits the existing directories that a login is remembered to have made.
const maxClaims = 4096

// uploads knows which directories an upload-only login sees: those that it made, and those that lead to them
// or to its files. It reads each revision once, so the work does not depend on the size of the folder.
// It is safe for concurrent use.
type uploads struct {
	mu sync.Mutex // guards the fields below
	// read is the last revision that files and made include.
	read id.Revision
	// files has the files that the login wrote, by directory. Others may have changed them since.
	files map[entry.ID]map[entry.ID]bool
	made  map[entry.ID]bool
	// claimed has the directories that existed when the login made them. History has no trace of that.
	claimed map[entry.ID]bool
	// shown is the result as of read, or nil.
	shown map[entry.ID]bool
}

// shows reports whether the login sees a directory.
func (u *uploads) shows(s *sight, dir entry.ID) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.catchUp(s)
	return u.shown[dir]
}

// hasMade reports whether the share has created a directory.
func (u *uploads) hasMade(s *sight, dir entry.ID) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.catchUp(s)
	return u.made[dir]
}

// claim makes the login see a directory that it has asked to make.
func (u *uploads) claim(dir entry.ID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.claimed == nil || len(u.claimed) >= maxClaims {
		u.claimed = make(map[entry.ID]bool)
	}
	u.claimed[dir] = true
	u.shown = nil
}

// catchUp brings u up to date. It reads a view of its own, because that of s may be older than u.
func (u *uploads) catchUp(s *sight) {
	head, err := s.view.In(s.share.Folder).Head()
	s.tree.Fail(err)
	if u.shown != nil && head.Revision <= u.read {
		return
	}
	s.tree.Fail(s.access.look(u.update))
}

func (u *uploads) update(s *sight) error {
	head, err := s.view.In(s.share.Folder).Head()
	if err != nil {
		return err
	}
	if u.files == nil {
		u.files = make(map[entry.ID]map[entry.ID]bool)
		u.made = make(map[entry.ID]bool)
		u.read = s.share.First
	}
	u.shown = nil
	err = s.view.In(s.share.Folder).Commits(head.Revision, u.read+1, func(c meta.Commit) error {
		if c.Node == s.share.Guest {
			u.add(s, c.Revision)
		}
		return s.tree.Err()
	})
	if err != nil {
		return err
	}
	u.read = head.Revision
	u.shown = u.findShown(s)
	return nil
}

// add notes what the login wrote in revision r.
func (u *uploads) add(s *sight, r id.Revision) {
	for position := range s.tree.Between(r, r) {
		x := s.tree.Get(position)
		switch {
		case x.State == entry.Redirected && x.Kind == entry.Dir:
			u.made[x.Redirect] = true
		case x.Kind == entry.Dir:
			u.made[x.ID] = true
		case u.files[x.Parent] == nil:
			u.files[x.Parent] = map[entry.ID]bool{x.ID: true}
		default:
			u.files[x.Parent][x.ID] = true
		}
	}
}

func (u *uploads) findShown(s *sight) map[entry.ID]bool {
	shown := make(map[entry.ID]bool)
	show := func(dir entry.ID) {
		for !shown[dir] && s.tree.Head(dir).IsLive() {
			shown[dir] = true
			dir = s.tree.Head(dir).Parent
		}
	}
	for dir := range u.made {
		show(dir)
	}
	for dir := range u.claimed {
		show(dir)
	}
	for dir, files := range u.files {
		for file := range files {
			if x := s.current(file); s.owns(x) && x.Parent == dir {
				show(dir)
				break
			}
			delete(files, file)
		}
	}
	return shown
}
