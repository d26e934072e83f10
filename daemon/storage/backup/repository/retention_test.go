package repository

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// save stores a snapshot whose only row is name, after its content.
func (f *fixture) save(name string, content ...[]byte) {
	f.Helper()
	f.must(f.store(content...))
	f.must(f.r.Snapshot(f.ctx, f.table([]byte(name)), Info{Node: name}))
}

// expire collects exhaustively, with a delay of one week.
func (f *fixture) expire(live ...[]byte) Collected {
	f.Helper()
	res, err := f.collectWith(CollectOptions{Cutoff: f.now.Add(-week), Exhaustive: true}, live...)
	f.must(err)
	return res
}

// checkBefore checks which snapshot is the newest one before a time.
func (f *fixture) checkBefore(before time.Time, name string) Loaded {
	f.Helper()
	db := f.table()
	loaded, err := f.r.LoadSnapshot(f.ctx, db.DB, before)
	f.must(err)
	if row, _, _ := db.Get([]byte("row 000")); string(row) != name || len(loaded.Skipped) > 0 {
		f.Fatalf("loaded %q and skipped %q, want %q", row, loaded.Skipped, name)
	}
	return loaded
}

func testExpiry(f *fixture) {
	all := blobs(2)
	start := f.now
	f.save("intact", all...)
	f.now = f.now.Add(100 * day) // The delay starts when a snapshot is replaced, however old it is.
	purged := f.now
	f.save("purged", all[0])
	first := f.expire(all[0])
	if since, held := first.Holds(first.Snapshot); !held || !since.Equal(purged) {
		f.Fatalf("Holds = %v, %t; want %v", since, held, purged)
	}

	f.now = purged.Add(week - time.Second)
	f.save("later", all[0])
	f.reopen()
	f.expire(all[0])
	f.read(all, 0, 0)
	f.checkBefore(purged, "intact")
	_, err := f.r.LoadSnapshot(f.ctx, f.table().DB, start)
	if early, ok := errors.AsType[*TooEarlyError](err); !ok || !slices.EqualFunc(early.Times, []time.Time{start, purged, f.now}, time.Time.Equal) {
		f.Fatalf("got error %#v, want the times of three snapshots", err)
	}

	f.now = purged.Add(week)
	if _, held := f.expire(all[0]).Holds(first.Snapshot); held {
		f.Error("the content is still reported as held")
	}
	f.rebuild()
	f.read(all[1:], 1, 1)
	f.read(all[:1], 0, 0)
	f.checkBefore(purged.Add(time.Second), "purged")
	if times, err := SnapshotTimes(f.ctx, f.opts); err != nil || len(times) != 2 {
		f.Errorf("SnapshotTimes = %v, %v; want two", times, err)
	}
}

// A snapshot stays for the whole delay even if a clock that was behind has dated its successor.
func testClockBehind(f *fixture) {
	all := blobs(2)
	f.save("intact", all...)
	f.save("purged", all[0])
	f.now = f.now.Add(45 * day) // The clock is corrected.
	corrected := f.now
	collect := func() Collected {
		firstSeen := func(names []string) []time.Time { return slices.Repeat([]time.Time{corrected}, len(names)) }
		res, err := f.collectWith(CollectOptions{Cutoff: f.now.Add(-week), FirstSeen: firstSeen, Exhaustive: true}, all[0])
		f.must(err)
		return res
	}
	first := collect()
	if since, held := first.Holds(first.Snapshot); !held || !since.Equal(corrected) {
		f.Fatalf("Holds = %v, %t; want %v", since, held, corrected)
	}
	f.read(all, 0, 0)

	f.now = corrected.Add(week)
	collect()
	f.rebuild()
	f.read(all[1:], 1, 1)
}

// Content that comes back and goes again between two collections gets a new delay.
func testUsedAgain(f *fixture) {
	all := blobs(3)
	f.save("first", all...)
	f.save("purged")
	f.expire()

	f.now = f.now.Add(6 * day)
	if has, err := f.r.Reuse(chunk(all[0])); err != nil || !has {
		f.Fatalf("Reuse = %t, %v", has, err)
	}
	f.save("restored", all[1])
	f.save("purged again")
	f.now = f.now.Add(2 * day)
	f.expire()
	f.read(all[:2], 0, 0)
	f.read(all[2:], 1, 1)
}

// A Raft snapshot can bring a version back without Reuse.
func testNewEpoch(f *fixture) {
	all := blobs(1)
	f.save("first", all...)
	f.save("hidden")
	f.expire()

	f.now = f.now.Add(6 * day)
	f.save("back")
	f.save("hidden again")
	f.now = f.now.Add(2 * day)
	_, err := f.collectWith(CollectOptions{Cutoff: f.now.Add(-week), Exhaustive: true, Epoch: 1})
	f.must(err)
	f.read(all, 0, 0)
}

// What one writer has found unused, another may use.
func testUsedByOtherWriter(f *fixture) {
	all := blobs(1)
	f.save("first", all...)
	f.save("purged")
	first := f.expire()

	f.now = f.now.Add(6 * day)
	ownIndex := f.opts.Dir
	f.rebuild()
	f.save("restored", all...)
	f.save("purged again")
	f.opts.Dir = ownIndex
	f.reopen()
	f.now = f.now.Add(2 * day)
	if _, held := f.expire().Holds(first.Snapshot); !held {
		f.Error("the content is not reported as held")
	}
	f.read(all, 0, 0)
}

func testExpireAll(f *fixture) {
	all := blobs(2)
	f.save("intact", all...)
	f.save("purged", all[0])
	res, err := f.collectWith(CollectOptions{ExpireAll: true, Exhaustive: true}, all[0])
	f.must(err)
	if _, held := res.Holds(res.Snapshot); held || len(f.objects(snapshotDir)) != 2 {
		f.Error("old snapshots remain")
	}
	f.rebuild()
	f.read(all[1:], 1, 1)
	f.checkBefore(time.Time{}, "purged")
}

func testFlood(f *fixture) {
	all := blobs(1)
	f.save("intact", all...)
	f.now = f.now.Add(time.Minute)
	attack := f.now
	for i := range snapshotsPerHour + 5 {
		f.save(fmt.Sprint(i))
	}
	if n := len(f.objects(snapshotDir)) / 2; n > snapshotsPerHour+alwaysKept {
		f.Errorf("%d snapshots are kept", n)
	}
	f.expire()
	f.checkBefore(attack, "intact")
	f.read(all, 0, 0)
}

// A writer that was recovered from an old snapshot may write, and leaves the newer ones their time.
func testRecoveredFromOld(f *fixture) {
	all := blobs(2)
	f.save("old", all[0])
	f.now = f.now.Add(day)
	f.save("new", all[1])
	loaded := f.checkBefore(f.now, "old")

	f.now = f.now.Add(30 * day)
	recovered := f.now
	f.opts.CheckHeads = func(_ context.Context, h Heads) error {
		if h == nil {
			return ErrAhead
		}
		return nil
	}
	f.opts.Writer = "recovered"
	_, err := Claim(f.ctx, f.opts, Owner{Writer: "recovered", RecoveredAt: loaded.Newest})
	f.must(err)
	f.rebuild()
	f.must(f.r.Snapshot(f.ctx, f.table(), Info{Heads: Heads{id.Folder{1}: {}}}))
	f.now = f.now.Add(6 * day)
	f.expire(all[0])
	f.checkBefore(recovered, "new")
	f.read(all, 0, 0)
}

// Earlier versions put no time in a snapshot's name.
func testNameWithoutTime(f *fixture) {
	all := blobs(1)
	f.must(f.store(all...))
	rows, err := f.r.putRows(f.ctx, f.table([]byte("earlier")).Rows())
	f.must(err)
	f.must(f.r.Flush(f.ctx))
	for _, suffix := range copySuffixes {
		name := snapshotDir + "0000000000000007-2345ABCDEFGHIJKLMNOPQRSTUV" + suffix
		f.must(f.r.client.writeDocument(f.ctx, document{Object: name, Snapshot: &Snapshot{Created: f.now, Chunks: rows}}))
	}
	start := f.now
	f.now = f.now.Add(time.Hour)
	f.save("purged")
	f.expire()
	f.checkBefore(f.now, "earlier")
	f.read(all, 0, 0)
	if times, err := SnapshotTimes(f.ctx, f.opts); err != nil || !times[0].Equal(start) {
		f.Errorf("SnapshotTimes = %v, %v", times, err)
	}
}

// However snapshots are timed, their number is bounded, and a state that has lasted for an hour stays for a
// week after its end.
func TestRetentionProtectsEveryHour(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var history, kept catalog
	for number := range uint64(3000) {
		pause := time.Minute
		if random.IntN(100) == 0 {
			pause = day
		}
		now = now.Add(time.Duration(random.Int64N(int64(pause))))
		history = append(history, listedSnapshot{number: number + 1, created: now})
		kept, _ = append(kept, history[number]).thin(0)
		kept = kept[kept.expired(now.Add(-week)):]
	}
	for end, successor := range history {
		first := slices.IndexFunc(history, func(s listedSnapshot) bool { return successor.created.Sub(s.created) < time.Hour }) - 1
		if first < 0 || now.Sub(successor.created) >= week {
			continue
		}
		covers := func(s listedSnapshot) bool { return s.number >= history[first].number && s.number < successor.number }
		if !slices.ContainsFunc(kept, covers) {
			t.Fatalf("none of the snapshots %d to %d is kept", first+1, end)
		}
	}
	perHour := map[time.Time]int{}
	for _, s := range kept {
		perHour[s.created.Truncate(time.Hour)]++
	}
	for hour, n := range perHour {
		if n > snapshotsPerHour+alwaysKept {
			t.Errorf("%d snapshots from %v are kept", n, hour)
		}
	}
	if now.Sub(kept[1].created) >= week {
		t.Error("an expired snapshot is kept")
	}
}
