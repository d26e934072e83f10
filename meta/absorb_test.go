package meta

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// restored returns what the only voter, node a, has after it went back to the present state of w and started again.
// The two worlds then go on separately.
func (w *world) restored() *world {
	w.t.Helper()
	db := memDB(w.t)
	b := db.NewBatch()
	w.ok(reader{w.db}.each(nil, nil, func(key, value []byte) error {
		b.Set(key, value)
		return nil
	}), b.Commit(false))
	m, err := NewStateMachine(oneDB{db}, nil)
	w.ok(err)
	copied := &world{
		t: w.t, db: db, m: m, index: w.index, log: slices.Clone(w.log), folder: w.folder,
		seqs: make(map[id.Node]map[id.Folder]id.Sequence), session: maps.Clone(w.session),
		now: w.now.Add(24 * time.Hour), commits: w.commits + 1000,
	}
	for n, lanes := range w.seqs {
		copied.seqs[n] = maps.Clone(lanes)
	}
	copied.start(nodeA, byte(100+w.index))
	return copied
}

// absorb returns a copy of w that has absorbed the branch.
func (w *world) absorb(branch *world) (*world, Absorbed) {
	w.t.Helper()
	merged := w.restored()
	merged.commits += 1000
	merged.now = merged.now.Add(24 * time.Hour)
	entries := func(yield func([]byte) bool) {
		for _, e := range slices.Backward(branch.log) {
			if !yield(e.Data) {
				return
			}
		}
	}
	v := branch.m.View()
	defer v.Close()
	result, err := merged.m.Absorb(Branch{Voter: nodeA, State: v, Entries: entries}, merged.now)
	w.ok(err)
	merged.checkInvariants()
	return merged, result
}

func (w *world) isAbandoned(hash id.Digest) bool {
	v := w.m.View()
	defer v.Close()
	abandoned, err := v.IsAbandoned(hash)
	w.ok(err)
	return abandoned
}

func (w *world) headCommit() Commit {
	v := w.m.View()
	defer v.Close()
	c, err := v.In(w.folder).Head()
	w.ok(err)
	return c
}

func (w *world) memberNames() string {
	v := w.m.View()
	defer v.Close()
	all, err := v.Members().All()
	w.ok(err)
	var names []string
	for _, r := range all {
		names = append(names, fmt.Sprintf("%s:%x", r.Name, r.ID[0]))
	}
	slices.Sort(names)
	return fmt.Sprint(names)
}

func (w *world) addLogin(name string) Share {
	w.t.Helper()
	return w.addWithSecret(name, command.ShareCmd{Kind: command.ShareLogin, Write: true})
}

func (w *world) revoke(by id.Node, s Share) {
	w.t.Helper()
	w.must(w.do(by, command.ShareCmd{Op: command.ShareRevoke, ID: s.ID}))
}

func (w *world) remove(by, n id.Node) {
	w.t.Helper()
	w.must(w.do(by, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: n}}))
}

func TestAbsorbKeepsTheSavesOfBothBranches(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	phone := w.addLogin("phone")
	w.each(put("both", command.Base{}, file("one")), put("junk", command.Base{}, file("x")))
	sharedEntry := w.log[len(w.log)-1].Data
	branch := w.restored()
	w.each(put("both", w.head(), file("theirs")), del("junk", w.head()))
	forgotten := w.head()

	branch.each(put("both", branch.head(), file("mine")))
	branch.must(branch.do(nodeA, command.TagCmd{Folder: w.folder, Name: "night", Revision: branch.head().Revision}))
	branch.must(branch.save(phone, put("photo", command.Base{}, file("y"))))
	upload := branch.headCommit()

	merged, result := w.absorb(branch)
	merged.wantTree("both: theirs", "both (conflict a r5): mine", "photo: y")
	w.equal("saves", result.Saves, 2)
	w.equal("forgotten revision", merged.at(forgotten.Revision), forgotten)
	got := merged.headCommit()
	w.equal("author", got.Node, phone.Guest)
	w.equal("save time", got.SavedAt(), upload.SavedAt())
	v := merged.m.View()
	tag, _, err := v.In(w.folder).Tag("night")
	w.ok(err, v.Close())
	w.equal("tag", tag.Revision, id.Revision(5))

	w.equal("revision is abandoned", merged.isAbandoned(upload.Hash), true)
	w.equal("entry is abandoned", merged.isAbandoned(id.Sum(branch.log[len(branch.log)-1].Data)), true)
	w.equal("shared entry is abandoned", merged.isAbandoned(id.Sum(sharedEntry)), false)

	// The voter may be restored again, and follow the old branch before it meets the merged history.
	again, result := merged.absorb(branch)
	w.equal("tree after a second time", again.tree(), merged.tree())
	w.equal("saves of a second time", result.Saves, 0)
}

// A witness that saw only half of the forgotten history comes first.
func TestAbsorbTwice(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	branch := w.restored()
	branch.each(put("night", command.Base{}, file("one")), put("night", command.Base{}, file("two")))
	w.each(put("f", command.Base{}, file("v1")))
	first, _ := w.absorb(branch)
	w.each(put("f", command.Base{}, file("v2")))
	first.each(put("night", command.Base{}, file("three")))

	second, _ := w.absorb(first)
	second.wantTree("f: v2", "night: three")
	second.wantRetained("one", "three", "two", "v1", "v2")
	second.wantConflicts()
	w.equal("first branch is abandoned", second.isAbandoned(branch.headCommit().Hash), true)
}

// A backup is the first witness, and a laptop that is slightly further ahead the second.
func TestAbsorbKeepsConflictsOpen(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.each(put("f", command.Base{}, file("one")))
	branch := w.restored()
	branch.each(put("f", branch.head(), file("mine")), put("new", command.Base{}, file("mine")))
	w.each(put("f", w.head(), file("theirs")), put("new", command.Base{}, file("theirs")))
	first, _ := w.absorb(branch)
	open := []string{"edit/edit open f f (conflict a r4)", "create/create open new new (conflict a r5)"}
	first.wantConflicts(open...)
	w.each(put("later", command.Base{}, file("x")))

	second, _ := w.absorb(first)
	second.wantConflicts(open...)
}

func TestAbsorbKeepsNewFolders(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	branch := w.restored()
	w.must(w.do(nodeA, command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{1}, Name: "photos"}))
	branch.folder = id.Folder{2}
	branch.must(branch.do(nodeA, command.FolderCmd{Op: command.FolderCreate, ID: branch.folder, Name: "photos"}))
	branch.each(put("f", command.Base{}, file("one")))

	merged, _ := w.absorb(branch)
	merged.folder = branch.folder
	merged.wantTree("f: one")
	w.equal("name", merged.record(branch.folder).Name, "photos-2")
}

func TestAbsorbListsPurges(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.each(put("old", command.Base{}, file("x")), put("old", command.Base{}, file("y")))
	branch := w.restored()
	branch.each(put("new", command.Base{}, file("one")), put("new", command.Base{}, file("two")))
	branch.purge("old")
	branch.purge("new")

	merged, result := w.absorb(branch)
	merged.wantTree("new: two", "old: y")
	merged.wantRetained("two", "x", "y")
	w.equal("purges", len(result.Narrowed.Purges), 2)
	w.equal("count of purges", merged.record(w.folder).Purges, uint64(2))
}

func TestAbsorbOnlyNarrowsAccess(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	endedHere, endedThere := w.addLogin("here"), w.addLogin("there")
	lowered, raised := w.addLogin("lowered"), w.addWithSecret("raised", command.ShareCmd{Kind: command.ShareLogin})
	w.must(w.do(nodeA, command.InviteCmd{Op: command.InviteAdd, Hash: id.Digest{9}}))
	w.each(put("f", command.Base{}, file("one")))
	branch := w.restored()

	w.revoke(nodeA, endedThere)
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: lowered.ID, Set: command.SetQuota, Quota: 1 << 20}))
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: raised.ID, Set: command.SetWrite, Write: true}))
	w.each(put("forgotten", command.Base{}, file("x")))

	branch.revoke(nodeB, endedHere)
	branch.remove(nodeB, nodeC)
	branch.must(branch.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: lowered.ID, Set: command.SetWrite}))
	branch.must(branch.do(nodeA, command.InviteCmd{Op: command.InviteRevoke, Hash: id.Digest{9}}))
	branch.must(branch.save(endedThere, del("f", branch.head())))
	added := branch.addGuest(nodeA, "added")

	merged, result := w.absorb(branch)
	merged.wantTree("f: one", "forgotten: x")
	w.equal("left out", fmt.Sprint(result.LeftOut), "[there]")
	merged.wantStates(ShareRevoked, endedHere.ID, endedThere.ID)
	merged.wantStates(ShareActive, lowered.ID, raised.ID, added.ID)
	w.equal("lowered may write", merged.share(lowered.ID).Write, false)
	w.equal("quota", merged.share(lowered.ID).Quota, int64(1<<20))
	w.equal("raised may write", merged.share(raised.ID).Write, true)
	w.equal("first revision of the new guest", merged.share(added.ID).First, w.head().Revision)
	w.equal("members", merged.memberNames(), "[a:a b:b]")
	w.equal("narrowed", fmt.Sprint(result.Narrowed.Names), "[c here lowered]")
	late := merged.do(nodeA, command.NodeCmd{
		Op: command.NodeAdmit, Invite: id.Digest{9}, Record: command.NodeRecord{ID: id.Node{9}, Name: "late"},
	})
	w.equal("revoked invite", late.Reason, ReasonUnknownInvite)
	merged.must(merged.save(merged.share(added.ID), put("g", command.Base{}, file("y"))))
}

// While the voter has forgotten its removal, a stolen machine can do what any member can.
func TestAbsorbTakesNothingFromARemovedMachine(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	phone := w.addLogin("phone")
	w.each(put("f", command.Base{}, file("one")))
	branch := w.restored()
	w.remove(nodeA, nodeC)

	thief, accomplice, friend, renewed := id.Node{0x1}, id.Node{0x2}, id.Node{0x3}, id.Node{0x4}
	branch.must(branch.replace(nodeA, nodeC, thief))
	branch.invite(thief, accomplice, id.Digest{0x22})
	branch.invite(nodeA, friend, id.Digest{0x33})
	branch.must(branch.replace(nodeA, nodeB, renewed))
	backdoor := branch.addGuest(accomplice, "backdoor")
	branch.commit(thief, del("f", branch.head()))
	branch.revoke(thief, phone)

	merged, result := w.absorb(branch)
	merged.wantTree("f: one")
	w.equal("members", merged.memberNames(), "[a:a b:4 n03000000:3]")
	merged.wantStates(ShareActive, phone.ID)
	merged.wantStates(ShareRevoked, backdoor.ID)
	w.equal("dropped", fmt.Sprint(result.Dropped), "[backdoor c n02000000]")
	v := merged.m.View()
	defer v.Close()
	for key, want := range map[id.Node]bool{nodeC: false, thief: false, accomplice: false, {0x5}: true} {
		never, err := v.NeverKnew(key)
		w.ok(err)
		w.equal("never knew "+key.Short(), never, want)
	}
}

// The real machine has taken a new key, so its old one is in other hands.
func TestAbsorbTakesNothingFromAReplacedKey(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.must(w.replace(nodeA, nodeB, id.Node{0x1})) // Both histories know of this one.
	branch := w.restored()
	w.must(w.replace(nodeA, nodeC, id.Node{0x2}))

	backdoor := branch.addGuest(nodeC, "backdoor")
	branch.invite(nodeC, id.Node{0x3}, id.Digest{0x33})
	branch.must(branch.replace(nodeA, id.Node{0x1}, id.Node{0x4}))
	honest := branch.addGuest(id.Node{0x4}, "honest")

	merged, result := w.absorb(branch)
	w.equal("members", merged.memberNames(), "[a:a b:4 c:2]")
	merged.wantStates(ShareRevoked, backdoor.ID)
	merged.wantStates(ShareActive, honest.ID)
	w.equal("dropped", fmt.Sprint(result.Dropped), "[backdoor n03000000]")
}

func TestSkipTo(t *testing.T) {
	t.Parallel()
	w := newWorld(t).restored()
	w.each(put("f", command.Base{}, file("one")))
	for _, n := range []id.Node{nodeA, nodeB} {
		w.must(w.keeper(n, command.KeeperOffer, command.Keeper{ID: n, Offer: command.OfferFull}))
		w.must(w.advance(n, 1))
	}
	before, end := w.index, w.index+100
	w.ok(w.m.SkipTo(Resumption{Voter: nodeA, Index: end, Lanes: map[id.Folder]id.Sequence{w.folder: 40}, Now: w.now}))
	w.index = end

	w.equal("own watermark", w.replication().Keeper(nodeA).Watermark, id.Revision(0))
	w.equal("another's watermark", w.replication().Keeper(nodeB).Watermark, id.Revision(1))
	w.seqs[nodeA][w.folder] = 40
	w.each(put("g", command.Base{}, file("two")))
	v := w.m.View()
	defer v.Close()
	for index, want := range map[uint64]bool{before: false, before + 1: true, end - 1: true, end: false} {
		inGap, err := v.InGap(index)
		w.ok(err)
		w.equal(fmt.Sprint("gap at ", index), inGap, want)
	}
}

// After a split, the side that gives way brings its revocations along, but not those of its recovery.
func TestMissingRestrictions(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	phone, spared := w.addLogin("phone"), w.addLogin("spared")
	recovered := w.restored()
	recovered.must(recovered.propose(Envelope{Node: nodeB, Session: id.Session{7}}, command.RecoverCmd{Recoveries: 1}))
	recovered.revoke(nodeB, phone)
	recovered.remove(nodeB, nodeC)
	w.must(w.replace(nodeA, nodeC, id.Node{0x1}))

	old := recovered.m.View()
	restrictions, err := old.Restrictions()
	w.ok(err, old.Close())
	v := w.m.View()
	missing, err := restrictions.Missing(v, func(id.Node) bool { return false })
	w.ok(err, v.Close())
	w.equal("names", fmt.Sprint(missing.Names), "[c phone]")
	for _, c := range missing.Commands {
		w.must(w.do(nodeB, c))
	}
	w.equal("members", w.memberNames(), "[a:a b:b]")
	w.wantStates(ShareRevoked, phone.ID)
	w.wantStates(ShareActive, spared.ID)
}

// The user must hear of each machine that stays although they may not want it.
func TestMissingRestrictionsNameDoubtfulMachines(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.invite(nodeC, id.Node{0x1}, id.Digest{0x11}) // The user knew this one when they removed its inviter.
	recovered := w.restored()
	recovered.remove(nodeB, nodeC)
	recovered.remove(nodeB, nodeA)
	w.invite(nodeC, id.Node{0x2}, id.Digest{0x22})

	old := recovered.m.View()
	restrictions, err := old.Restrictions()
	w.ok(err, old.Close())
	v := w.m.View()
	missing, err := restrictions.Missing(v, func(member id.Node) bool { return member == nodeA })
	w.ok(err, v.Close())
	w.equal("removed", fmt.Sprint(missing.Names), "[c]")
	w.equal("doubtful", fmt.Sprint(missing.Doubtful), "[a n02000000]")
}
