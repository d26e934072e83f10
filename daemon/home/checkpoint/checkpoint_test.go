package checkpoint_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/store"
)

const week = 7 * 24 * time.Hour

// keeper is a node that keeps the folder "docs". Its file f has the versions "one" and "two".
type keeper struct {
	*historytest.Fixture
	t           *testing.T
	live        *store.Store
	checkpoints *checkpoint.Store
	clock       time.Time
	sequence    id.Sequence
}

func newKeeper(t *testing.T) *keeper {
	k := &keeper{t: t, clock: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), sequence: 1}
	h := home.Dir(t.TempDir())
	var err error
	k.live, err = store.Open(h.MetaDir(), store.Options{})
	k.must(err)
	t.Cleanup(func() { _ = k.live.Close() })
	k.Fixture = historytest.NewIn(t, k.live)
	k.Home = h
	k.checkpoints = k.reopen()
	k.checkpoints.Protect(k.Machine, k.live, k.Self)
	k.do(command.KeeperCmd{
		Op: command.KeeperOffer, Folder: k.Folder, Keeper: command.Keeper{ID: k.Self, Offer: command.OfferFull},
	})
	k.Commit("put f one")
	k.Commit("put f two")
	return k
}

func (k *keeper) must(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

// reopen loads the checkpoints as a restart would.
func (k *keeper) reopen() *checkpoint.Store {
	s, err := checkpoint.Open(checkpoint.Options{Home: k.Home, Delay: week, Now: func() time.Time { return k.clock }})
	k.must(err)
	return s
}

// do applies a command in the cluster lane.
func (k *keeper) do(cmd command.Command) meta.Outcome {
	k.t.Helper()
	k.sequence++
	return k.Apply(meta.Envelope{Node: k.Self, Session: k.Session, Sequence: k.sequence}, cmd)
}

func (k *keeper) view() *meta.View {
	v := k.Machine.View()
	k.t.Cleanup(func() { _ = v.Close() })
	return v
}

func (k *keeper) purgeCommand(p id.Path) command.PurgeCmd {
	plan, err := k.view().In(k.Folder).PlanPurge(p)
	k.must(err)
	return command.PurgeCmd{Folder: k.Folder, Path: p, Versions: plan.Versions}
}

// admit adds a second member.
func (k *keeper) admit() meta.Envelope {
	other := meta.Envelope{Node: id.Node{0xb}, Session: id.Session{2}}
	k.do(command.InviteCmd{Op: command.InviteAdd, Hash: id.Digest{1}})
	k.do(command.NodeCmd{
		Op: command.NodeAdmit, Invite: id.Digest{1}, Record: command.NodeRecord{ID: other.Node, Name: "b"},
	})
	k.Apply(other, command.Session{})
	other.Sequence = 1
	return other
}

// holds reports whether a checkpoint has a version with the given text.
func (k *keeper) holds(text string) (found bool) {
	k.t.Helper()
	k.must(k.checkpoints.EachRoot(func(_ checkpoint.Checkpoint, m *meta.StateMachine) error {
		v := m.View()
		defer v.Close()
		return v.In(k.Folder).EachContent(func(c meta.Content) error {
			found = found || c.Hash == id.Sum([]byte(text))
			return nil
		})
	}))
	return found
}

func (k *keeper) expire() {
	k.t.Helper()
	k.must(k.checkpoints.Expire(k.checkpoints.List(), k.clock))
}

func TestEveryDestructiveActionIsHeldBack(t *testing.T) {
	keeperOp := func(op command.KeeperOp) func(*keeper) {
		return func(k *keeper) { k.do(command.KeeperCmd{Op: op, Folder: k.Folder, Keeper: command.Keeper{ID: k.Self}}) }
	}
	for kind, act := range map[meta.ActionKind]func(*keeper){
		meta.ActionPurge: func(k *keeper) { k.do(k.purgeCommand("f")) },
		meta.ActionPrune: func(k *keeper) { k.Prune(1, 1) },
		meta.ActionFolderDestroy: func(k *keeper) {
			k.do(command.FolderCmd{Op: command.FolderRemove, ID: k.Folder})
			k.do(command.FolderCmd{Op: command.FolderDestroy, ID: k.Folder, RemovedAt: k.Now})
		},
		meta.ActionKeeperResign: keeperOp(command.KeeperResign),
		meta.ActionKeeperDrop:   keeperOp(command.KeeperDrop),
		meta.ActionNodeRemove: func(k *keeper) {
			k.Apply(k.admit(), command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: k.Self}})
		},
		meta.ActionNodeReplace: func(k *keeper) {
			k.Apply(k.admit(), command.NodeCmd{
				Op: command.NodeReplace, Old: k.Self, Record: command.NodeRecord{ID: id.Node{0xc}},
			})
		},
		meta.ActionRecover: func(k *keeper) {
			k.Apply(meta.Envelope{Node: k.admit().Node}, command.RecoverCmd{Recoveries: 1})
		},
		meta.ActionSnapshot: func(k *keeper) { k.must(k.Machine.BeforeSnapshot(100)) },
	} {
		t.Run(string(kind), func(t *testing.T) {
			k := newKeeper(t)
			act(k)
			all := k.reopen().List()
			if len(all) != 1 || len(all[0].Actions) != 1 || all[0].Actions[0].Kind != kind || !all[0].Expires.Equal(k.clock.Add(week)) {
				t.Fatalf("checkpoints: %+v", all)
			}
			if !k.holds("one") || !k.checkpoints.Keeps(k.Folder) {
				t.Error("the checkpoint does not keep the old version")
			}
		})
	}
}

// A forged snapshot can make any member the writer of this node's keeper record.
func TestRemovalOfAnotherMemberIsHeldBack(t *testing.T) {
	k := newKeeper(t)
	k.do(command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: k.admit().Node}})
	if !k.holds("one") {
		t.Error("no checkpoint was taken")
	}
}

func TestNoCheckpointWithoutDanger(t *testing.T) {
	k := newKeeper(t)
	k.Prune(2, 2) // The head is never pruned.
	k.do(command.FolderCmd{Op: command.FolderSet, ID: k.Folder, Options: map[string]string{meta.OptionCopies: "1"}})
	if all := k.checkpoints.List(); len(all) > 0 {
		t.Fatalf("checkpoints: %+v", all)
	}
	k.do(command.KeeperCmd{Op: command.KeeperDrop, Folder: k.Folder, Keeper: command.Keeper{ID: k.Self}})
	k.Commit("put f three")
	k.do(k.purgeCommand("f"))
	k.must(k.Machine.BeforeSnapshot(100))
	if all := k.checkpoints.List(); len(all) != 1 || len(all[0].Actions) != 1 {
		t.Errorf("a node that is no longer a keeper has the checkpoints %+v", all)
	}
}

// An attacker uses up the limit, and purges each version once it is an hour old.
func TestLimitKeepsTheGuarantee(t *testing.T) {
	const step, age, steps = 10 * time.Minute, 6, 20
	k := newKeeper(t)
	purged := map[string]time.Time{}
	for i := range steps {
		name := fmt.Sprint("file", i)
		k.Commit("put " + name + " " + name)
		k.Commit("del " + name)
		k.do(command.PurgeCmd{Folder: k.Folder, Path: "nothing"})
		if i >= age {
			name = fmt.Sprint("file", i-age)
			k.do(k.purgeCommand(id.Path(name)))
			purged[name] = k.clock
		}
		k.clock = k.clock.Add(step)
	}
	all := k.checkpoints.List()
	for i, c := range all {
		if i >= 3 && c.Taken.Sub(all[i-3].Taken) < time.Hour {
			t.Errorf("%s is the fourth checkpoint within an hour", c.Name)
		}
		if c.Expires.Sub(c.Taken) > week+time.Hour {
			t.Errorf("%s lasts until %s", c.Name, c.Expires)
		}
	}
	for i := range steps - age {
		name := fmt.Sprint("file", i)
		k.clock = purged[name].Add(week - time.Second)
		if k.expire(); !k.holds(name) {
			t.Errorf("%s is gone within a week of its purge", name)
		}
	}
	k.clock = k.clock.Add(time.Second)
	k.expire()
	if left := k.reopen().List(); len(left) > 0 || !k.reopen().CollectionDue() {
		t.Errorf("after a week there are the checkpoints %+v, or no collection is due", left)
	}
}

func TestOneCheckpointCoversActionsWithoutNewCommits(t *testing.T) {
	k := newKeeper(t)
	k.Commit("put f three")
	k.Commit("put f four")
	k.Prune(1, 1)
	k.clock = k.clock.Add(time.Minute)
	k.Prune(2, 2)
	if all := k.checkpoints.List(); len(all) != 1 || len(all[0].Actions) != 1 || !all[0].Expires.Equal(k.clock.Add(week)) {
		t.Fatalf("two batches of a prune: %+v", all)
	}
	// Otherwise daily pruning would keep the first checkpoint forever.
	k.clock = k.clock.Add(24 * time.Hour)
	k.Prune(3, 3)
	if all := k.checkpoints.List(); len(all) != 2 {
		t.Fatalf("the next day's prune: %+v", all)
	}
	k.clock = k.clock.Add(24 * time.Hour)
	for range 2 { // The node crashes before it installs the snapshot, and stays off for a day.
		k.must(k.Machine.BeforeSnapshot(100))
		k.clock = k.clock.Add(24 * time.Hour)
	}
	if all := k.checkpoints.List(); len(all) != 3 || len(all[2].Actions) != 1 {
		t.Fatalf("a replayed action: %+v", all)
	}
}

func TestActionFailsWithoutCheckpoint(t *testing.T) {
	k := newKeeper(t)
	k.must(os.WriteFile(k.Home.CheckpointsDir(), nil, 0o600))
	body, err := command.Encode(k.purgeCommand("f"))
	k.must(err)
	entries, err := meta.LogEntries(meta.Envelope{Node: k.Self, Session: k.Session, Sequence: k.sequence + 1}, body, k.Now)
	k.must(err)
	index := k.Machine.AppliedIndex() + 1
	if k.Machine.BeforeSnapshot(index) == nil || k.Machine.Apply(index, entries[0]) == nil {
		t.Fatal("an action went ahead without a checkpoint")
	}
	if len(k.purgeCommand("f").Versions) != 1 {
		t.Fatal("the version was purged")
	}
	k.must(errors.Join(os.Remove(k.Home.CheckpointsDir()), k.Machine.Reload(), k.Machine.Apply(index, entries[0])))
	if !k.holds("one") {
		t.Error("the repeated purge took no checkpoint")
	}
}

func TestReaderOutlastsDrop(t *testing.T) {
	k := newKeeper(t)
	k.Prune(1, 1)
	name := k.checkpoints.List()[0].Name
	_, release, err := k.checkpoints.Open(name)
	k.must(err)
	_, err = k.checkpoints.Drop(k.checkpoints.List())
	k.must(err)
	if _, _, err := k.checkpoints.Open(name); !errors.Is(err, checkpoint.ErrNotFound) {
		t.Errorf("opening a dropped checkpoint: %v", err)
	}
	k.must(k.checkpoints.Collected(k.checkpoints.Releases()))
	if !k.holds("one") {
		t.Error("the reader has lost the content")
	}
	release()
	if k.holds("one") || !k.checkpoints.CollectionDue() {
		t.Error("the content is not released after the read")
	}
}

// preview returns the folder's first purge, of p, and what it would erase from the checkpoints.
func (k *keeper) preview(p id.Path) (meta.Erasure, meta.Selection) {
	v := k.view()
	head, err := v.In(k.Folder).Head()
	k.must(err)
	plan, err := v.In(k.Folder).PlanPurge(p)
	k.must(err)
	selected, err := v.Select(k.Folder, plan)
	k.must(err)
	e := meta.Erasure{Folder: k.Folder, Path: p, Number: 1, Revision: head.Revision}
	for key := range k.checkpoints.AlsoPurged(v, e, selected) {
		selected.Versions[key] = true
	}
	return e, selected
}

func (k *keeper) holdOn(e meta.Erasure) checkpoint.Hold {
	holds, err := k.checkpoints.HoldsOn(k.view(), []meta.Erasure{e})
	k.must(err)
	return holds[0]
}

func TestHoldSurvivesRename(t *testing.T) {
	k := newKeeper(t)
	erasure, _ := k.preview("f")
	k.do(k.purgeCommand("f"))
	k.Commit("mv f g")
	if !k.holdOn(erasure).Held() {
		t.Error("the purge counts as finished, but a checkpoint has the content")
	}
}

func TestDropSparesUnseenActions(t *testing.T) {
	k := newKeeper(t)
	k.Commit("put f three")
	k.Prune(1, 1)
	seen := k.checkpoints.List()
	k.clock = k.clock.Add(time.Second)
	k.Prune(2, 2) // The same checkpoint covers this.
	k.Commit("put f four")
	k.do(k.purgeCommand("f"))
	if names, err := k.checkpoints.Drop(seen); err != nil || len(names) > 0 || len(k.checkpoints.List()) != 2 {
		t.Errorf("dropped %q, %v", names, err)
	}
}

func TestWaiverCoversOneCommand(t *testing.T) {
	k := newKeeper(t)
	k.Commit("put f three")
	own := command.PruneCmd{Folder: k.Folder, Drop: []command.RevisionRange{{First: 1, Last: 1}}}
	body, err := command.Encode(own)
	k.must(err)
	defer k.checkpoints.Waive(body.Hash)()
	k.Do(own)
	k.Prune(2, 2)
	if k.holds("one") || !k.holds("two") {
		t.Errorf("checkpoints: %+v", k.checkpoints.List())
	}
}

func TestReleaseErasesOnlyItsContent(t *testing.T) {
	k := newKeeper(t)
	k.Commit("put draft secret", "put moved elsewhere")
	k.Commit("put draft redacted", "put moved later")
	k.Prune(1, 3)
	// The checkpoint has the secret under an earlier name, and the current history has pruned it.
	k.Commit("dir d")
	k.Commit("mv draft d/key", "mv moved d/moved")
	k.Commit("mv d/moved out")
	k.clock = k.clock.Add(time.Minute)
	erasure, selected := k.preview("d")
	proposal := k.do(k.purgeCommand("d")).Entry
	if hold, want := k.holdOn(erasure), k.checkpoints.List()[0]; hold.Checkpoint != want.Name || !hold.Until.Equal(want.Expires) {
		t.Errorf("the hold is %+v; want that of %+v", hold, want)
	}

	k.Commit("mv out d/trap") // The release covers only what the preview did.
	k.must(k.checkpoints.Release(selected, []id.Digest{proposal}))
	k.checkpoints = k.reopen()
	for text, want := range map[string]bool{"secret": false, "redacted": true, "elsewhere": true, "one": true} {
		if k.holds(text) != want {
			t.Errorf("%q is held: %v", text, !want)
		}
	}
	if hold := k.holdOn(erasure); hold.Held() || len(k.checkpoints.List()) != 1 {
		t.Errorf("afterwards the hold is %+v, and the checkpoints are %+v", hold, k.checkpoints.List())
	}
	k.must(k.checkpoints.Release(meta.Selection{Folder: k.Folder, Destroy: true}, nil))
	if k.holds("one") || k.checkpoints.Keeps(k.Folder) {
		t.Error("a folder that was destroyed on this node is still held")
	}
}

func TestBranchesBecomeCheckpoints(t *testing.T) {
	k := newKeeper(t)
	k.must(k.live.CopyTo(k.Home.BranchDir("contained")))
	earlier := k.view()
	k.Commit("put f diverged")
	k.must(k.live.CopyTo(k.Home.BranchDir("diverged")))
	k.must(os.MkdirAll(filepath.Join(k.Home.CheckpointsDir(), "interrupted", "meta"), 0o700))
	k.checkpoints = k.reopen()
	k.must(k.checkpoints.ReviewPermanent(earlier))
	if all := k.checkpoints.List(); len(all) != 2 || len(k.Home.Branches()) > 0 || all[0].Expires.IsZero() {
		t.Fatalf("checkpoints: %+v; branches: %q", all, k.Home.Branches())
	}
	k.clock = k.clock.Add(100 * week)
	k.expire()
	if all := k.reopen().List(); len(all) != 1 || all[0].Name != "branch-diverged" || !k.holds("diverged") {
		t.Errorf("checkpoints: %+v", all)
	}
}
