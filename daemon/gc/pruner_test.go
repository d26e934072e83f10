package gc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/retention"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/historytest"
	"github.com/lockstep-sync/lockstep/meta"
)

var discard = slog.New(slog.DiscardHandler)

// fixture is a Pruner over a history that the test writes directly.
type fixture struct {
	*historytest.Fixture
	*Pruner
}

func newFixture(t testing.TB) *fixture {
	p := &fixture{Fixture: historytest.New(t)}
	p.restart(t)
	return p
}

// restart replaces the Pruner and its Clock, as a daemon restart would.
func (p *fixture) restart(t testing.TB) {
	t.Helper()
	clock, err := NewClock(ClockOptions{Machine: p.Machine, Local: p.Local, Members: p.Members, Log: discard})
	if err != nil {
		t.Fatal(err)
	}
	p.Pruner = NewPruner(PrunerOptions{
		Machine: p.Machine, Local: p.Local, Members: p.Members, Folders: p.Folders, Clock: clock, Log: discard,
	})
}

func TestRetentionReport(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	for i := range 8 {
		p.Commit(fmt.Sprint("put f ", i))
	}
	p.Prune(2, 4)
	p.Prune(6, 7)
	p.Do(meta.TagCmd{Folder: p.Folder, Name: "v1", Revision: 1})
	var each []string
	r := control.RetentionRequest{Folder: "docs", Policy: "last=1", Each: true}
	res, err := p.Retention(context.Background(), r, func(x control.RevisionFate) error {
		each = append(each, fmt.Sprint(x.Revision, x.KeptBy))
		return nil
	})
	if want := []string{"8 [head last=1]", "5 []", "1 [tag v1]"}; err != nil || !slices.Equal(each, want) {
		t.Errorf("%q, %v; want %q", each, err, want)
	}
	if res.Head != 8 || res.Kept != 2 || res.Dropped != 1 || res.Gone != 5 || !res.DryRun || len(res.Rules) != 3 || res.Rules[2].Rule != "tags" || res.Rules[2].Oldest != 1 {
		t.Errorf("%+v", res)
	}
	for _, bad := range []control.RetentionRequest{{Folder: "docs", Policy: "daily=30"}, {Folder: "docs", Policy: "last=1", Apply: true}} {
		if _, err := p.Retention(context.Background(), bad, nil); err == nil {
			t.Errorf("%+v: no error", bad)
		}
	}
}

// A prune is split into ordered commands of bounded cost.
func TestPiecesOfAPrune(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	for i := range 8 {
		p.Commit(fmt.Sprint("put f ", i), fmt.Sprint("put g ", i))
	}
	r := &retaining{pruner: p.Pruner, rec: meta.Folder{ID: p.Folder}, most: 5}
	left := []meta.RevisionRange{{First: 1, Last: 4}, {First: 6, Last: 7}}
	var got []string
	for len(left) > 0 {
		piece, rest, err := r.piece(left)
		if err != nil || len(piece.Drop) == 0 || piece.Later {
			t.Fatal(piece, err)
		}
		got, left = append(got, fmt.Sprint(piece.Drop)), rest
	}
	if want := []string{"[{1 3}]", "[{4 4} {6 7}]"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// The cost of pruning a revision includes all changes up to the next retained one, however
// small the revision itself is.
func TestPiecesOfAThinning(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	var left []meta.RevisionRange
	for i := range id.Revision(3) {
		p.Commit(fmt.Sprint("put note ", i))
		p.Commit(fmt.Sprint("put f ", i), fmt.Sprint("put g ", i))
		p.Commit(fmt.Sprint("put h ", i), fmt.Sprint("put i ", i))
		p.Commit(fmt.Sprint("put kept ", i))
		p.Prune(uint64(4*i+2), uint64(4*i+3))
		left = append(left, meta.RevisionRange{First: 4*i + 1, Last: 4*i + 1})
	}
	r := &retaining{pruner: p.Pruner, rec: meta.Folder{ID: p.Folder}, most: 5}
	if piece, rest, err := r.piece(left); err != nil || len(piece.Drop) != 1 || !piece.Later || len(rest) != 2 {
		t.Errorf("nextBatch = %v, %v, %v; want one deferred range and two remaining", piece, rest, err)
	}
}

// A new or changed policy is applied automatically only after the grace period.
func TestPolicyIsKnownForADay(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	seq := id.Sequence(1)
	set := func(policy string) {
		seq++
		p.Apply(meta.Envelope{Node: p.Self, Session: p.Session, Sequence: seq}, meta.FolderCmd{Op: meta.FolderSet, ID: p.Folder, Options: map[string]string{retention.Option: policy}})
	}
	due := func(now time.Time) int {
		t.Helper()
		list, err := p.duePolicies(now)
		if err != nil {
			t.Fatal(err)
		}
		return len(list)
	}
	now := p.Now
	if due(now) != 0 || due(now.Add(100*retainGrace)) != 0 {
		t.Error("a folder without a policy is due")
	}
	set("last=1")
	if due(now) != 0 || due(now.Add(retainGrace-1)) != 0 || due(now.Add(retainGrace)) != 1 {
		t.Error("a new policy must become due exactly after the grace period")
	}
	set("last=2")
	if due(now.Add(retainGrace)) != 0 || due(now.Add(2*retainGrace)) != 1 {
		t.Error("a changed policy must become due exactly after the grace period")
	}
	if due(now) != 0 { // the clock was set back
		t.Error("policy is due after the clock was set back")
	}
}

// An interrupted prune is finished even if the folder no longer has a policy.
func TestUnfinishedSweepIsDue(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	p.Commit("put f one", "put g one")
	p.Commit("put f two", "put g two")
	p.Do(meta.PruneCmd{Folder: p.Folder, Drop: []meta.RevisionRange{{First: 1, Last: 1}}, Later: true})
	for i, until := range []meta.Position{{}, {Revision: 2, Path: "g"}, {Revision: 3}} {
		p.Do(meta.PruneCmd{Folder: p.Folder, Until: until})
		if due, err := p.duePolicies(p.Now); err != nil || len(due) != 1-i/2 {
			t.Errorf("swept until %v: %d folders are due, %v", until, len(due), err)
		}
	}
}

// Malformed notes must not cause a panic or prevent startup.
func FuzzNotes(f *testing.F) {
	f.Add([]byte(`null`))
	f.Add([]byte(`{"time":1}`))
	f.Add([]byte(`{"f0000000000000000000000000000000":{"since":"2026-11-25T13:00:00Z"}}`))
	p := newFixture(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		if err := errors.Join(p.Local.SetNote(knownTimeKey, b, false), p.Local.SetNote(retainKey, b, false)); err != nil {
			t.Fatal(err)
		}
		p.restart(t)
		_, _ = p.duePolicies(time.Now())
	})
}

// BenchmarkRetention measures planning over a long history that is fully retained.
func BenchmarkRetention(b *testing.B) {
	p := newFixture(b)
	const revisions = 50_000
	for i := range revisions {
		p.Commit(fmt.Sprint("put f ", i))
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := p.planRetention(context.Background(), p.Folder, "all=99y", nil); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/revisions, "ns/revision")
}
