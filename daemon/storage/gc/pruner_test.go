package gc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/retention"
)

var discard = slog.New(slog.DiscardHandler)

// fixture is a Pruner over a history that the test writes directly.
type fixture struct {
	*historytest.Fixture
	*Pruner
}

func newFixture(t testing.TB) *fixture {
	fx := &fixture{Fixture: historytest.New(t)}
	fx.restart(t)
	return fx
}

// restart replaces the Pruner and its Clock, as a daemon restart would.
func (fx *fixture) restart(t testing.TB) {
	t.Helper()
	clock, err := NewClock(ClockOptions{Machine: fx.Machine, Local: fx.Local, Members: fx.Members, Log: discard})
	if err != nil {
		t.Fatal(err)
	}
	fx.Pruner = NewPruner(PrunerOptions{
		Machine: fx.Machine, Local: fx.Local, Members: fx.Members, Folders: fx.Folders, Clock: clock, Log: discard,
	})
}

func TestRetentionReport(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	for i := range 8 {
		fx.Commit(fmt.Sprint("put f ", i))
	}
	fx.Prune(2, 4)
	fx.Prune(6, 7)
	fx.Do(command.TagCmd{Folder: fx.Folder, Name: "v1", Revision: 1})
	var each []string
	r := api.RetentionRequest{Folder: "docs", Policy: "last=1", List: true}
	res, err := fx.Retention(context.Background(), r, func(x api.RevisionDecision) error {
		each = append(each, fmt.Sprint(x.Revision, x.KeptBy))
		return nil
	})
	if want := []string{"8 [head last=1]", "5 []", "1 [tag v1]"}; err != nil || !slices.Equal(each, want) {
		t.Errorf("%q, %v; want %q", each, err, want)
	}
	if res.Head != 8 || res.Kept != 2 || res.Pruned != 1 || res.AlreadyPruned != 5 || !res.DryRun || len(res.Rules) != 3 || res.Rules[2].Rule != "tags" || res.Rules[2].Oldest != 1 {
		t.Errorf("%+v", res)
	}
	for _, bad := range []api.RetentionRequest{{Folder: "docs", Policy: "daily=30"}, {Folder: "docs", Policy: "last=1", Apply: true}} {
		if _, err := fx.Retention(context.Background(), bad, nil); err == nil {
			t.Errorf("%+v: no error", bad)
		}
	}
}

// A prune is split into ordered commands of bounded cost.
func TestPruneBatches(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	for i := range 8 {
		fx.Commit(fmt.Sprint("put f ", i), fmt.Sprint("put g ", i))
	}
	r := &pruneJob{pruner: fx.Pruner, folder: meta.Folder{ID: fx.Folder}, maxChanges: 5}
	remaining := []command.RevisionRange{{First: 1, Last: 4}, {First: 6, Last: 7}}
	var got []string
	for len(remaining) > 0 {
		batch, rest, err := r.nextBatch(remaining)
		if err != nil || len(batch.Drop) == 0 || batch.DeferSweep {
			t.Fatal(batch, err)
		}
		got, remaining = append(got, fmt.Sprint(batch.Drop)), rest
	}
	if want := []string{"[{1 3}]", "[{4 4} {6 7}]"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// The cost of pruning a revision includes all changes up to the next retained one, however
// small the revision itself is.
func TestPruneCostIncludesPrunedSuccessors(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	var remaining []command.RevisionRange
	for i := range id.Revision(3) {
		fx.Commit(fmt.Sprint("put note ", i))
		fx.Commit(fmt.Sprint("put f ", i), fmt.Sprint("put g ", i))
		fx.Commit(fmt.Sprint("put h ", i), fmt.Sprint("put i ", i))
		fx.Commit(fmt.Sprint("put kept ", i))
		fx.Prune(uint64(4*i+2), uint64(4*i+3))
		remaining = append(remaining, command.RevisionRange{First: 4*i + 1, Last: 4*i + 1})
	}
	r := &pruneJob{pruner: fx.Pruner, folder: meta.Folder{ID: fx.Folder}, maxChanges: 5}
	if batch, rest, err := r.nextBatch(remaining); err != nil || len(batch.Drop) != 1 || !batch.DeferSweep || len(rest) != 2 {
		t.Errorf("nextBatch = %v, %v, %v; want one deferred range and two remaining", batch, rest, err)
	}
}

// A new or changed policy is applied automatically only after the grace period.
func TestPolicyGracePeriod(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	seq := id.Sequence(1)
	set := func(policy string) {
		seq++
		fx.Apply(meta.Envelope{Node: fx.Self, Session: fx.Session, Sequence: seq}, command.FolderCmd{
			Op: command.FolderSet, ID: fx.Folder, Options: map[string]string{retention.Option: policy},
		})
	}
	due := func(now time.Time) int {
		t.Helper()
		list, err := fx.duePolicies(now)
		if err != nil {
			t.Fatal(err)
		}
		return len(list)
	}
	now := fx.Now
	if due(now) != 0 || due(now.Add(100*policyGrace)) != 0 {
		t.Error("a folder without a policy is due")
	}
	set("last=1")
	if due(now) != 0 || due(now.Add(policyGrace-1)) != 0 || due(now.Add(policyGrace)) != 1 {
		t.Error("a new policy must become due exactly after the grace period")
	}
	set("last=2")
	if due(now.Add(policyGrace)) != 0 || due(now.Add(2*policyGrace)) != 1 {
		t.Error("a changed policy must become due exactly after the grace period")
	}
	if due(now) != 0 { // the clock was set back
		t.Error("policy is due after the clock was set back")
	}
}

// An interrupted prune is finished even if the folder no longer has a policy.
func TestUnfinishedSweepIsDue(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put f one", "put g one")
	fx.Commit("put f two", "put g two")
	fx.Do(command.PruneCmd{Folder: fx.Folder, Drop: []command.RevisionRange{{First: 1, Last: 1}}, DeferSweep: true})
	for i, until := range []meta.Position{{}, fx.Position("g", 2), {Revision: 3}} {
		fx.Do(command.PruneCmd{Folder: fx.Folder, SweepUntil: until})
		if due, err := fx.duePolicies(fx.Now); err != nil || len(due) != 1-i/2 {
			t.Errorf("swept until %v: %d folders are due, %v", until, len(due), err)
		}
	}
}

// Malformed notes must not cause a panic or prevent startup.
func FuzzNotes(f *testing.F) {
	f.Add([]byte(`null`))
	f.Add([]byte(`{"time":1}`))
	f.Add([]byte(`{"f0000000000000000000000000000000":{"since":"2026-11-25T13:00:00Z"}}`))
	fx := newFixture(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		if err := errors.Join(fx.Local.SetNote(trustedTimeKey, b, false), fx.Local.SetNote(policiesKey, b, false)); err != nil {
			t.Fatal(err)
		}
		fx.restart(t)
		_, _ = fx.duePolicies(time.Now())
	})
}

// BenchmarkRetention measures planning over a long history that is fully retained.
func BenchmarkRetention(b *testing.B) {
	fx := newFixture(b)
	const revisions = 50_000
	for i := range revisions {
		fx.Commit(fmt.Sprint("put f ", i))
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := fx.plan(context.Background(), fx.Folder, "all=99y", nil); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/revisions, "ns/revision")
}

func TestRetentionKeepsWhatAGuestReplaced(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Now = time.Now().Add(-time.Hour)
	save := fx.AddGuest("bob")
	fx.Commit("put f 1")
	fx.Commit("put f 2")
	save.Changes = fx.Plan(func(e *pathedit.Editor) { e.Remove("f") }).Changes
	fx.DoInCluster(save)
	var each []string
	_, err := fx.Retention(t.Context(), api.RetentionRequest{Folder: "docs", Policy: "last=1", List: true}, func(x api.RevisionDecision) error {
		each = append(each, fmt.Sprint(x.Revision, x.KeptBy))
		return nil
	})
	if want := []string{"3 [head last=1]", "2 [before a guest's change last=1]", "1 []"}; err != nil || !slices.Equal(each, want) {
		t.Errorf("%q, %v; want %q", each, err, want)
	}
}
