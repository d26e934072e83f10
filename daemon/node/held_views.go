package node

import (
	"crypto/rand"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folders"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// heldViews are those of trees whose clients still read what is in them, by what Cat names
// them by: a revision may be dropped, by any member, while it is restored.
type heldViews struct{ all sync.Map } // string -> *heldView

type heldView struct {
	v       *meta.View
	f       meta.Folder
	reading sync.RWMutex // held for writing, for good, once v may be closed
}

// add lends v, for a folder, until release, which waits for who reads it.
func (h *heldViews) add(v *meta.View, f meta.Folder) (name string, release func()) {
	name = rand.Text()
	x := &heldView{v: v, f: f}
	h.all.Store(name, x)
	return name, func() {
		h.all.Delete(name)
		x.reading.Lock()
	}
}

// readable is a path that a client asks for, and the view that has it. A folder whose tree is held may have been
// renamed or ended since.
func (s service) readable(r control.CatRequest) (v *meta.View, f meta.Folder, p id.Path, release func(), err error) {
	if r.Hold == "" {
		if f, _, p, err = s.n.folders.Resolve(r.Target); err != nil {
			return nil, f, p, nil, err
		}
		v = s.n.machine.View()
		return v, f, p, func() { v.Close() }, nil
	}
	if p, err = folders.ParseRelative(string(r.Target.Rel)); err != nil {
		return nil, f, p, nil, err
	}
	all, ok := s.n.held.all.Load(r.Hold)
	if !ok || !all.(*heldView).reading.TryRLock() {
		return nil, f, p, nil, control.Errorf(control.CodeFailed, "the tree that %s@%s is of is not held any more", r.Target, r.Rev)
	}
	x := all.(*heldView)
	return x.v, x.f, p, x.reading.RUnlock, nil
}
