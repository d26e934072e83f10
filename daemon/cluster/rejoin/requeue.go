package rejoin

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// requeuedNote holds the key for which the queue was last rewritten.
const requeuedNote = "requeued"

// requeue rewrites the queue of a copy for its new key, which member has admitted.
//
// A copy of the only voter commits by itself until it meets another machine. Those commits are
// queued again, ahead of the unsent ones, and so merge like any edits that were made offline. All
// other commands are dropped, because they may be the original's. If restart is true, the sequence
// numbers start again at 1, as a new member's must. The rewrite is atomic and happens once per key.
func (n *stoppedNode) requeue(ctx context.Context, next *transport.Identity, member join.Member, restart bool) (err error) {
	db, err := local.Open(n.home.LocalDir(), local.Options{Log: n.log, Fatal: n.fatal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	key := next.ID()
	done, err := db.Note(requeuedNote)
	if err != nil || bytes.Equal(done, key[:]) {
		return err
	}
	commits, err := n.unsent(db, remoteHistory{
		lacks: func(c join.Commit) (bool, error) { return join.LacksCommit(ctx, next, n.cfg.Cluster, member, c) },
		known: func(s join.Versions) (int, error) { return join.KnownVersions(ctx, next, n.cfg.Cluster, member, s) },
	})
	if err != nil {
		return err
	}
	b := db.NewBatch()
	b.ClearQueue(restart)
	b.SetNote(requeuedNote, key[:])
	if err := enqueue(db, b, commits, restart); err != nil {
		b.Discard()
		return err
	}
	return b.Commit(true)
}

// remoteHistory answers questions about the cluster's history.
type remoteHistory struct {
	lacks func(join.Commit) (bool, error)  // see join.LacksCommit
	known func(join.Versions) (int, error) // see join.KnownVersions
}

// unsent returns this node's commits that the cluster lacks, in order within each folder.
func (n *stoppedNode) unsent(db *local.DB, cluster remoteHistory) (out []meta.CommitCmd, err error) {
	st, err := store.Open(n.home.MetaDir(), store.Options{Log: n.log, Fatal: n.fatal})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	machine, err := meta.NewMachine(st, n.log)
	if err != nil {
		return nil, err
	}
	v := machine.View()
	defer v.Close()
	folders, err := editedFolders(db)
	if err != nil {
		return nil, err
	}
	for _, f := range folders {
		forked, err := forkedCommits(v, f, n.self, cluster)
		if err != nil {
			return nil, err
		}
		queued, err := queuedEdits(db, f)
		if err != nil {
			return nil, err
		}
		queued, err = dropApplied(queued, func(s join.Versions) (int, error) { return s.Known(v) })
		if err != nil {
			return nil, err
		}
		// The original has probably sent what was queued when the copy was made.
		commits, err := dropApplied(append(forked, queued...), cluster.known)
		if err != nil {
			return nil, err
		}
		out = append(out, commits...)
	}
	return out, nil
}

// editedFolders returns the folders that this node syncs or has queued proposals for.
func editedFolders(db *local.DB) ([]id.Folder, error) {
	folders, err := db.Lanes()
	if err != nil {
		return nil, err
	}
	synced, err := db.Folders()
	for _, f := range synced {
		if !slices.Contains(folders, f.ID) {
			folders = append(folders, f.ID)
		}
	}
	return folders, err
}

// queuedEdits returns the commits in a lane whose changes are in the synced tree, in order.
func queuedEdits(db *local.DB, lane id.Folder) (out []meta.CommitCmd, err error) {
	err = db.Queue(lane, 1, func(it local.Item) error {
		cmd, err := propose.Decode(it.Body)
		if commit, ok := cmd.(meta.CommitCmd); ok && len(meta.Edits(cmd)) > 0 {
			out = append(out, commit)
		}
		return err
	})
	return out, err
}

// dropApplied returns the commits of one folder that follow the last one that a history has.
// Repeating a commit would bring back the files that it created, even if they have changed since.
func dropApplied(commits []meta.CommitCmd, known func(join.Versions) (int, error)) ([]meta.CommitCmd, error) {
	for end := len(commits); end > 0; end -= join.MaxVersions {
		start := max(0, end-join.MaxVersions)
		series := join.Versions{Folder: commits[start].Folder}
		for _, c := range commits[start:end] {
			series.List = append(series.List, ownVersion(c))
		}
		count, err := known(series)
		if err != nil {
			return nil, err
		}
		if count > 0 {
			return commits[start+count:], nil
		}
	}
	return commits, nil
}

// ownVersion returns a version that only c can have created, or zero. A change to the time of a
// directory creates none.
func ownVersion(c meta.CommitCmd) join.Version {
	for _, change := range c.Changes {
		if change.Version != change.Base && !entry.OnlyDirTime(change.Old, change.New) {
			return join.Version{Entry: change.ID, ID: change.Version}
		}
	}
	return join.Version{}
}

// enqueue adds commits to b under new sequence numbers.
func enqueue(db *local.DB, b *local.Batch, commits []meta.CommitCmd, restart bool) error {
	last := make(map[id.Folder]id.Sequence)
	for _, c := range commits {
		if last[c.Folder] == 0 && !restart {
			used, err := db.LastSequence(c.Folder)
			if err != nil {
				return err
			}
			last[c.Folder] = used
		}
		last[c.Folder]++
		c.Acked = 0
		body, err := meta.EncodeCommand(c)
		if err != nil {
			return err
		}
		b.Enqueue(local.Item{Lane: c.Folder, Sequence: last[c.Folder], Body: body.Marshal()})
	}
	return nil
}

// forkedCommits returns the commits of author in a folder after the last revision that the cluster
// shares, in order.
func forkedCommits(v *meta.View, f id.Folder, author id.Node, cluster remoteHistory) (out []meta.CommitCmd, err error) {
	head, err := v.Head(f)
	if err != nil {
		return nil, err
	}
	shared, err := lastShared(v, head, cluster)
	if err != nil {
		return nil, err
	}
	tree := v.Entries(f)
	for r := shared + 1; r <= head.Revision; r++ {
		c, _, err := v.Commit(f, r)
		if err != nil {
			return nil, err
		}
		if c.Node == author {
			out = append(out, redo(tree, c)...)
		}
	}
	return out, tree.Err()
}

// lastShared returns the newest revision up to head that the cluster has too, by bisection.
func lastShared(v *meta.View, head meta.Commit, cluster remoteHistory) (id.Revision, error) {
	shared := id.Revision(0)
	missing := head.Revision + 1
	for r := head.Revision; r > shared; r = shared + (missing-shared)/2 {
		c, _, err := v.Commit(head.Folder, r)
		if err != nil {
			return 0, err
		}
		lacking, err := cluster.lacks(join.Commit{Folder: head.Folder, Revision: r, Hash: c.Hash})
		if err != nil {
			return 0, err
		}
		if lacking {
			missing = r
		} else {
			shared = r
		}
	}
	return shared, nil
}

// redo returns commands that repeat the effect of c. There are several if one would be too large.
func redo(tree *history.Tree, c meta.Commit) (out []meta.CommitCmd) {
	origin := meta.OriginEdit
	if c.Origin == meta.OriginForget {
		origin = meta.OriginForget
	}
	size := 0
	for p := range tree.Between(c.Revision, c.Revision) {
		after := tree.Get(p)
		before := tree.At(p.ID, p.Revision-1)
		change := entry.Change{ID: p.ID, Version: after.Version.Version, Base: before.Version.Version, Saved: after.Saved}
		if before.IsLive() {
			change.Old = before.Entry
		}
		if after.IsLive() {
			change.New = after.Entry
		}
		if after.Purged || change.Old == change.New || change.Check() != nil {
			continue
		}
		size += meta.ChangeSize(change)
		if len(out) == 0 || size > meta.MaxChangeBytes || len(out[len(out)-1].Changes) == meta.MaxChanges {
			out = append(out, meta.CommitCmd{Folder: c.Folder, Origin: origin, Message: c.Message})
			size = meta.ChangeSize(change)
		}
		last := &out[len(out)-1]
		last.Changes = append(last.Changes, change)
	}
	return out
}
