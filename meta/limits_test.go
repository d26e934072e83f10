package meta

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/testutil"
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
	w := newUncheckedWorld(t)
	db, err := kv.Open(t.TempDir(), kv.Options{NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	w.db = db
	if w.m, err = NewMachine(oneDB{db}, nil); err != nil {
		t.Fatal(err)
	}
	if err := w.m.ApplyBatch(w.log); err != nil {
		t.Fatal(err)
	}
	w.log = nil
	const files, each = 300_000, 50_000
	w.commit(nodeA, put("d", Base{}, dir()))
	for i := 0; i < files; i += each {
		var ch []Change
		for k := range each {
			if k%1000 == 0 {
				ch = append(ch, put(id.Path(fmt.Sprintf("d/%d", (i+k)/1000)), Base{}, dir()))
			}
			ch = append(ch, put(id.Path(fmt.Sprintf("d/%d/file-%d", (i+k)/1000, i+k)), Base{}, file(fmt.Sprint(i+k))))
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
		{"delete", func() Outcome { return w.commit(nodeA, del("e", w.head())) }},
		{"rollback", func() Outcome {
			return w.must(w.do(nodeA, RollbackCmd{Folder: w.folder, Target: first.Revision, TargetHash: first.Hash}))
		}},
		{"prune the revision before the move", func() Outcome {
			o, longest := w.pruneBy(PruneCmd{Drop: []RevisionRange{{first.Revision, first.Revision}}, DeferSweep: true}), time.Duration(0)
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
	if tot, err := v.Totals(w.folder); err != nil || tot.Files != files || tot.Dirs != files/1000+1 {
		t.Errorf("%+v %v", tot, err)
	}
}

// A change's weight must be at least its encoded size, so that MaxWeight implies MaxCommand.
func TestWeight(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		text := func(what string) string { return strings.Repeat("x", rapid.IntRange(0, 4200).Draw(r, what)) }
		number := rapid.Uint64Range(0, 1<<63-1)
		sum := func() (d id.Digest) { copy(d[:], text("sum")); return d }
		c := Change{Op: Op(rapid.IntRange(1, 3).Draw(r, "op")), Path: id.Path(text("path")), From: id.Path(text("from")), Mask: Fields(rapid.IntRange(0, 255).Draw(r, "mask"))}
		c.Base = Base{Revision: id.Revision(number.Draw(r, "revision")), Own: id.Sequence(number.Draw(r, "own"))}
		copy(c.Base.Hash[:], text("hash"))
		if rapid.Bool().Draw(r, "entry") {
			c.Entry = Entry{Kind: Kind(rapid.IntRange(0, 3).Draw(r, "kind")), Mode: rapid.Uint32().Draw(r, "mode"), MTime: rapid.Int64().Draw(r, "mtime"),
				Size: rapid.Int64().Draw(r, "size"), Content: sum(), Manifest: sum(), Target: text("target")}
		}
		if n := len(pack(nil, &toWireCommit(CommitCmd{Changes: []Change{c}}).Changes[0])); n > c.Weight() {
			r.Errorf("encoded size %d exceeds weight %d: %+v", n, c.Weight(), c)
		}
	})
}

// longPath generates a path of up to id.MaxPath bytes. It uses few distinct names, so that
// paths often collide.
func longPath(r *rapid.T) id.Path {
	p := id.Path(rapid.SampledFrom([]string{"a", "b", strings.Repeat("c", 200)}).Draw(r, "top"))
	for n := rapid.SampledFrom([]int{0, 0, 1, 14, 15, 16}).Draw(r, "depth"); n > 0 && len(p)+251 <= id.MaxPath; n-- {
		p += id.Path("/" + strings.Repeat("p", 250))
	}
	room := min(id.MaxPath-len(p)-1, id.MaxComponent)
	if n := rapid.IntRange(-2, 3).Draw(r, "leaf"); n > 0 && room > 0 {
		p += id.Path("/" + strings.Repeat("q", max(1, room-n*60*(n-1)))) // the longest name that fits, or a shorter one
	}
	return p
}

// If renaming a parent to a conflict copy would make a path too long, the file is stored under
// a name that fits, and later edits follow it.
func TestLongPathBelowACopy(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
	long := id.Path("x" + strings.Repeat("/"+strings.Repeat("p", 250), 16))
	long += id.Path("/" + strings.Repeat("q", id.MaxPath-len(long)-1))
	w.commit(nodeA, put("x", Base{}, dir()))
	b := w.head()
	w.commit(nodeB, put("x", b, file("theirs")))
	w.commit(nodeA, put(long, Base{}, file("one")))
	w.commit(nodeA, edit(long, own(2), file("mine")))
	if tree := w.tree(); !strings.Contains(tree, "x: theirs") || !strings.Contains(tree, ": mine") || strings.Contains(tree, ": one") {
		t.Error(tree)
	}
	w.wantConflicts("kind open x x (conflict a r3)")
	w.checkInvariants()
	w.checkPaths()
}

// A file can be moved out of a directory that became a conflict copy, even if its path inside
// the copy would be too long. No row may record that path.
func TestLongPathMovedFromBelowACopy(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
	long := id.Path("x" + strings.Repeat("/"+strings.Repeat("p", 250), 16))
	long += id.Path("/" + strings.Repeat("q", id.MaxPath-len(long)-1))
	w.commit(nodeA, put(long, Base{}, file("one")))
	b := w.head()
	w.commit(nodeB, put("x", b, file("theirs")))
	w.commit(nodeA, put("x/new", b, file("new")), mv(long, "y", b))
	if tree := w.tree(); !strings.Contains(tree, "y: one") {
		t.Error(tree)
	}
	w.checkInvariants()
	w.checkPaths()
}

// A directory with very long paths can be renamed as long as they still fit.
func TestLongPathsMove(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
	long := id.Path("x" + strings.Repeat("/"+strings.Repeat("p", 250), 16))
	w.commit(nodeA, put(long, Base{}, file("one")))
	w.commit(nodeA, mv("x", "yy", own(1)))
	if tree := w.tree(); !strings.HasPrefix(tree, "yy: /\n") || !strings.HasSuffix(tree, ": one") {
		t.Error(tree)
	}
	w.wantConflicts()
	w.checkInvariants()
}

// Changes near the path length limit must apply without error and store only valid paths.
func TestPathsNearTheLimitProperty(t *testing.T) {
	t.Parallel()
	nodes := []id.Node{nodeA, nodeB, nodeC}
	rapid.Check(t, func(r *rapid.T) {
		w := newUncheckedWorld(t)
		for range rapid.IntRange(1, 15).Draw(r, "commits") {
			n := rapid.SampledFrom(nodes).Draw(r, "node")
			head := w.head()
			if head.Revision > 0 && rapid.IntRange(0, 9).Draw(r, "back") == 0 {
				to := w.at(id.Revision(rapid.IntRange(1, int(head.Revision)).Draw(r, "target")))
				w.must(w.do(n, RollbackCmd{Folder: w.folder, Target: to.Revision, TargetHash: to.Hash}))
				continue
			}
			c := CommitCmd{Folder: w.folder, Origin: OriginEdit}
			if head.Revision > 0 && rapid.Bool().Draw(r, "seen") {
				c.Seen = w.at(id.Revision(rapid.IntRange(1, int(head.Revision)).Draw(r, "up to")))
			}
			for range rapid.IntRange(1, 4).Draw(r, "changes") {
				c.Changes = append(c.Changes, w.longChange(r, n, head))
			}
			w.must(w.do(n, c))
			w.checkInvariants()
			w.checkPathsTo(r)
		}
	})
}

func (w *world) longChange(r *rapid.T, n id.Node, head Base) Change {
	ch := Change{Op: OpPut, Path: longPath(r)}
	switch s := w.seqs[n][w.folder]; {
	case head.Revision > 0 && rapid.Bool().Draw(r, "revision"):
		ch.Base = w.at(id.Revision(rapid.IntRange(1, int(head.Revision)).Draw(r, "base")))
	case rapid.Bool().Draw(r, "own"):
		ch.Base = own(id.Sequence(rapid.IntRange(1, int(s)+1).Draw(r, "sequence")))
	}
	switch rapid.IntRange(0, 7).Draw(r, "op") {
	case 0:
		ch.Op = OpDelete
	case 1, 2:
		ch.Op, ch.From = OpMove, longPath(r)
	case 3, 4:
		ch.Entry, ch.Mask = dir(), FieldsAll
	default:
		ch.Entry, ch.Mask = file(fmt.Sprint("c", rapid.IntRange(0, 3).Draw(r, "content"))), FieldsAll
	}
	return ch
}

// checkPaths checks that all paths in version, outcome and conflict rows are valid.
func (w *world) checkPaths() {
	w.t.Helper()
	w.checkPathsTo(w.t)
}

// checkPathsTo is like checkPaths but reports to t, so that rapid can shrink the failure.
func (w *world) checkPathsTo(t rapid.TB) {
	t.Helper()
	ok := func(paths ...id.Path) {
		t.Helper()
		for _, p := range paths {
			if p != "" && p.Check() != nil {
				t.Errorf("stored path of %d bytes is invalid: %v", len(p), p.Check())
			}
		}
	}
	d := reader{w.db}
	if err := d.prefix(folderKey(keyVersion, w.folder), func(k, b []byte) error {
		p, r, _ := parseVersionKey(k)
		v, err := decodeVersion(p, r, b)
		ok(p, v.From, v.To)
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
	if err := d.prefix([]byte{keyOutcome}, func(k, _ []byte) error {
		if len(k) != len(outcomeKey(nodeA, w.folder, 0)) {
			return nil // pages are read with their outcome
		}
		o, _, err := d.outcome(id.Node(k[1:]), id.Folder(k[1+len(nodeA):]), id.Sequence(binary.BigEndian.Uint64(k[len(k)-8:])))
		for _, c := range o.Changes {
			ok(c.Proposed, c.Path, c.BasePath)
		}
		for _, d := range o.dirs {
			ok(d.name, d.at, d.origin)
		}
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
	if err := d.prefix(folderKey(keyConflict, w.folder), func(_, b []byte) error {
		c, err := decodeConflict(w.folder, 0, b)
		ok(c.Path, c.CopyPath)
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
}

// A commit of up to MaxWeight is accepted. One more change is rejected, however small the
// encoding is.
func TestMaxWeight(t *testing.T) {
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

// The weight of deep paths limits the number of parent directories that a commit can create.
func TestDeepPathWeight(t *testing.T) {
	t.Parallel()
	for depth := freeDepth; depth < id.MaxPath/2; depth *= 2 {
		c := put(id.Path(strings.Repeat("a/", depth)+"f"), Base{}, file("a"))
		if n := MaxWeight / c.Weight(); n < 4 || n*(depth-freeDepth) > MaxWeight/128 {
			t.Errorf("MaxWeight allows %d changes at depth %d", n, depth)
		}
	}
}

// Folder and member records are limited, because every daemon holds them in memory.
func TestRecordsAreBounded(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
	options := map[string]string{}
	for i := range maxOptions {
		options[fmt.Sprint("o", i)] = strings.Repeat("x", maxOptionValue)
	}
	created := byte(0)
	for ; w.do(nodeA, FolderCmd{Op: FolderCreate, ID: id.Folder{9, created}, Name: fmt.Sprint("f", created), Options: options}).Kind == Accepted; created++ {
		if int(created)*maxOptions*maxOptionValue > maxFoldersWeight {
			t.Fatalf("created %d maximum-size folders, exceeding maxFoldersWeight", created)
		}
	}
	w.must(w.do(nodeA, FolderCmd{Op: FolderSet, ID: id.Folder{9, 0}, Options: map[string]string{"o0": ""}}))
	w.must(w.do(nodeA, FolderCmd{Op: FolderRemove, ID: id.Folder{9, 1}}))
	w.must(w.do(nodeA, FolderCmd{Op: FolderCreate, ID: id.Folder{9, created}, Name: "in-its-room", Options: options}))

	admit := func(i int) Outcome {
		n := id.Node{9, byte(i), byte(i >> 8)}
		w.must(w.do(nodeA, InviteCmd{Op: InviteAdd, Hash: id.Digest(n)}))
		return w.do(nodeA, NodeCmd{Op: NodeAdmit, Invite: id.Digest(n), Record: NodeRecord{ID: n, Name: fmt.Sprint("n", i)}})
	}
	for i := 3; i < maxMembers; i++ {
		w.must(admit(i))
	}
	if r := w.reason(admit(maxMembers)); !strings.Contains(r, "node rm") {
		t.Errorf("member over the limit: got %q, want a hint to remove one", r)
	}
	w.must(w.replace(nodeA, nodeB, id.Node{0xb2}))
}

// A commit of MaxWeight must be validated and applied in bounded memory, even if every change
// conflicts.
func TestLargestCommit(t *testing.T) {
	testutil.SkipUnlessLong(t)
	for _, length := range []int{6, 250} {
		t.Run(fmt.Sprint("name length ", length), func(t *testing.T) { largestCommits(t, length) })
	}
}

func largestCommits(t *testing.T, length int) {
	w := newUncheckedWorld(t)
	db, err := kv.Open(t.TempDir(), kv.Options{NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if w.m, err = NewMachine(oneDB{db}, nil); err != nil {
		t.Fatal(err)
	}
	if err := w.m.ApplyBatch(w.log); err != nil {
		t.Fatal(err)
	}
	for i, node := range []id.Node{nodeA, nodeB} {
		one := func(n int) Change { return put(id.Path(fmt.Sprintf("f/%0*d", length, n)), Base{}, file(fmt.Sprint(i))) }
		cmd := CommitCmd{Folder: w.folder, Origin: OriginEdit}
		for n := range MaxWeight / one(0).Weight() {
			cmd.Changes = append(cmd.Changes, one(n))
		}
		body, err := EncodeCommand(cmd)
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
		o = w.fullOutcome(env, o)
		t.Logf("%d conflicts: checked in %d MiB, applied in %d MiB", len(o.Changes), checked>>20, applied>>20)
		if o.Kind != Accepted || checked > 64<<20 || applied > 192<<20 {
			t.Errorf("outcome %d %s: checked in %d MiB, applied in %d MiB", o.Kind, o.Reason, checked>>20, applied>>20)
		}
	}
}
