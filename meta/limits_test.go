package meta

import (
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// peakHeap samples the heap while fn runs and returns its maximum growth in bytes.
func peakHeap(fn func()) uint64 {
	runtime.GC()
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	start := s.HeapInuse
	var top atomic.Uint64
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-stop:
				return
			case <-tick.C:
				var s runtime.MemStats
				runtime.ReadMemStats(&s)
				if s.HeapInuse > start {
					top.Store(max(top.Load(), s.HeapInuse-start))
				}
			}
		}
	}()
	fn()
	close(stop)
	<-done
	return top.Load()
}

// A small command that affects 300,000 files must hold only a few write batches in memory.
func TestLargeFolderMemory(t *testing.T) {
	testutil.SkipUnlessLong(t)
	w := newWorld(t)
	db, err := kv.Open(t.TempDir(), kv.Options{NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	w.db = db
	if w.m, err = NewStateMachine(oneDB{db}, nil); err != nil {
		t.Fatal(err)
	}
	if err := w.m.ApplyBatch(w.log); err != nil {
		t.Fatal(err)
	}
	w.log = nil
	const files, each = 300_000, 15_000
	w.commit(nodeA, put("d", command.Base{}, dir()))
	for i := 0; i < files; i += each {
		var ch []op
		for k := range each {
			if k%1000 == 0 {
				ch = append(ch, put(id.Path(fmt.Sprintf("d/%d", (i+k)/1000)), command.Base{}, dir()))
			}
			ch = append(ch, put(id.Path(fmt.Sprintf("d/%d/file-%d", (i+k)/1000, i+k)), command.Base{}, file(fmt.Sprint(i+k))))
		}
		t0 := time.Now()
		var o Outcome
		top := peakHeap(func() { o = w.commit(nodeA, ch...) })
		t.Logf("%d puts: %s, %d MiB, revision %s", len(ch), time.Since(t0), top>>20, o.Revision)
	}
	first := w.head()
	for _, step := range []struct {
		name string
		do   func() Outcome
	}{
		{"move", func() Outcome { return w.commit(nodeA, mv("d", "e", w.head())) }},
		{"delete", func() Outcome { return w.must(w.do(nodeA, command.RollbackCmd{Folder: w.folder, Path: "e"})) }},
		{"rollback", func() Outcome {
			return w.must(w.do(nodeA, command.RollbackCmd{
				Folder: w.folder, Target: first.Revision, TargetHash: first.Hash,
			}))
		}},
		{"prune", func() Outcome {
			o, longest := w.pruneBy(command.PruneCmd{
				Drop: []command.RevisionRange{{First: 1, Last: w.head().Revision}}, DeferSweep: true,
			}), time.Duration(0)
			for t0 := time.Now(); w.sweep(20_000); t0 = time.Now() {
				longest = max(longest, time.Since(t0))
			}
			t.Logf("slowest sweep command: %s", longest)
			return o
		}},
	} {
		t0 := time.Now()
		var o Outcome
		top := peakHeap(func() { o = step.do() })
		t.Logf("%s: %s, %d MiB, revision %s", step.name, time.Since(t0), top>>20, o.Revision)
		if top > 120<<20 {
			t.Errorf("%s used %d MiB, want at most 120", step.name, top>>20)
		}
	}
	v := w.m.View()
	defer v.Close()
	if tot, err := v.In(w.folder).Totals(); err != nil || tot.Files != files || tot.Dirs != files/1000+1 {
		t.Errorf("%+v %v", tot, err)
	}
}

// A tree can be deeper than any valid path. Queries stop at the limit, and a rollback removes it.
func TestOverlyDeepTree(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	changes := fresh(put(id.Path(strings.Repeat("d/", id.MaxPath)+"f"), command.Base{}, file("x")))
	w.must(w.do(nodeA, command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Changes: changes}))
	v := w.m.View()
	defer v.Close()
	if p := v.In(w.folder).Entries().Path(changes[id.MaxPath].ID); p.Check() == nil || len(p) > id.MaxPath+id.MaxComponent {
		t.Errorf("the path has %d bytes, want slightly more than the limit", len(p))
	}
	w.equal("paths listed", len(w.entries(1)), id.MaxPath/2+1)
	w.must(w.do(nodeA, command.RollbackCmd{Folder: w.folder}))
	w.wantTree()
}

// Folder and member records are limited, because every daemon holds them in memory.
func TestRecordsAreBounded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	options := map[string]string{}
	for i := range maxOptions {
		options[fmt.Sprint("o", i)] = strings.Repeat("x", maxOptionValue)
	}
	created := byte(0)
	for ; w.do(nodeA, command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{9, created}, Name: fmt.Sprint("f", created), Options: options}).Kind == Accepted; created++ {
		if int(created)*maxOptions*maxOptionValue > maxFoldersWeight {
			t.Fatalf("created %d maximum-size folders, exceeding maxFoldersWeight", created)
		}
	}
	w.must(w.do(nodeA, command.FolderCmd{
		Op: command.FolderSet, ID: id.Folder{9, 0}, Options: map[string]string{"o0": ""},
	}))
	w.must(w.do(nodeA, command.FolderCmd{Op: command.FolderRemove, ID: id.Folder{9, 1}}))
	w.must(w.destroy(id.Folder{9, 1}))
	w.must(w.do(nodeA, command.FolderCmd{
		Op: command.FolderCreate, ID: id.Folder{9, created}, Name: "in-its-room", Options: options,
	}))

	admit := func(i int) Outcome {
		n := id.Node{9, byte(i), byte(i >> 8)}
		w.must(w.do(nodeA, command.InviteCmd{Op: command.InviteAdd, Hash: id.Digest(n)}))
		return w.do(nodeA, command.NodeCmd{
			Op: command.NodeAdmit, Invite: id.Digest(n), Record: command.NodeRecord{ID: n, Name: fmt.Sprint("n", i)},
		})
	}
	for i := 3; i < maxMembers; i++ {
		w.must(admit(i))
	}
	if r := w.reason(admit(maxMembers)); !strings.Contains(r, "node rm") {
		t.Errorf("member over the limit: got %q, want a hint to remove one", r)
	}
	w.must(w.replace(nodeA, nodeB, id.Node{0xb2}))
}

// A commit of MaxChanges must be validated and applied in bounded memory, even if every change
// conflicts.
func TestLargestCommit(t *testing.T) {
	testutil.SkipUnlessLong(t)
	for _, length := range []int{6, 250} {
		t.Run(fmt.Sprint("name length ", length), func(t *testing.T) { largestCommits(t, length) })
	}
}

func largestCommits(t *testing.T, length int) {
	w := newWorld(t)
	db, err := kv.Open(t.TempDir(), kv.Options{NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if w.m, err = NewStateMachine(oneDB{db}, nil); err != nil {
		t.Fatal(err)
	}
	if err := w.m.ApplyBatch(w.log); err != nil {
		t.Fatal(err)
	}
	for i, node := range []id.Node{nodeA, nodeB} {
		one := func(n int) op {
			return put(id.Path(fmt.Sprintf("%0*d", length, n)), command.Base{}, file(fmt.Sprint(i)))
		}
		cmd := command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit}
		var ops []op
		for n := range command.MaxChanges {
			ops = append(ops, one(n))
		}
		cmd.Changes = w.changes(ops...)
		body, err := command.Encode(cmd)
		if err != nil {
			t.Fatal(err)
		}
		var parts [][]byte
		env := w.next(node, w.folder)
		checked := peakHeap(func() { parts, err = LogEntries(env, body, w.now) })
		if err != nil {
			t.Fatal(err)
		}
		applied := peakHeap(func() {
			for _, p := range parts {
				w.index++
				if err := w.m.Apply(w.index, p); err != nil {
					t.Fatal(err)
				}
			}
		})
		o, _ := w.m.Result(w.index)
		t.Logf("checked in %d MiB, applied in %d MiB", checked>>20, applied>>20)
		if o.Kind != Accepted || checked > 64<<20 || applied > 192<<20 {
			t.Errorf("outcome %d %s: checked in %d MiB, applied in %d MiB", o.Kind, o.Reason, checked>>20, applied>>20)
		}
	}
}
