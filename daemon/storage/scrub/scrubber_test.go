package scrub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	conf "github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta/store"
)

func newTestScrubber(t testing.TB, fx *historytest.Fixture, st *store.Store, rate int64) *Scrubber {
	t.Helper()
	s, err := New(Options{
		Home: fx.Home, Machine: fx.Machine, MetaStore: st, Local: fx.Local, Chunks: fx.Chunks, Members: fx.Members, Folders: fx.Folders,
		IntervalDays: conf.Default().ScrubDays, Rate: rate, Changed: func() {}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// onePack returns the path of the only pack in home directory h.
func onePack(t *testing.T, h string) string {
	t.Helper()
	packs, err := filepath.Glob(filepath.Join(home.Dir(h).PacksDir(), "*.pack"))
	if err != nil || len(packs) != 1 {
		t.Fatal(packs, err)
	}
	return packs[0]
}

func TestNextScrub(t *testing.T) {
	t.Parallel()
	day := func(n int) time.Time { return time.Date(2026, 1, n, 10, 0, 0, 0, time.UTC) }
	usual := conf.Default().ScrubDays
	for _, c := range []struct {
		name  string
		days  int
		state scrubState
		want  time.Time // zero if disabled
	}{
		{"first scrub", usual, scrubState{Since: day(1)}, day(31)},
		{"later scrub", usual, scrubState{Since: day(1), Last: day(33)}, day(63)},
		{"interrupted scrub", usual, scrubState{Since: day(1), Last: day(33), Started: day(63)}, day(63)},
		{"weekly", 7, scrubState{Since: day(1), Last: day(10)}, day(17)},
		{"off", 0, scrubState{Since: day(1), Last: day(10)}, time.Time{}},
	} {
		scrubber := &Scrubber{state: c.state, intervalDays: c.days}
		if got, on := scrubber.nextScrub(); on == c.want.IsZero() || on && !got.Equal(c.want) {
			t.Errorf("%s: %v, %v; want %v", c.name, got, on, c.want)
		}
	}
}

// Run scrubs once a month within the rate limit, and Status reports what it finds.
func TestScrubEachMonth(t *testing.T) {
	t.Parallel()
	// The files are too short to be compressed, because the compressors are shared with tests
	// outside the synctest bubble.
	const files, size, rate = 50, 50, 100 // rate is in bytes per second
	synctest.Test(t, func(t *testing.T) {
		st, err := store.Open(t.TempDir(), store.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		fx := historytest.NewIn(t, st)
		put := fx.OpenChunks()
		scrubber := newTestScrubber(t, fx, st, rate)
		for i := range files {
			f := put(fmt.Sprintf("%0*d", size, i))
			fx.Write(fmt.Sprint(i), f)
		}
		if err := scrubber.chunks.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- scrubber.Run(ctx) }()
		defer func() {
			cancel()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}()
		const day = 24 * time.Hour
		month := time.Duration(scrubber.intervalDays) * day
		start := time.Now()
		time.Sleep(month - time.Minute)
		if s := scrubber.Status(); s.Last != nil || s.Running || s.Next == nil || !s.Next.Equal(start.Add(month)) {
			t.Errorf("within the first month: %+v", s)
		}
		time.Sleep(day)
		s := scrubber.Status()
		if s.Last == nil || s.Problems != 0 {
			t.Fatalf("after a month: %+v", s)
		}
		if took := s.Last.Sub(start.Add(month)); took < files*size/rate*time.Second {
			t.Errorf("read %d bytes in %s, exceeding the limit of %d per second", files*size, took, rate)
		}
		pack, err := os.OpenFile(onePack(t, string(scrubber.home)), os.O_WRONLY, 0)
		if err == nil {
			_, err = pack.WriteAt([]byte{'?'}, 0)
			err = errors.Join(err, pack.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		first := *s.Last
		time.Sleep(month + day)
		if s := scrubber.Status(); s.Last == nil || s.Last.Before(first.Add(month)) || s.Problems != 1 || len(s.Found) != 1 || s.Found[0].Part != api.PartPack {
			t.Errorf("status a month after corrupting a pack: %+v", s)
		}
	})
}

func TestVerifyDetectsCorruptMetadata(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		corrupt func(t *testing.T, db *kv.DB, dir string)
		want    api.VerifyProblem // Message is a prefix
	}{
		{"altered version", overwriteVersion, api.VerifyProblem{Part: api.PartHistory, Folder: "docs", Revision: 2, Message: "its file versions do not match"}},
		{"corrupt table", corruptTables, api.VerifyProblem{Part: api.PartIndex, Message: "a database on this machine is corrupt: "}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			st, err := store.Open(dir, store.Options{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = st.Close() })
			fx := historytest.NewIn(t, st)
			put := fx.OpenChunks()
			scrubber := newTestScrubber(t, fx, st, 0)
			for _, text := range []string{"one", "two", "three"} {
				fx.Write("file", put(text))
			}
			if err := fx.Chunks.Sync(t.Context()); err != nil {
				t.Fatal(err)
			}
			verify := func() (found []api.VerifyProblem) {
				t.Helper()
				res, err := scrubber.Verify(t.Context(), api.VerifyRequest{}, func(x api.VerifyItem) error {
					if x.Problem != nil {
						found = append(found, *x.Problem)
					}
					return nil
				})
				if err != nil || res.Unrepaired != len(found) {
					t.Errorf("%+v, %v", res, err)
				}
				isQuarantined := len(found) > 0 && found[0].Part == api.PartIndex
				if res.Restarting != isQuarantined {
					t.Errorf("Restarting is %t after %+v", res.Restarting, found)
				}
				return found
			}
			if found := verify(); len(found) != 0 {
				t.Fatalf("problems before corruption: %+v", found)
			}
			db, release := st.Acquire()
			c.corrupt(t, db, dir)
			release()
			found := verify()
			if len(found) != 1 || found[0].Part != c.want.Part || found[0].Folder != c.want.Folder || found[0].Revision != c.want.Revision ||
				!strings.HasPrefix(found[0].Message, c.want.Message) {
				t.Errorf("found %+v, want %+v", found, c.want)
			}
		})
	}
}

// overwriteVersion replaces the only path's version at revision 2 with the one from revision 1.
func overwriteVersion(t *testing.T, db *kv.DB, _ string) {
	t.Helper()
	it, err := db.Iter([]byte("v"), []byte("w"))
	if err != nil {
		t.Fatal(err)
	}
	var keys, rows [][]byte // newest first
	for it.Next() {
		keys, rows = append(keys, slices.Clone(it.Key())), append(rows, slices.Clone(it.Value()))
	}
	if err := it.Close(); err != nil || len(keys) != 3 {
		t.Fatal(len(keys), err)
	}
	b := db.NewBatch()
	b.Set(keys[1], rows[2])
	if err := b.Commit(false); err != nil {
		t.Fatal(err)
	}
}

// corruptTables overwrites part of each SSTable.
func corruptTables(t *testing.T, db *kv.DB, dir string) {
	t.Helper()
	if err := db.Flush(); err != nil {
		t.Fatal(err)
	}
	tables, err := filepath.Glob(filepath.Join(dir, "gen-*", "*.sst"))
	if err != nil || len(tables) == 0 {
		t.Fatal(tables, err)
	}
	for _, name := range tables {
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err == nil {
			_, err = f.WriteAt([]byte("damage"), 3)
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Malformed saved state must not prevent startup.
func FuzzState(f *testing.F) {
	f.Add([]byte(`null`))
	f.Add([]byte(`{"at":"2026-11-25T13:00:00Z"}`))
	fx := historytest.New(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		if err := fx.Local.SetNote(stateNote, b, false); err != nil {
			t.Fatal(err)
		}
		newTestScrubber(t, fx, nil, 0)
	})
}

func TestLossIsReportedOnceAcrossRestarts(t *testing.T) {
	t.Parallel()
	fx, calls := historytest.New(t), 0
	fx.OpenChunks()
	for _, n := range []byte{1, 1, 2, 2} {
		r := NewRepairer(RepairerOptions{
			Local: fx.Local, Chunks: fx.Chunks, Members: fx.Members, Lost: func(context.Context) error { calls++; return nil },
		})
		err := fx.Chunks.Verifier().MarkLost([]chunks.Lost{{Kind: chunks.Chunk, ID: id.Digest{n}, Len: 1}})
		if err = errors.Join(err, r.reportLost(t.Context())); err != nil || calls != int(n) {
			t.Fatalf("%d reports for %d losses: %v", calls, n, err)
		}
	}
}
