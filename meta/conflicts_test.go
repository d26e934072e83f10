package meta

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestResolve(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		keep Keep
		tree []string
	}{
		{KeepWinner, []string{"f: two"}},
		{KeepLoser, []string{"f: three"}},
		{KeepBoth, []string{"f: two", "f (conflict b r3): three"}},
		{KeepWith, []string{"f: x"}},
	} {
		w := newWorld(t)
		w.commit(nodeA, put("f", Base{}, file("one")))
		b := w.head()
		w.commit(nodeA, edit("f", b, file("two")))
		w.commit(nodeB, edit("f", b, file("three")))
		cmd := ResolveCmd{Folder: w.folder, Conflict: 1, Keep: tc.keep, Seen: b, Entry: file("x")}
		if o := w.do(nodeC, cmd); o.Kind != Refused {
			t.Errorf("keep %s with a stale Seen: got %+v, want Refused", tc.keep, o)
		}
		cmd.Seen = w.head()
		w.must(w.do(nodeC, cmd))
		w.wantTree(tc.tree...)
		w.wantConflicts("edit/edit resolved f f (conflict b r3)")
		w.checkInvariants()
		if o := w.do(nodeC, cmd); o.Kind != Refused {
			t.Errorf("resolved twice: %+v", o)
		}
	}
}

func TestCopyOfACopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f.txt", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, edit("f.txt", b, file("two")))
	w.commit(nodeB, edit("f.txt", b, file("three")))
	b = w.head()
	p := id.Path("f (conflict b r3).txt")
	w.commit(nodeA, edit(p, b, file("x")))
	w.commit(nodeC, edit(p, b, file("y")), put("f (conflict c r5).txt", Base{}, file("z")))
	w.wantTree("f (conflict b r3).txt: x", "f (conflict c r5) 2.txt: z", "f (conflict c r5).txt: y", "f.txt: two")
}

// Long names with a common prefix are truncated to the same conflict copy name. Each copy must
// get the lowest free number without a linear search.
func TestCopiesOfLongNames(t *testing.T) {
	t.Parallel()
	const n = 120
	w := newUncheckedWorld(t)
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
		t.Errorf("the name of a deleted copy was not reused: got %q", got)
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

// Conflict records spilled by an incomplete commit are invisible. Reload removes them without
// disturbing an older record at the same path.
func TestSpilledRecords(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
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
		t.Errorf("listed %d records, want 1; spilled record visible: %v; %v", seen, ok, err)
	}
	if err := w.m.Reload(); err != nil {
		t.Fatal(err)
	}
	if got := dump(t, w.db); !bytes.Equal(got, want) {
		t.Errorf("Reload did not restore the store:\n%s", diffLines(got, want))
	}
}
