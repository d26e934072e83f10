package cluster

import (
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// LacksCommit reports whether this node has the folder of c, but not c itself.
func (a *Admission) LacksCommit(c join.Commit) (bool, error) {
	v := a.opts.Machine.View()
	defer v.Close()
	_, known, err := v.Folder(c.Folder)
	if err != nil || !known {
		return false, err
	}
	own, found, err := v.In(c.Folder).Commit(c.Revision)
	if err != nil {
		return false, err
	}
	return !found || own.Hash != c.Hash, nil
}

// KnownVersions returns the result of s.Known on this node's history.
func (a *Admission) KnownVersions(s join.Versions) (int, error) {
	v := a.opts.Machine.View()
	defer v.Close()
	return s.Known(v)
}

// WelcomesSaves returns the result of meta.View.WelcomesSavesOf on this node's history.
func (a *Admission) WelcomesSaves(author id.Node) (bool, error) {
	v := a.opts.Machine.View()
	defer v.Close()
	return v.WelcomesSavesOf(author)
}
