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

// JudgeAuthor returns what this node's history says about the saves of an author in a folder.
func (a *Admission) JudgeAuthor(author id.Node, folder id.Folder) (join.Trust, error) {
	v := a.opts.Machine.View()
	defer v.Close()
	return join.TrustIn(v, author, folder)
}
