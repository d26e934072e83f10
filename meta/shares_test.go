package meta

import (
	"crypto/ed25519"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// invitation returns the command that shares the folder with a writer.
func (w *world) invitation(name string) command.ShareCmd {
	hash := id.Sum(fmt.Append(nil, name, w.index))
	return command.ShareCmd{
		Op: command.ShareAdd, ID: command.ShareID(hash[:]), Folder: w.folder, Name: name, Invitation: hash, Write: true,
	}
}

func acceptance(add command.ShareCmd, guest id.Node) command.ShareCmd {
	return command.ShareCmd{Op: command.ShareAccept, Invitation: add.Invitation, Guest: guest}
}

// addGuest returns an active share that n has created.
func (w *world) addGuest(n id.Node, name string) Share {
	w.t.Helper()
	add := w.invitation(name)
	w.must(w.do(n, add))
	w.must(w.do(nodeA, acceptance(add, id.Node(id.Sum(add.ID[:])))))
	return w.share(add.ID)
}

func (w *world) share(i command.ShareID) Share {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	s, _, err := v.Shares().Get(i)
	w.ok(err)
	return s
}

func TestShareLifeCycle(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	add, guest := w.invitation("bob"), id.Node{0x77}
	state := func() ShareState { return w.share(add.ID).State(w.now) }
	w.must(w.do(nodeA, add))
	w.equal("repeated add", w.do(nodeB, add).Kind, Unchanged)
	w.equal("state", state(), ShareInvited)
	w.equal("first revision", w.share(add.ID).First, id.Revision(1))

	w.equal("wrong secret", w.reason(w.do(nodeA, acceptance(w.invitation("x"), guest))), ReasonUnknownInvite)
	w.equal("accept", w.do(nodeB, acceptance(add, guest)).Detail, add.ID[:])
	w.equal("repeated accept", w.do(nodeC, acceptance(add, guest)).Kind, Unchanged)
	w.equal("other key", w.reason(w.do(nodeC, acceptance(add, id.Node{0x78}))), ReasonUsedInvite)
	w.equal("state", state(), ShareActive)

	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: add.ID, Set: command.SetExpires, Expires: w.now}))
	w.equal("state", state(), ShareExpired)
	w.equal("accept when expired", w.reason(w.do(nodeC, acceptance(add, guest))), ReasonShareEnded)
	w.must(w.do(nodeA, command.ShareCmd{
		Op: command.ShareSet, ID: add.ID, Set: command.SetExpires, Expires: w.now.AddDate(500, 0, 0),
	}))
	w.equal("state", state(), ShareActive)
	w.equal("a setting that was not named", w.share(add.ID).Write, true)

	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: add.ID}))
	w.equal("resume when revoked", w.reason(w.do(nodeA, command.ShareCmd{
		Op: command.ShareSet, ID: add.ID, Resume: true,
	})), ReasonShareEnded)
	v := w.m.View()
	defer v.Close()
	names, err := v.NodeNames()
	w.ok(err)
	w.equal("name of a former guest", names[guest], "bob")
	s, _, err := v.Shares().OfGuest(guest)
	w.ok(err)
	w.equal("state", s.State(w.now), ShareRevoked)

	again := w.addGuest(nodeA, "bob")
	w.must(w.do(nodeA, command.FolderCmd{Op: command.FolderRemove, ID: w.folder}))
	w.must(w.do(nodeA, command.FolderCmd{Op: command.FolderRestore, ID: w.folder}))
	w.equal("after the folder's removal", w.share(again.ID).State(w.now), ShareRevoked)
}

func TestUnusedInvitationExpires(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	accepted := w.addGuest(nodeA, "alice")
	unused := w.invitation("bob")
	w.must(w.do(nodeA, unused))
	w.now = w.now.Add(InvitationLifetime)
	w.equal("late accept", w.reason(w.do(nodeA, acceptance(unused, id.Node{0x77}))), ReasonShareEnded)
	w.equal("unused", w.share(unused.ID).State(w.now), ShareExpired)
	w.equal("accepted", w.share(accepted.ID).State(w.now), ShareActive)
}

func TestGuestsAndMembersStayApart(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	guest, add := id.Node(key.Public().(ed25519.PublicKey)), w.invitation("bob")
	w.must(w.do(nodeA, add))
	w.must(w.do(nodeA, acceptance(add, guest)))
	for _, name := range []string{"bob", "b"} {
		w.equal("name "+name, w.reason(w.do(nodeA, w.invitation(name))), ReasonNameTaken)
	}
	w.equal("a member's new name", string(w.do(nodeB, command.NodeCmd{
		Op: command.NodeUpdate, Record: command.NodeRecord{ID: nodeB, Name: "bob"},
	}).Detail), "bob-2")

	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: nodeC}}))
	other := w.invitation("eve")
	w.must(w.do(nodeA, other))
	for _, n := range []id.Node{nodeA, nodeC, guest} {
		w.equal("accept with a known key", w.reason(w.do(nodeA, acceptance(other, n))), ReasonKeyTaken)
	}

	w.must(w.do(nodeA, command.InviteCmd{Op: command.InviteAdd, Hash: id.Digest{9}}))
	record := command.NodeRecord{ID: guest, Name: "x"}
	w.equal("admit", w.reason(w.do(nodeA, command.NodeCmd{
		Op: command.NodeAdmit, Invite: id.Digest{9}, Record: record,
	})), ReasonKeyTaken)
	w.equal("replace", w.reason(w.do(nodeA, command.NodeCmd{
		Op: command.NodeReplace, Old: nodeB, Record: record,
	})), ReasonKeyTaken)
	record.ID = id.Node{0x79}
	w.equal("join with an invitation", w.reason(w.do(nodeA, command.NodeCmd{
		Op: command.NodeAdmit, Invite: other.Invitation, Record: record,
	})), ReasonUnknownInvite)
	carried := command.CommitCmd{
		Folder: w.folder, Origin: command.OriginEdit, Portable: true,
		Changes: fresh(put("l", command.Base{}, link("/etc"))),
	}
	w.equal("a guest's carried commit", w.do(nodeA, carried.Signed(key)).Kind, Refused)
}

func TestSharesAreSuspended(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	created, changed, untouched := w.addGuest(nodeB, "x"), w.addGuest(nodeA, "y"), w.addGuest(nodeA, "z")
	w.must(w.do(nodeB, command.ShareCmd{Op: command.ShareSet, ID: changed.ID, Set: command.SetQuota, Quota: 1}))
	newKey := id.Node{0xbb}
	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeReplace, Old: nodeB, Record: command.NodeRecord{ID: newKey}}))
	w.equal("after a rejoin", w.share(created.ID).State(w.now), ShareActive)

	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: newKey}}))
	for _, i := range []command.ShareID{created.ID, changed.ID} {
		w.equal("state", w.share(i).State(w.now), ShareSuspended)
		w.equal("cause", w.share(i).SuspendedFor, "b")
	}
	w.equal("another member's", w.share(untouched.ID).State(w.now), ShareActive)
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: created.ID, Resume: true}))
	w.equal("resumed", w.share(created.ID).State(w.now), ShareActive)

	w.must(w.propose(Envelope{Node: nodeA}, command.RecoverCmd{Recoveries: 1}))
	for _, i := range []command.ShareID{created.ID, untouched.ID} {
		w.equal("state", w.share(i).State(w.now), ShareSuspended)
		w.equal("cause", w.share(i).SuspendedFor, "")
	}
}

func TestDeparturesMakeSaltsStale(t *testing.T) {
	t.Parallel()
	recoverA := func(w *world) {
		w.must(w.propose(Envelope{Node: nodeA}, command.RecoverCmd{Recoveries: 1}))
		w.start(nodeA, 10)
	}
	for name, depart := range map[string]func(*world){
		"removal": func(w *world) {
			w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: nodeB}}))
		},
		"new key":  func(w *world) { w.must(w.replace(nodeA, nodeB, id.Node{0xbb})) },
		"recovery": recoverA,
		"removal of all others": func(w *world) {
			w.ok(w.m.RemoveOthers(command.NodeRecord{ID: nodeA, Name: "a"}))
			recoverA(w)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			salted, unsalted := w.addGuest(nodeA, "x").ID, w.addGuest(nodeA, "y").ID
			salt := func(n id.Node, b byte) OutcomeKind {
				return w.do(n, command.ShareCmd{Op: command.ShareSalt, ID: salted, Salt: id.Digest{b}}).Kind
			}
			w.equal("no salt", salt(nodeB, 0), Refused)
			w.equal("first salt", salt(nodeB, 1), Accepted)
			w.equal("needless salt", salt(nodeB, 2), Unchanged)
			known := w.share(salted).Recognition()

			depart(w)
			w.equal("needs a salt", w.share(salted).NeedsSalt(), true)
			w.equal("the secret of a guest that is away", w.share(salted).Recognition(), known)
			w.equal("mark on a share of 0.3.0", w.share(unsalted).StaleSalt, false)
			w.equal("new salt", salt(nodeA, 3), Accepted)
			w.equal("still needs a salt", w.share(salted).NeedsSalt(), false)
		})
	}
}

func TestShareLimit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	tx := newTxn(w.db, maxBatch)
	for i := range MaxShares - 1 {
		shareWriter{txn: tx}.putShare(Share{
			ID: command.ShareID{1, byte(i), byte(i >> 8)}, Folder: w.folder, Name: fmt.Sprint(i),
		})
	}
	tx.endEntry(w.index)
	w.ok(tx.flush())
	last := w.invitation("last")
	w.must(w.do(nodeA, last))
	w.equal("one too many", w.do(nodeA, w.invitation("more")).Kind, Refused)
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: last.ID}))
	w.must(w.do(nodeA, w.invitation("more")))
}

// TestGoldenShares pins the rows of a share, and of a guest's save that has a conflict.
func TestGoldenShares(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	s, base := w.addGuest(nodeB, "bob"), w.head()
	w.commit(nodeA, put("f", base, file("two")))
	w.must(w.save(s, put("f", base, file("three"))))
	w.must(w.do(nodeC, command.ShareCmd{
		Op: command.ShareSet, ID: s.ID, Set: command.SetQuota | command.SetExpires, Quota: 9,
		Expires: w.now.Add(time.Hour),
	}))
	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: nodeB}}))
	var lines []string
	for line := range strings.Lines(string(dump(t, w.db))) {
		for _, kind := range []byte{'A', keyCommit, keyCommitID, keyGuests, keyShare, keyUsage} {
			if strings.HasPrefix(line, fmt.Sprintf("%x", kind)) {
				lines = append(lines, strings.TrimSpace(line))
			}
		}
	}
	golden.Lines(t, "shares.txt", lines)
}
