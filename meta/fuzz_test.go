package meta

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func FuzzDecodeCommand(f *testing.F) {
	for _, c := range goldenCommands() {
		b, err := encodeCommand(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	type noOptions struct {
		Op      uint8             `codec:"o"`
		ID      []byte            `codec:"i"`
		Options map[string]string `codec:"p"`
	}
	f.Add(pack([]byte{commandVersion, byte(kindFolder)}, &noOptions{Op: 1, ID: putFixed(id.Folder{1}), Options: map[string]string{}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := decodeCommand(b)
		if err != nil {
			return
		}
		if _, err := prescan(b[2:]); err != nil { // decodeCommand skips this for short input
			t.Fatal(err)
		}
		again, err := encodeCommand(c)
		if err != nil {
			t.Fatal(err)
		}
		d, err := decodeCommand(again)
		if err != nil || !reflect.DeepEqual(c, d) {
			t.Fatalf("%v\n%+v\n%+v", err, c, d)
		}
	})
}

func FuzzBody(f *testing.F) {
	for _, c := range goldenCommands() {
		b, err := EncodeCommand(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b.bytes())
		f.Add(append([]byte{bodyVersion, bodyZstd}, compress(b.bytes()[2:])...))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := decodeBody(b); err == nil && c == nil {
			t.Fatal("no command and no error")
		}
		if body, err := UnmarshalBody(b); err == nil {
			if _, err := UnmarshalBody(body.Marshal()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func FuzzLogEntry(f *testing.F) {
	b, err := EncodeCommand(Session{})
	if err != nil {
		f.Fatal(err)
	}
	es, err := LogEntries(Envelope{Node: nodeA}, b, time.Unix(1, 0))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(es[0])
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := decodeLogEntry(b)
		if err == nil && string(e.encode()) != string(b) {
			t.Fatal("re-encoding the entry changed its bytes")
		}
	})
}

func FuzzVersionRow(f *testing.F) {
	v := version{Version: Version{Path: "a", Revision: 1, Entry: file("x"), From: "b", To: "c"}, moved: true, unseen: true}
	f.Add(v.encode())
	f.Add(version{Version: Version{Entry: link("x")}}.encode())
	f.Add(version{}.encode())
	f.Add(version{gap: true, discontinuous: true, gapStart: 1, wasDir: 0o701}.encode())
	f.Add(v.hide().encode())
	f.Add(version{Version: Version{Entry: link("x")}}.hide().encode())
	f.Add([]byte("\x01X\x00000\x00\x00")) // an Absent entry with an empty target
	f.Add(version{gap: true, Version: Version{Revision: 1}, gapMoveFrom: "b", gapMoveRev: 1}.encode())
	f.Add([]byte("\x02\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00")) // a pruned move with an empty source
	f.Fuzz(func(t *testing.T, b []byte) {
		v, err := decodeVersion("a", 1, b)
		if err != nil {
			return
		}
		w, err := decodeVersion("a", 1, v.encode())
		if err != nil || v != w {
			t.Fatalf("%v\n%+v\n%+v", err, v, w)
		}
	})
}

func FuzzRows(f *testing.F) {
	f.Add(packRow(Commit{Node: nodeA, Message: "m", Changes: 3}.row()))
	f.Add(packRow(Conflict{Path: "a", CopyPath: "b", Kind: ConflictKinds, State: ConflictOpen}.row()))
	f.Add(packRow(outcome{Outcome: Outcome{Kind: Accepted, Changes: []ChangeOutcome{{Proposed: "a", Path: "b"}}}}.row()))
	f.Add(packRow(&rowOutcomePage{changeRows([]ChangeOutcome{{Proposed: "a", Path: "b"}})}))
	f.Add(packRow(Folder{Name: "n", Options: map[string]string{"a": "b"}}.row()))
	f.Add(packRow(&rowState{Revision: 9, Files: 2}))
	f.Add(packRow(&rowPruned{Ranges: packRanges(prunedSet{{2, 3}, {7, 7}}), Pending: []uint64{2, 5}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = decodeCommit(nodeFolder, 1, b)
		_, _ = decodeConflict(nodeFolder, 1, b)
		_, _ = decodeOutcome(1, b)
		if page := new(rowOutcomePage); unpackRow(b, page) == nil {
			_, _ = appendChanges(nil, page.Changes)
		}
		_, _ = decodeFolder(nodeFolder, b)
		_, _ = decodeNode(b)
		_, _ = decodeTag(nodeFolder, "t", b)
		for _, v := range []any{new(rowState), new(rowLane), new(rowCluster), new(rowSession)} {
			_ = unpackRow(b, v)
		}
		if w := new(rowPruned); unpackRow(b, w) == nil {
			if d, err := unpackRanges(w.Ranges); err == nil && len(d) > 0 && !slices.Equal(packRanges(d), w.Ranges) {
				t.Fatalf("%v decodes to %v, which encodes differently", w.Ranges, d)
			}
		}
	})
}

var nodeFolder = [16]byte{1}

// encode returns the version's row value.
func (v version) encode() []byte { return v.appendRow(nil) }
