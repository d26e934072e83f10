package meta

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// BenchmarkApply1 applies commits of one new file each.
func BenchmarkApply1(b *testing.B) {
	w := newWorld(b)
	w.commit(nodeA, put("d", command.Base{}, dir()))
	entries := make([]IndexedEntry, b.N)
	for i := range entries {
		c := command.CommitCmd{
			Folder: w.folder, Origin: command.OriginEdit, Acked: id.Sequence(i),
			Changes: w.changes(put(id.Path(fmt.Sprint("d/f", i)), command.Base{}, file(fmt.Sprint(i)))),
		}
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
	w := newWorld(b)
	batch := func(i int, base command.Base) []IndexedEntry {
		ch := []op{put(id.Path(fmt.Sprintf("d%d", i)), base, dir())}
		for k := range 10000 {
			if k%100 == 0 {
				ch = append(ch, put(id.Path(fmt.Sprintf("d%d/e%d", i, k/100)), base, dir()))
			}
			ch = append(ch, put(id.Path(fmt.Sprintf("d%d/e%d/file-%d", i, k/100, k)), base, file(fmt.Sprint(i, k, base.Revision))))
		}
		c := command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Changes: w.changes(ch...)}
		if i == 0 && !edits {
			body, err := command.Encode(c)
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
			if err := w.m.ApplyBatch(batch(i, command.Base{})); err != nil {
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
		body, err := command.Encode(c)
		if err != nil {
			b.Fatal(err)
		}
		b.SetBytes(int64(body.Size()))
	}
}

func BenchmarkLogEntries1000(b *testing.B) {
	body, err := command.Encode(benchCommit())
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

func benchCommit() command.CommitCmd {
	var ops []op
	for k := range 1000 {
		ops = append(ops, put(id.Path(fmt.Sprintf("dir/file-%d", k)), command.Base{}, file(fmt.Sprint(k))))
	}
	return command.CommitCmd{Folder: id.Folder{1}, Origin: command.OriginEdit, Changes: fresh(ops...)}
}

// BenchmarkRollback10000 applies rollbacks that each change 10,000 files.
func BenchmarkRollback10000(b *testing.B) {
	w := newWorld(b)
	var ch []op
	for k := range 10000 {
		ch = append(ch, put(id.Path(fmt.Sprintf("file-%d", k)), command.Base{}, file("x")))
	}
	first := w.commit(nodeA, ch...)
	for k := range ch {
		ch[k].Entry, ch[k].Base = file("y"), w.at(first.Revision)
	}
	w.commit(nodeA, ch...)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		target := w.at(id.Revision(1 + i%2))
		e := w.encode(w.next(nodeA, w.folder), command.RollbackCmd{
			Folder: w.folder, Target: target.Revision, TargetHash: target.Hash,
		})
		if err := w.m.Apply(e.Index, e.Data); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkRollback10 rolls back 10 edits in a folder of 100,000 files.
func BenchmarkRollback10(b *testing.B) {
	w := newWorld(b)
	var all []op
	for i := range 100_000 {
		all = append(all, put(id.Path(fmt.Sprintf("file-%d", i)), command.Base{}, file("x")))
	}
	for ops := range slices.Chunk(all, command.MaxChanges) {
		w.commit(nodeA, ops...)
	}
	var edits []op
	for i := range 10 {
		edits = append(edits, put(all[i*9999].Path, w.head(), file("y")))
	}
	w.commit(nodeA, edits...)
	b.ReportAllocs()
	for b.Loop() {
		b.StopTimer()
		target := w.at(w.head().Revision - 1)
		e := w.encode(w.next(nodeA, w.folder), command.RollbackCmd{
			Folder: w.folder, Target: target.Revision, TargetHash: target.Hash,
		})
		b.StartTimer()
		if err := w.m.Apply(e.Index, e.Data); err != nil {
			b.Fatal(err)
		}
	}
}

// encode returns the log entry of a command that fits in one.
func (w *world) encode(env Envelope, c command.Command) IndexedEntry {
	w.t.Helper()
	out := w.encodeAll(env, c)
	if len(out) != 1 {
		w.t.Fatal(len(out))
	}
	return out[0]
}

// encodeAll returns the log entries of a command without applying them.
func (w *world) encodeAll(env Envelope, c command.Command) (out []IndexedEntry) {
	w.t.Helper()
	body, err := command.Encode(c)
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
// BenchmarkPruneMost prunes most of them.
func BenchmarkPrune(b *testing.B) { benchPrune(b, command.RevisionRange{First: 51, Last: 51}) }

func BenchmarkPruneMost(b *testing.B) { benchPrune(b, command.RevisionRange{First: 3, Last: 100}) }

func benchPrune(b *testing.B, drop command.RevisionRange) {
	w := newWorld(b)
	name := func(i int) id.Path { return id.Path(fmt.Sprintf("d%02d/file-%d", i%100, i)) }
	var first []op
	for i := range 100 {
		first = append(first, put(id.Path(fmt.Sprintf("d%02d", i)), command.Base{}, dir()))
	}
	for i := range 100_000 {
		first = append(first, put(name(i), command.Base{}, file(fmt.Sprint(i))))
	}
	for ops := range slices.Chunk(first, command.MaxChanges) {
		w.commit(nodeA, ops...)
	}
	for r := range 99 {
		var edits []op
		for i := range 1000 {
			edits = append(edits, put(name((r*617+i*97)%100_000), w.head(), file(fmt.Sprint(r, i))))
		}
		w.commit(nodeA, edits...)
	}
	for b.Loop() {
		b.StopTimer()
		m, _ := restored(b, w.db)
		body, err := command.Encode(command.PruneCmd{Folder: w.folder, Drop: []command.RevisionRange{drop}})
		if err != nil {
			b.Fatal(err)
		}
		env := Envelope{Node: nodeB, Session: w.session[nodeB], Lane: w.folder, Sequence: 1}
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
