package meta

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// TestRepeatsHoldNoMemory: a member that sends one proposal of many conflicts again and again has the machine keep
// its outcome once.
func TestRepeatsHoldNoMemory(t *testing.T) {
	w := newUnjudged(t)
	var first, second []Change
	for i := range 500 {
		p := id.Path(fmt.Sprintf("%0200d", i))
		first, second = append(first, put(p, Base{}, file("a"))), append(second, put(p, Base{}, file("b")))
	}
	w.commit(nodeA, first...)
	if o := w.commit(nodeB, second...); len(o.Changes) != len(second) {
		t.Fatalf("%d changes in the outcome", len(o.Changes))
	}
	live := func() int64 {
		var s runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&s)
		return int64(s.HeapAlloc)
	}
	var repeats []IndexedEntry
	for range 100 {
		w.index++
		repeats = append(repeats, IndexedEntry{w.index, w.log[len(w.log)-1].Data})
	}
	before := live()
	if err := w.m.ApplyBatch(repeats); err != nil {
		t.Fatal(err)
	}
	if held := live() - before; held > 8<<20 {
		t.Errorf("%d MiB are held", held>>20)
	}
	if o, ok := w.m.Result(repeats[0].Index); !ok || o.Kind != Accepted || o.Revision != w.head().Revision {
		t.Errorf("the first repeat: %+v, %v", o, ok)
	}
}

// TestCopiesOfLongNames: long names that begin alike are cut to one for their copies. Each gets the lowest number that is
// free, and finds it without trying all that were given.
func TestCopiesOfLongNames(t *testing.T) {
	t.Parallel()
	const n = 120
	w := newUnjudged(t)
	name := func(i int) id.Path { return id.Path(fmt.Sprintf("%0250d", i)) }
	var first, second []Change
	for i := range n {
		first, second = append(first, put(name(i), Base{}, file("a"))), append(second, put(name(i), Base{}, file("b")))
	}
	w.commit(nodeA, first...)
	o := w.commit(nodeB, second...)
	for i, ch := range o.Changes[1:] {
		if !strings.HasSuffix(string(ch.Path), fmt.Sprint(") ", i+2)) {
			t.Fatalf("copy %d is %q", i+2, ch.Path)
		}
	}
	again := func(i int, text string) Change { return put(name(i), Base{}, file(text)) }
	o = w.commit(nodeC, again(0, "c"), again(1, "c"), again(2, "c"), again(3, "c"), del(name(1), Base{Own: w.seqs[nodeC][w.folder] + 1}), again(4, "c"))
	if got := o.Changes[len(o.Changes)-1].Path; got != o.Changes[1].Path {
		t.Errorf("the number of a copy that has gone is not given again: %q", got)
	}

	x := newTxn(w.db, maxBatch)
	defer x.close()
	c, err := newCommit(x, w.folder, w.next(nodeA, w.folder), 0)
	tried := 0
	for i := 0; i < 10*n && err == nil; i++ {
		var p id.Path
		if p, err = c.freeCopy(func(k int) id.Path { tried++; return id.Path(fmt.Sprint("x (conflict a r9) ", k)) }); err == nil {
			err = c.set(version{Version: Version{Path: p, Entry: file("d")}})
		}
	}
	if err != nil || tried > 100*n {
		t.Errorf("%d names were tried for %d copies: %v", tried, 10*n, err)
	}
}

// TestSpilledRecords: the records of a commit under way are seen by nobody, and go with a crash, also from a path that
// has an older one.
func TestSpilledRecords(t *testing.T) {
	t.Parallel()
	w := newUnjudged(t)
	w.commit(nodeA, put("x", Base{}, file("a")), put("y", Base{}, file("a")))
	w.commit(nodeB, put("x", Base{}, file("b")))
	want := dump(t, w.db)
	body, err := EncodeCommand(CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: []Change{put("x", Base{}, file("c")), put("y", Base{}, file("c"))}})
	if err != nil {
		t.Fatal(err)
	}
	parts, err := LogEntries(w.next(nodeC, w.folder), body, w.now)
	if err != nil {
		t.Fatal(err)
	}
	crash(t, w.m, w.db, []IndexedEntry{{w.index + 1, parts[0]}})
	if _, ok, err := (reader{w.db}).conflict(w.folder, 3); err != nil || !ok {
		t.Fatalf("nothing was spilled: %v", err)
	}
	v, seen := w.m.View(), 0
	_, ok, err := v.Conflict(w.folder, 2)
	if err = errors.Join(err, v.Conflicts(w.folder, func(Conflict) error { seen++; return nil }), v.Close()); err != nil || ok || seen != 1 {
		t.Errorf("%d records are listed; the second is there: %v; %v", seen, ok, err)
	}
	if err := w.m.Reload(); err != nil {
		t.Fatal(err)
	}
	if got := dump(t, w.db); !bytes.Equal(got, want) {
		t.Errorf("the store is another one:\n%s", diffLines(got, want))
	}
}

// TestTooHeavy: a leader takes a commit of MaxWeight, and none that has a change more, however few its bytes are.
func TestTooHeavy(t *testing.T) {
	t.Parallel()
	for _, c := range []Change{del("x", Base{}), mv(id.Path(strings.Repeat("x", 4000)), "y", Base{})} {
		cmd := CommitCmd{Folder: id.Folder{1}, Origin: OriginEdit, Message: strings.Repeat("m", maxMessage)}
		for _, more := range []int{MaxWeight / c.Weight(), 1} {
			cmd.Changes = append(cmd.Changes, slices.Repeat([]Change{c}, more)...)
			b, err := EncodeCommand(cmd)
			if err != nil {
				t.Fatal(err)
			}
			_, err = LogEntries(Envelope{Node: nodeA, Lane: cmd.Folder, Sequence: 1}, b, time.Unix(1, 0))
			for _, err := range []error{err, CheckWeight(cmd)} {
				if more == 1 && !errors.Is(err, ErrTooLarge) || more != 1 && err != nil {
					t.Errorf("%d changes of weight %d: %v", len(cmd.Changes), c.Weight(), err)
				}
			}
		}
	}
}

// TestDeepPathsWeigh: a commit cannot have millions of directories made above its paths.
func TestDeepPathsWeigh(t *testing.T) {
	t.Parallel()
	for depth := freeDepth; depth < id.MaxPath/2; depth *= 2 {
		c := put(id.Path(strings.Repeat("a/", depth)+"f"), Base{}, file("a"))
		if n := MaxWeight / c.Weight(); n < 4 || n*(depth-freeDepth) > MaxWeight/128 {
			t.Errorf("%d changes of depth %d", n, depth)
		}
	}
}

// TestRecordsAreBounded: folders and members, which each daemon has in memory, cannot be made without end.
func TestRecordsAreBounded(t *testing.T) {
	t.Parallel()
	w := newUnjudged(t)
	options := map[string]string{}
	for i := range maxOptions {
		options[fmt.Sprint("o", i)] = strings.Repeat("x", maxOptionValue)
	}
	made := byte(0)
	for ; w.do(nodeA, FolderCmd{Op: FolderCreate, ID: id.Folder{9, made}, Name: fmt.Sprint("f", made), Options: options}).Kind == Accepted; made++ {
		if int(made)*maxOptions*maxOptionValue > maxFoldersWeight {
			t.Fatalf("%d folders with all options", made)
		}
	}
	w.must(w.do(nodeA, FolderCmd{Op: FolderSet, ID: id.Folder{9, 0}, Options: map[string]string{"o0": ""}}))
	w.must(w.do(nodeA, FolderCmd{Op: FolderRemove, ID: id.Folder{9, 1}}))
	w.must(w.do(nodeA, FolderCmd{Op: FolderCreate, ID: id.Folder{9, made}, Name: "in-its-room", Options: options}))

	admit := func(i int) Outcome {
		n := id.Node{9, byte(i), byte(i >> 8)}
		w.must(w.do(nodeA, InviteCmd{Op: InviteAdd, Hash: id.Digest(n)}))
		return w.do(nodeA, NodeCmd{Op: NodeAdmit, Invite: id.Digest(n), Record: NodeRecord{ID: n, Name: fmt.Sprint("n", i)}})
	}
	for i := 3; i < maxMembers; i++ {
		w.must(admit(i))
	}
	if r := w.reason(admit(maxMembers)); !strings.Contains(r, "node rm") {
		t.Errorf("one more member: %q", r)
	}
	w.must(w.replace(nodeA, nodeB, id.Node{0xb2}))
}
