package meta

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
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

func FuzzRows(f *testing.F) {
	f.Add(packRow(Commit{Node: nodeA, Message: "m", Changes: 3}.row()))
	f.Add(packRow(Conflict{ID: entry.ID{1}, CopyID: entry.ID{2}, Kind: ConflictKinds, State: ConflictOpen}.row()))
	f.Add(packRow(Outcome{Kind: Accepted, Revision: 2}.row()))
	f.Add(packRow(Folder{Name: "n", Options: map[string]string{"a": "b"}}.row()))
	f.Add(packRow(&rowState{Revision: 9, Files: 2}))
	f.Add(packRow(&rowPruned{Ranges: packRanges(prunedSet{{2, 3}, {7, 7}}), Pending: []uint64{2, 5}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = decodeCommit(nodeFolder, 1, b)
		_, _ = decodeConflict(nodeFolder, 1, b)
		_, _ = decodeFolder(nodeFolder, b)
		_, _ = decodeNode(b)
		_, _ = decodeTag(nodeFolder, "t", b)
		for _, v := range []any{new(rowState), new(rowLane), new(rowOutcome), new(rowCluster), new(rowSession)} {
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
