package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestKeyIsAcceptedOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", command.Base{}, file("one")))
	first := w.head()
	for text, build := range map[string]func(command.Key) command.Command{
		"save": func(key command.Key) command.Command {
			cmd := w.portable(put("a", w.head(), file("saved")))
			cmd.Key = key
			return cmd
		},
		"transaction": func(key command.Key) command.Command {
			changes := w.changes(put("a", w.head(), file("undone")))
			return command.CommitCmd{Folder: w.folder, Origin: command.OriginTransaction, Changes: changes, Key: key}
		},
		"rollback": func(key command.Key) command.Command {
			return command.RollbackCmd{Folder: w.folder, Target: first.Revision, TargetHash: first.Hash, Key: key}
		},
	} {
		key := command.KeyOf(nodeA, text)
		w.commit(nodeA, put("a", w.head(), file("before "+text)))
		made := w.must(w.do(nodeA, build(key))).Revision
		w.commit(nodeB, put("a", w.head(), file("after "+text)))
		before := w.tree()
		w.equal("the repeated "+text, w.do(nodeA, build(key)).Kind, Unchanged)
		w.equal("the tree", w.tree(), before)

		v := w.m.View()
		found, applied, err := v.In(w.folder).FindCommit(key.CommitID())
		w.ok(err, v.Close())
		if !applied || found.Revision != made {
			t.Errorf("the %s is found in revision %d, want %d", text, found.Revision, made)
		}
	}
}

func TestUndeleteFollowsAMovedDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("old/a", command.Base{}, file("one")), put("old/b", command.Base{}, file("one")))
	first := w.head()
	w.commit(nodeA, del("old/a", first), del("old/b", first))
	w.commit(nodeA, mv("old", "new", w.head()))
	w.commit(nodeA, put("new/b", w.head(), file("two")))
	w.must(w.do(nodeB, command.RollbackCmd{
		Folder: w.folder, Target: first.Revision, TargetHash: first.Hash, Undelete: []id.Path{"old/a", "old/b"}, Follow: true,
	}))
	w.equal("the recovered file", w.current("new/a").Hash, file("one").Hash)
	w.equal("the file in its way", w.current("new/b").Hash, file("two").Hash)
	w.equal("the old directory", w.stored("old", first.Revision).ID, w.current("new").ID)
	w.equal("the number of entries", len(w.entries(w.head().Revision)), 3)
}
