package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/retention"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

func (p *past) drop(first, last uint64) {
	p.t.Helper()
	p.do(meta.PruneCmd{Folder: p.folder, Drop: []meta.RevisionRange{{First: id.Revision(first), Last: id.Revision(last)}}})
}

// thinned is a history of which the revisions 2 to 4 and 6 to 7 are gone.
func thinned(t *testing.T) *past {
	p := newPast(t)
	p.commit("put f one", "put g one", "dir d", "put d/a one") // 1
	p.commit("put f two")                                      // 2
	p.commit("put f three", "mv g h")                          // 3
	p.commit("put new one")                                    // 4
	p.commit("put f five")                                     // 5
	p.commit("put f six")                                      // 6
	p.commit("put new seven")                                  // 7
	p.commit("put f eight")                                    // 8
	p.drop(2, 4)
	p.drop(6, 7)
	return p
}

// TestDroppedIsRefusedByName: a revision that was dropped is told with the nearest that are
// kept, by each command that takes one.
func TestDroppedIsRefusedByName(t *testing.T) {
	t.Parallel()
	p := thinned(t)
	ctx := context.Background()
	back := control.Rev{Kind: control.RevHead, Back: 5, Text: "head~5"} // 3
	for name, ask := range map[string]func(control.Rev) error{
		"show": func(r control.Rev) error {
			return p.Show(ctx, control.ShowRequest{Target: docs(""), Rev: r}, func(control.ShowItem) error { return nil })
		},
		"show of a path": func(r control.Rev) error {
			return p.Show(ctx, control.ShowRequest{Target: docs("f"), Rev: r}, func(control.ShowItem) error { return nil })
		},
		"diff": func(r control.Rev) error {
			_, _, err := p.diff(control.DiffRequest{Old: docs(""), OldRev: r, New: docs(""), NewRev: headRev})
			return err
		},
		"diff to it": func(r control.Rev) error {
			_, _, err := p.diff(control.DiffRequest{Old: docs(""), OldRev: number(1), New: docs(""), NewRev: r})
			return err
		},
		"cat": func(r control.Rev) error {
			v, _, _, _, err := p.versionOf(docs("f"), r)
			if err == nil {
				err = v.Close()
			}
			return err
		},
		"restore": func(r control.Rev) error {
			return p.Tree(ctx, control.TreeRequest{Target: docs("d"), Rev: r}, func(control.TreeItem) error { return nil })
		},
		"rollback": func(r control.Rev) error {
			_, err := p.Rollback(ctx, control.RollbackRequest{Target: docs(""), Rev: r, DryRun: true}, func(control.RollbackChange) error { return nil })
			return err
		},
		"tag": func(r control.Rev) error {
			v := p.n.machine.View()
			defer v.Close()
			f, _, _ := v.Folder(p.folder)
			_, err := p.toTag(f, control.TagRequest{Name: "t", Rev: r}, new(meta.TagCmd))
			return err
		},
	} {
		for _, r := range []control.Rev{number(3), back} {
			if err := ask(r); err == nil || !strings.Contains(err.Error(), `revision 3 of folder "docs" was dropped by its retention policy; kept are 1 and 5`) {
				t.Errorf("%s@%s: %v", name, r, err)
			}
		}
		if err := ask(number(5)); err != nil && strings.Contains(err.Error(), "dropped") {
			t.Errorf("%s@5, which is kept: %v", name, err)
		}
	}
	p.drop(1, 1)
	if _, _, err := p.diff(control.DiffRequest{Old: docs(""), OldRev: number(2), New: docs(""), NewRev: headRev}); err == nil || !strings.Contains(err.Error(), "the oldest that is kept is 5") {
		t.Error(err)
	}
}

// TestTimeNamesWhatIsKept: a time is the newest kept revision up to it, and that is said.
func TestTimeNamesWhatIsKept(t *testing.T) {
	t.Parallel()
	p := thinned(t)
	first := p.now.Add(-7 * time.Minute) // of revision 1; then one a minute
	for _, c := range []struct {
		minutes int
		want    uint64
		notice  string
	}{
		{0, 1, ""},
		{2, 1, "revision 3 of folder \"docs\""},
		{4, 5, ""},
		{6, 5, "revision 7 of folder \"docs\""},
		{7, 8, ""},
	} {
		at := first.Add(time.Duration(c.minutes) * time.Minute)
		head, _ := p.show("", control.Rev{Kind: control.RevTime, Time: at, Text: "then"}, 0)
		if head.Revision != c.want || c.notice == "" != (head.Notice == "") || !strings.HasPrefix(head.Notice, c.notice) {
			t.Errorf("after %d minutes: revision %d, %q", c.minutes, head.Revision, head.Notice)
		}
	}
}

// TestVersionOfADroppedRevision: a file's version that a kept revision shows is there under
// the number that the file's log has for it, too.
func TestVersionOfADroppedRevision(t *testing.T) {
	t.Parallel()
	p := thinned(t)
	for _, c := range []struct {
		path   string
		rev    uint64
		target uint64 // the revision that stands for it
	}{
		{"h", 3, 5},   // made there, and there still
		{"new", 4, 5}, // likewise
		{"d/a", 3, 1}, // not touched for long
		{"new", 7, 8},
	} {
		res, err := p.Rollback(context.Background(), control.RollbackRequest{Target: docs(c.path), Rev: number(c.rev), DryRun: true}, func(control.RollbackChange) error { return nil })
		if err != nil || res.Target != c.target || res.Notice == "" {
			t.Errorf("%s@%d: revision %d, %q, %v", c.path, c.rev, res.Target, res.Notice, err)
		}
	}
}

// TestLogOfWhatIsKept: the log leaves out what was dropped, says how much that is, follows
// renames all the same, and calls nothing new that was there before.
func TestLogOfWhatIsKept(t *testing.T) {
	t.Parallel()
	p := thinned(t)
	var got []string
	v := p.n.machine.View()
	defer v.Close()
	l := &logger{s: p.service, v: v, f: meta.Folder{ID: p.folder}, send: func(e control.LogEntry) error {
		got = append(got, fmt.Sprint(e.Commit.Revision, " ", e.Commit.DroppedBefore))
		return nil
	}}
	err := l.folder()
	if want := []string{"8 2", "5 3", "1 0"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("log: %q, %v; want %q", got, err, want)
	}
	for path, want := range map[string][]string{
		"f":   {"8 modify f", "5 modify f", "1 create f"},
		"h":   {"3 rename h <- g", "1 create g"},
		"new": {"7 modify new", "4 create new"},
	} {
		if got, err := p.log(path, control.LogRequest{}); err != nil || !slices.Equal(got, want) {
			t.Errorf("log %s: %q, %v; want %q", path, got, err, want)
		}
	}
	p.drop(1, 1)
	if got, err := p.log("f", control.LogRequest{}); err != nil || !slices.Equal(got, []string{"8 modify f", "5 modify f"}) {
		t.Errorf("log f without its first: %q, %v", got, err)
	}
	if _, got := p.show("", number(8), 0); !slices.Equal(got, []string{"modify f"}) {
		t.Errorf("show 8: %q", got)
	}
}

// TestRetentionReport: what a policy would do is told rule by rule, and for each revision.
func TestRetentionReport(t *testing.T) {
	t.Parallel()
	p := thinned(t)
	p.do(meta.TagCmd{Folder: p.folder, Name: "v1", Revision: 1})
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

// TestPiecesOfAPrune: what is dropped is asked for in commands of bounded work, in order, and
// all of it.
func TestPiecesOfAPrune(t *testing.T) {
	t.Parallel()
	p := newPast(t)
	for i := range 8 {
		p.commit(fmt.Sprint("put f ", i), fmt.Sprint("put g ", i))
	}
	r := &retaining{n: p.n, rec: meta.Folder{ID: p.folder}, most: 5}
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

// TestPiecesOfAThinning: to drop a revision is as much work as what was changed from there to the next that is kept, however
// little it changed itself.
func TestPiecesOfAThinning(t *testing.T) {
	t.Parallel()
	p := newPast(t)
	var left []meta.RevisionRange
	for i := range id.Revision(3) {
		p.commit(fmt.Sprint("put note ", i))
		p.commit(fmt.Sprint("put f ", i), fmt.Sprint("put g ", i))
		p.commit(fmt.Sprint("put h ", i), fmt.Sprint("put i ", i))
		p.commit(fmt.Sprint("put kept ", i))
		p.drop(uint64(4*i+2), uint64(4*i+3))
		left = append(left, meta.RevisionRange{First: 4*i + 1, Last: 4*i + 1})
	}
	r := &retaining{n: p.n, rec: meta.Folder{ID: p.folder}, most: 5}
	if piece, rest, err := r.piece(left); err != nil || len(piece.Drop) != 1 || !piece.Later || len(rest) != 2 {
		t.Errorf("%v, then %v: %v", piece, rest, err)
	}
}

// TestBetweenTheCommandsOfAPrune: while the versions of a dropped revision are still to go, a backup that has begun needs them,
// and somebody ends the work though the folder has no policy any more.
func TestBetweenTheCommandsOfAPrune(t *testing.T) {
	t.Parallel()
	p := newPast(t)
	p.n.local = localStore(t)
	p.commit("put f one", "put g one")
	p.commit("put f two", "put g two")
	p.do(meta.PruneCmd{Folder: p.folder, Drop: []meta.RevisionRange{{First: 1, Last: 1}}, Later: true})
	backup, err := p.n.allHistory()
	if err != nil || len(backup) != 1 {
		t.Fatal(backup, err)
	}
	for i, until := range []meta.Position{{}, {Revision: 2, Path: "g"}, {Revision: 3}} {
		p.do(meta.PruneCmd{Folder: p.folder, Until: until})
		v := p.n.machine.View()
		gone, err := backup[0].dropped(v)
		due, derr := p.n.duePolicies(p.now)
		if err := errors.Join(err, derr, v.Close()); err != nil || gone != (i > 0) || len(due) != 1-i/2 {
			t.Errorf("swept until %v: the backup lacks something: %v; %d folders are due: %v", until, gone, len(due), err)
		}
	}
}

// TestPolicyIsKnownForADay: a policy that was set, or changed, is not applied by itself
// before people had time to see what they did.
func TestPolicyIsKnownForADay(t *testing.T) {
	t.Parallel()
	p := newPast(t)
	p.n.local = localStore(t)
	seq := id.Sequence(1)
	set := func(policy string) {
		seq++
		p.apply(meta.Envelope{Node: p.n.self, Session: p.session, Sequence: seq}, meta.FolderCmd{Op: meta.FolderSet, ID: p.folder, Options: map[string]string{retention.Option: policy}})
	}
	due := func(now time.Time) int {
		t.Helper()
		list, err := p.n.duePolicies(now)
		if err != nil {
			t.Fatal(err)
		}
		return len(list)
	}
	now := p.now
	if due(now) != 0 || due(now.Add(100*retainGrace)) != 0 {
		t.Error("a folder without a policy is due")
	}
	set("last=1")
	if due(now) != 0 || due(now.Add(retainGrace-1)) != 0 || due(now.Add(retainGrace)) != 1 {
		t.Error("a new policy is due at another time than after a day")
	}
	set("last=2")
	if due(now.Add(retainGrace)) != 0 || due(now.Add(2*retainGrace)) != 1 {
		t.Error("a changed policy is due at another time than after a day")
	}
	if due(now) != 0 { // the clock was set back
		t.Error("due before it was known")
	}
}

// BenchmarkRetention is a look at a folder's history, of which nothing goes.
func BenchmarkRetention(b *testing.B) {
	p := newPast(b)
	const revisions = 50_000
	for i := range revisions {
		p.commit(fmt.Sprint("put f ", i))
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := p.n.planRetention(context.Background(), p.folder, "all=99y", nil); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/revisions, "ns/revision")
}

// TestLogPastADroppedRename: the revision that renamed a file is gone, and the next one that is kept has an
// edit of it. Its log and its differences go on under the old name.
func TestLogPastADroppedRename(t *testing.T) {
	t.Parallel()
	p := newPast(t)
	p.commit("put f one")    // 1
	p.commit("mv f g")       // 2
	p.commit("put g two")    // 3
	p.commit("put g three")  // 4
	p.commit("put other x")  // 5
	p.commit("put g fourth") // 6
	p.drop(2, 3)
	for range 2 {
		got, err := p.log("g", control.LogRequest{})
		if want := []string{"6 modify g", "4 rename g <- f", "1 create f"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("%q, want %q: %v", got, want, err)
		}
		p.drop(5, 5)
	}
	_, got, err := p.diff(control.DiffRequest{Old: docs(""), OldRev: number(1), New: docs(""), NewRev: headRev})
	if want := []string{"rename g <- f edited", "create other"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, want %q: %v", got, want, err)
	}
}
