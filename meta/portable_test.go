package meta

import (
	"crypto/ed25519"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func keyFor(name string) (ed25519.PrivateKey, id.Node) {
	seed := id.Sum([]byte(name))
	key := ed25519.NewKeyFromSeed(seed[:])
	return key, id.Node(key.Public().(ed25519.PublicKey))
}

// admitSigner admits a member that has a real key.
func (w *world) admitSigner(name string) (ed25519.PrivateKey, id.Node) {
	key, n := keyFor(name)
	invite := id.Sum([]byte(name))
	w.must(w.do(nodeA, command.InviteCmd{Op: command.InviteAdd, Hash: invite}))
	w.must(w.do(nodeA, command.NodeCmd{
		Op: command.NodeAdmit, Invite: invite, Record: command.NodeRecord{ID: n, Name: name},
	}))
	return key, n
}

func (w *world) portable(ops ...op) command.CommitCmd {
	return command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Changes: w.changes(ops...), Portable: true}
}

func (w *world) hasCommit(c command.CommitCmd) bool {
	v := w.m.View()
	defer v.Close()
	known, err := v.In(w.folder).HasCommit(c.ID())
	w.ok(err)
	return known
}

func TestCarriedCommitIsAppliedOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	key, laptop := w.admitSigner("laptop")
	w.start(laptop, 9)
	create := w.portable(put("f", command.Base{}, file("one")))
	saved := w.now
	create.Changes[0].Saved = entry.TimeOf(saved)
	w.equal("outcome", w.do(nodeB, create.Signed(key)).Kind, Accepted)

	v := w.m.View()
	c, err := v.In(w.folder).Head()
	w.ok(err, v.Close())
	w.equal("header", []any{c.Node, c.Carrier, c.ID, c.Saved.Equal(saved)}, []any{laptop, nodeB, create.ID(), true})

	// Without its ID, the commit would bring back a file whose history is gone.
	w.commit(nodeA, put("f", w.head(), file("two")))
	w.commit(nodeA, del("f", w.head()))
	w.must(w.do(nodeA, command.PurgeCmd{
		Folder: w.folder, Path: "f", Versions: []Position{{Revision: 1, ID: create.Changes[0].ID}},
	}))
	w.must(w.do(nodeA, command.PruneCmd{Folder: w.folder, Drop: []command.RevisionRange{{First: 1, Last: 2}}}))
	create.Acked = 1
	w.equal("the author's repeat", w.do(laptop, create).Kind, Unchanged)
	w.equal("a carrier's repeat", w.do(nodeC, create.Signed(key)).Kind, Unchanged)
	w.wantTree()
	w.checkInvariants()
}

func TestCommitWithoutEffectIsRecorded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	same := w.portable(put("f", w.head(), file("two")))
	w.commit(nodeA, put("f", w.head(), file("two")))
	w.equal("outcome", w.do(nodeB, same).Kind, Unchanged)
	w.equal("recorded", w.hasCommit(same), true)
}

func TestForgedCommitIsRefused(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	key, _ := w.admitSigner("laptop")
	stranger, _ := keyFor("stranger")
	for name, forge := range map[string]func(*command.CommitCmd){
		"content":      func(c *command.CommitCmd) { c.Changes[0].New.Size++ },
		"save time":    func(c *command.CommitCmd) { c.Changes[0].Saved = entry.TimeOf(time.Unix(5, 0)) },
		"message":      func(c *command.CommitCmd) { c.Message = "other" },
		"origin":       func(c *command.CommitCmd) { c.Origin = command.OriginImport },
		"author":       func(c *command.CommitCmd) { c.Author = nodeA },
		"name":         func(c *command.CommitCmd) { c.AuthorName = "a" },
		"no signature": func(c *command.CommitCmd) { c.Signature = nil },
		"not portable": func(c *command.CommitCmd) { c.Portable = false },
		"undo":         func(c *command.CommitCmd) { c.Undoes = 1 },
	} {
		c := w.portable(put("f", command.Base{}, file("one"))).Signed(key)
		w.ok(c.Verify())
		forge(&c)
		if c.Verify() == nil || w.do(nodeB, c).Kind != Refused || w.hasCommit(c) {
			t.Errorf("%s: the forgery was accepted", name)
		}
	}
	w.equal("a stranger's commit", w.do(nodeB, w.portable(put("f", command.Base{}, file("one"))).Signed(stranger)).Kind, Refused)
	w.wantTree()
}

func TestConflictCopyIsNamedAfterAuthor(t *testing.T) {
	t.Parallel()
	remove := func(w *world, n id.Node) {
		w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: n}}))
	}
	replace := func(w *world, n id.Node) {
		w.must(w.do(nodeA, command.NodeCmd{
			Op: command.NodeReplace, Old: n, Record: command.NodeRecord{ID: id.Node{0xd}},
		}))
	}
	_, laptop := keyFor("laptop")
	for name, c := range map[string]struct {
		fate         func(*world, id.Node)
		signed, want string
		late         []id.Revision
	}{
		"member":       {func(*world, id.Node) {}, "other", "laptop", nil},
		"new key":      {replace, "other", "laptop", []id.Revision{3}},
		"removed":      {remove, "other", "other", []id.Revision{3}},
		"invalid name": {remove, "../x", laptop.Short(), []id.Revision{3}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			key, _ := w.admitSigner("laptop")
			w.commit(nodeA, put("f", command.Base{}, file("one")))
			edit := w.portable(put("f", w.head(), file("mine")))
			edit.AuthorName = c.signed
			w.commit(nodeA, put("f", w.head(), file("theirs")))
			c.fate(w, laptop)
			fork, err := w.m.Fork(nodeB, w.folder)
			w.ok(err)
			replayed, err := fork.Replay(QueuedCommit{CommitCmd: edit.Signed(key)})
			w.ok(err, fork.Close())
			w.equal("former author", replayed.FormerAuthor, c.late != nil)
			w.must(w.do(nodeB, edit.Signed(key)))
			w.wantTree("f: theirs", "f (conflict "+c.want+" r3): mine")
			v := w.m.View()
			defer v.Close()
			late, err := v.In(w.folder).LateRevisions(0)
			w.ok(err)
			w.equal("late revisions", late, c.late)
		})
	}
}

func TestForkReplaysIncrementally(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	key, laptop := w.admitSigner("laptop")
	create := w.portable(put("f", command.Base{}, file("one"))).Signed(key)
	w.must(w.do(nodeA, create))
	f := create.Changes[0].ID
	mine := w.portable(put("f", w.head(), file("mine")))
	theirs := w.portable(put("f", w.head(), file("theirs"))).Signed(key)
	forged := theirs
	forged.Message = "forged"

	fork, err := w.m.Fork(nodeB, w.folder)
	w.ok(err)
	defer func() { w.ok(fork.Close()) }()
	replay := func(c command.CommitCmd) Replayed {
		result, err := fork.Replay(QueuedCommit{CommitCmd: c})
		w.ok(err, fork.View().In(w.folder).Entries().Err())
		return result
	}
	w.equal("in history", replay(create), Replayed{Known: true})
	w.equal("own edit", replay(mine), Replayed{Touched: []entry.ID{f}})
	w.equal("repeat", replay(mine), Replayed{Known: true})
	w.equal("forgery is refused", replay(forged).Refusal != "", true)
	conflict := replay(theirs)
	if len(conflict.Contested) != 2 || !slices.Contains(conflict.Contested, f) || !slices.Equal(conflict.Touched, conflict.Contested) {
		t.Errorf("got %+v, want the entry and its copy", conflict)
	}

	head, err := fork.View().In(w.folder).Head()
	w.ok(err)
	w.equal("head", []any{head.Revision, head.Node, head.Carrier}, []any{id.Revision(3), laptop, nodeB})
	w.equal("queued", len(fork.View().In(w.folder).Queued()), 2)
	w.equal("reached history", w.hasCommit(mine), false)
	w.wantTree("f: one")
}
