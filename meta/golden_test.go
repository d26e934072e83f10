package meta

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

func TestGoldenLogEntry(t *testing.T) {
	t.Parallel()
	env := Envelope{Node: nodeA, Session: id.Session{2}, Lane: id.Folder{3}, Sequence: 4}
	b, err := command.Encode(command.TagCmd{Folder: id.Folder{3}, Name: "t", Revision: 1})
	if err != nil {
		t.Fatal(err)
	}
	es, err := LogEntries(env, b, time.Unix(1_800_000_000, 7))
	if err != nil {
		t.Fatal(err)
	}
	golden.Lines(t, "entry.txt", []string{fmt.Sprintf("%x", es[0])})
	e, err := decodeLogEntry(es[0])
	if err != nil || e.env != env || e.time != 1_800_000_000_000_000_007 || e.hash != b.Hash || e.part != 0 || e.parts != 1 || !bytes.Equal(e.data, b.Parts[0]) {
		t.Fatalf("%+v %v", e, err)
	}
}

// TestGoldenStore pins every row and commit hash of a history that uses most features.
func TestGoldenStore(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", command.Base{}, dir()), put("d/f.txt", command.Base{}, file("one")), put("l", command.Base{}, link("d/f.txt")), put("m", command.Base{}, file("two")))
	b := w.head()
	w.commit(nodeA, put("d/f.txt", b, file("two")), mv("m", "n", b))
	w.commit(nodeB, put("d/f.txt", b, file("three")), chmod("m", b, file("two"), 0o600))
	w.commit(nodeC, del("d", b))
	w.must(w.do(nodeA, command.TagCmd{Folder: w.folder, Name: "t", Revision: 2}))
	w.must(w.do(nodeA, command.RollbackCmd{Folder: w.folder, Target: b.Revision, TargetHash: b.Hash}))
	w.must(w.do(nodeA, command.FolderCmd{
		Op: command.FolderSet, ID: w.folder, Options: map[string]string{"owners": "yes", "merge": "none"},
	}))
	// Leave a two-part proposal incomplete.
	part := logEntry{env: w.next(nodeB, w.folder), hash: id.Sum([]byte("part one part two")), parts: 2, data: []byte("part one ")}
	w.index++
	if err := w.m.Apply(w.index, part.encode()); err != nil {
		t.Fatal(err)
	}
	w.checkInvariants()
	lines := strings.Split(strings.TrimSuffix(string(dump(t, w.db)), "\n"), "\n")
	v := w.m.View()
	defer v.Close()
	if err := v.In(w.folder).Commits(99, 1, func(c Commit) error {
		lines = append(lines, fmt.Sprintf("revision %s: effects %s hash %s", c.Revision, c.Effects, c.Hash))
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	golden.Lines(t, "store.txt", lines)
}

// TestGoldenTimes pins the first row of the time index, which appears at revision 64.
func TestGoldenTimes(t *testing.T) {
	t.Parallel()
	db := memDB(t)
	f, tx := id.Folder{1}, newTxn(db, maxBatch)
	for i := range id.Revision(64) {
		tx.set(commitKey(f, i+1), packRow(Commit{Time: time.Unix(int64(1_800_000_000+i%50), 7)}.row()))
		if err := indexTime(tx, f, i+1); err != nil {
			t.Fatal(err)
		}
		tx.endEntry(uint64(i) + 1)
	}
	if err := tx.flush(); err != nil {
		t.Fatal(err)
	}
	var lines []string
	for l := range strings.Lines(string(dump(t, db))) {
		if strings.HasPrefix(l, "74") {
			lines = append(lines, strings.TrimSpace(l))
		}
	}
	golden.Lines(t, "times.txt", lines)
}

func TestNewerFormatStopsTheMachine(t *testing.T) {
	t.Parallel()
	type newCommit struct {
		Folder []byte `codec:"f"`
		Origin uint8  `codec:"o"`
		New    uint8  `codec:"zz"`
	}
	const bodyVersion, bodyPlain, commandVersion, kindCommit = 1, 0, 2, 2
	raw := map[string][]byte{
		"command version": {commandVersion + 1, 1, 0x80},
		"command kind":    {commandVersion, 200, 0x80},
		"field":           wire.Pack([]byte{commandVersion, kindCommit}, &newCommit{make([]byte, 16), 1, 1}),
	}
	for name, c := range raw {
		w := newWorld(t)
		data := append([]byte{bodyVersion, bodyPlain}, c...)
		b := command.Body{Parts: [][]byte{data}, Hash: id.Sum(data)}
		if _, err := LogEntries(w.next(nodeA, w.folder), b, w.now); err == nil {
			t.Errorf("%s: LogEntries succeeded, want an error", name)
		}
		e := logEntry{env: Envelope{Node: nodeA, Session: w.session[nodeA], Lane: w.folder, Sequence: 1}, hash: b.Hash, parts: 1, data: b.Parts[0]}
		err := w.m.Apply(w.index+1, e.encode())
		if err == nil {
			t.Errorf("%s: Apply succeeded, want an error", name)
		}
		if !errors.Is(err, wire.ErrNewer) || errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
		if w.m.AppliedIndex() != w.index {
			t.Errorf("%s: applied index moved", name)
		}
		if err := w.m.Apply(w.index+2, nil); err == nil {
			t.Errorf("%s: Apply succeeded after a fatal error", name)
		}
	}
	w := newWorld(t)
	if err := w.m.Apply(w.index+1, []byte{entryVersion + 1, 0, 0}); !errors.Is(err, wire.ErrNewer) {
		t.Error(err)
	}
}
