package node

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// settleBranches removes what was set aside of a history that the node holds anew. One that
// went elsewhere stays: it is the only list of the versions that were made there and replaced.
func (n *Node) settleBranches(ctx context.Context) error {
	all := n.home.Branches()
	if len(all) == 0 || n.folders.WaitReplayed(ctx) != nil {
		return nil
	}
	for _, dir := range all {
		held, err := n.holds(dir)
		switch {
		case err != nil:
			n.log.Warn("compare what was set aside with the history", "dir", dir, "error", err)
		case !held:
			n.log.Info("versions that only this node's old history has are listed in what was set aside", "dir", dir)
		default:
			if err := n.home.RemoveStore(dir); err != nil {
				n.log.Warn("remove what was set aside", "dir", dir, "error", err)
			}
		}
	}
	return nil
}

// holds reports whether this node's history has each folder's head of another store.
func (n *Node) holds(dir string) (held bool, err error) {
	st, err := store.Open(dir, store.Options{Log: n.log, Fatal: n.stop})
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	m, err := meta.NewMachine(st, n.log)
	if err != nil {
		return false, err
	}
	was, is := m.View(), n.machine.View()
	defer func() { err = errors.Join(err, was.Close(), is.Close()) }()
	folders, err := was.Folders()
	if err != nil {
		return false, err
	}
	for _, f := range folders {
		head, err := was.Head(f.ID)
		if err != nil {
			return false, err
		}
		if head.Revision == 0 {
			continue
		}
		if c, ok, err := is.Commit(f.ID, head.Revision); err != nil || !ok || c.Hash != head.Hash {
			return false, err
		}
	}
	return true, nil
}
