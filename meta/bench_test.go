package meta

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// BenchmarkApply1 applies commits of one new file each.
func BenchmarkApply1(b *testing.B) {
	w := newUncheckedWorld(b)
	w.commit(nodeA, put("d", Base{}, dir()))
	entries := make([]IndexedEntry, b.N)
	for i := range entries {
		c := CommitCmd{Folder: w.folder, Origin: OriginEdit, Acked: id.Sequence(i), Changes: []Change{put(id.Path(fmt.Sprint("d/f", i)), Base{}, file(fmt.Sprint(i)))}}
		entries[i] = w.encode(w.next(nodeA, w.folder), c)
	}
	b.ReportAllocs()
	b.ResetTimer()
	for _, e := range entries {
		if err := w.m.Apply(e.Index, e.Data); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkApply10000 applies commits that create 10,000 files. BenchmarkEdit10000 edits them
// instead.
func BenchmarkApply10000(b *testing.B) { benchMany(b, false) }

func BenchmarkEdit10000(b *testing.B) { benchMany(b, true) }

func benchMany(b *testing.B, edits bool) {
	w := newUncheckedWorld(b)
	batch := func(i int, base Base) []IndexedEntry {
		ch := []Change{put(id.Path(fmt.Sprintf("d%d", i)), base, dir())}
		for k := range 10000 {
			if k%100 == 0 {
				ch = append(ch, put(id.Path(fmt.Sprintf("d%d/e%d", i, k/100)), base, dir()))
			}
			ch = append(ch, put(id.Path(fmt.Sprintf("d%d/e%d/file-%d", i, k/100, k)), base, file(fmt.Sprint(i, k, base.Revision))))
		}
		c := CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: ch}
		if i == 0 && !edits {
			body, err := EncodeCommand(c)
			if err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(float64(body.Size())/10000, "B/change")
		}
		return w.encodeAll(w.next(nodeA, w.folder), c)
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		b.StopTimer()
		if edits {
			if err := w.m.ApplyBatch(batch(i, Base{})); err != nil {
				b.Fatal(err)
			}
		}
		es := batch(i, w.head())
		b.StartTimer()
		if err := w.m.ApplyBatch(es); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkEncode1000 encodes a commit of 1,000 new files.
func BenchmarkEncode1000(b *testing.B) {
	c := benchCommit()
	b.ReportAllocs()
	for b.Loop() {
		body, err := EncodeCommand(c)
		if err != nil {
			b.Fatal(err)
		}
		b.SetBytes(int64(body.Size()))
	}
}

func BenchmarkLogEntries1000(b *testing.B) {
	body, err := EncodeCommand(benchCommit())
	if err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(body.Size()))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := LogEntries(Envelope{}, body, time.Unix(1, 0)); err != nil {
			b.Fatal(err)
		}
	}
}

func benchCommit() CommitCmd {
	c := CommitCmd{Folder: id.Folder{1}, Origin: OriginEdit}
	for k := range 1000 {
		c.Changes = append(c.Changes, put(id.Path(fmt.Sprintf("dir/file-%d", k)), Base{}, file(fmt.Sprint(k))))
	}
	return c
}

// BenchmarkRollback10000 applies rollbacks that each change 10,000 files.
func BenchmarkRollback10000(b *testing.B) {
	w := newUncheckedWorld(b)
	var ch []Change
	for k := range 10000 {
		ch = append(ch, put(id.Path(fmt.Sprintf("file-%d", k)), Base{}, file("x")))
	}
	first := w.commit(nodeA, ch...)
	for k := range ch {
		ch[k].Entry, ch[k].Base = file("y"), w.at(first.Revision)
	}
	w.commit(nodeA, ch...)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		target := w.at(id.Revision(1 + i%2))
		e := w.encode(w.next(nodeA, w.folder), RollbackCmd{Folder: w.folder, Target: target.Revision, TargetHash: target.Hash})
		if err := w.m.Apply(e.Index, e.Data); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkRollback10 rolls back 10 edits in a folder of 100,000 files.
func BenchmarkRollback10(b *testing.B) {
	w := newUncheckedWorld(b)
	w.quiet = true
	var all []Change
	for i := range 100_000 {
		all = append(all, put(id.Path(fmt.Sprintf("file-%d", i)), Base{}, file("x")))
	}
	w.commit(nodeA, all[:50_000]...)
	w.commit(nodeA, all[50_000:]...)
	var edits []Change
	for i := range 10 {
		edits = append(edits, edit(all[i*9999].Path, w.head(), file("y")))
	}
	w.commit(nodeA, edits...)
	b.ReportAllocs()
	for b.Loop() {
		b.StopTimer()
		target := w.at(w.head().Revision - 1)
		e := w.encode(w.next(nodeA, w.folder), RollbackCmd{Folder: w.folder, Target: target.Revision, TargetHash: target.Hash})
		b.StartTimer()
		if err := w.m.Apply(e.Index, e.Data); err != nil {
			b.Fatal(err)
		}
	}
}

// encode returns the log entry of a command that fits in one.
func (w *world) encode(env Envelope, c Command) IndexedEntry {
	w.t.Helper()
	out := w.encodeAll(env, c)
	if len(out) != 1 {
		w.t.Fatal(len(out))
	}
	return out[0]
}

// encodeAll returns the log entries of a command without applying them.
func (w *world) encodeAll(env Envelope, c Command) (out []IndexedEntry) {
	w.t.Helper()
	body, err := EncodeCommand(c)
	if err != nil {
		w.t.Fatal(err)
	}
	data, err := LogEntries(env, body, w.now)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, d := range data {
		w.index++
		out = append(out, IndexedEntry{w.index, d})
	}
	return out
}

// BenchmarkPrune prunes one of 100 revisions, each of which changed 1,000 of 100,000 files.
// BenchmarkPruneMost prunes all but the first two and the head.
func BenchmarkPrune(b *testing.B) { benchPrune(b, RevisionRange{51, 51}) }

func BenchmarkPruneMost(b *testing.B) { benchPrune(b, RevisionRange{3, 100}) }

func benchPrune(b *testing.B, drop RevisionRange) {
	w := newUncheckedWorld(b)
	w.quiet = true
	name := func(i int) id.Path { return id.Path(fmt.Sprintf("d%02d/file-%d", i%100, i)) }
	var first []Change
	for i := range 100 {
		first = append(first, put(id.Path(fmt.Sprintf("d%02d", i)), Base{}, dir()))
	}
	for i := range 100_000 {
		first = append(first, put(name(i), Base{}, file(fmt.Sprint(i))))
	}
	w.commit(nodeA, first[:50_000]...)
	w.commit(nodeA, first[50_000:]...)
	for r := range 99 {
		var edits []Change
		for i := range 1000 {
			edits = append(edits, edit(name((r*617+i*97)%100_000), w.head(), file(fmt.Sprint(r, i))))
		}
		w.commit(nodeA, edits...)
	}
	w.prune()
	for b.Loop() {
		b.StopTimer()
		m, _ := restored(b, w.db)
		body, err := EncodeCommand(PruneCmd{Folder: w.folder, Drop: []RevisionRange{drop}})
		if err != nil {
			b.Fatal(err)
		}
		env := Envelope{Node: nodeD, Session: w.session[nodeD], Lane: w.folder, Sequence: 2}
		entries, err := LogEntries(env, body, w.now)
		if err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
		if err := m.Apply(w.index+1, entries[0]); err != nil {
			b.Fatal(err)
		}
		b.StopTimer()
		if o, _ := m.Result(w.index + 1); o.Kind != Accepted {
			b.Fatalf("unexpected outcome: %+v", o)
		}
		b.StartTimer()
	}
}

// BenchmarkRenamedTwice10000 applies 10,000 renames that another node has made concurrently.
func BenchmarkRenamedTwice10000(b *testing.B) {
	for name, e := range map[string]Entry{"files": file("x"), "directories": dir()} {
		b.Run(name, func(b *testing.B) {
			w := newUncheckedWorld(b)
			w.quiet = true
			all := make([]Change, 10000)
			for k := range all {
				all[k] = put(id.Path(fmt.Sprintf("0-%d", k)), Base{}, e)
			}
			w.commit(nodeA, all...)
			for i := 1; b.Loop(); i++ {
				b.StopTimer()
				seen := w.head()
				for k := range all {
					all[k] = mv(all[k].Path, id.Path(fmt.Sprintf("%d-%d", i, k)), seen)
				}
				w.from(nodeB, seen, all...)
				env := w.next(nodeC, w.folder)
				e := w.encodeAll(env, CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: all, Seen: seen, Acked: env.Sequence - 1})
				b.StartTimer()
				if err := w.m.ApplyBatch(e); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkQueue5000 applies 5,000 edits of one file that were queued while the author was
// offline.
func BenchmarkQueue5000(b *testing.B) {
	w := newUncheckedWorld(b)
	w.quiet = true
	w.commit(nodeA, put("f", Base{}, file("one")))
	for round := 0; b.Loop(); round++ {
		b.StopTimer()
		seen, acked := w.head(), w.seqs[nodeB][w.folder]
		base, all := seen, make([]IndexedEntry, 5000)
		for i := range all {
			env := w.next(nodeB, w.folder)
			all[i] = w.encode(env, CommitCmd{Folder: w.folder, Origin: OriginEdit, Seen: seen, Acked: acked, Changes: []Change{edit("f", base, file(fmt.Sprint(round, i)))}})
			base = own(env.Sequence)
		}
		b.StartTimer()
		if err := w.m.ApplyBatch(all); err != nil {
			b.Fatal(err)
		}
	}
}
