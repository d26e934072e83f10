package meta

import (
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func FuzzLogEntry(f *testing.F) {
	b, err := command.Encode(command.Session{})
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
	f.Add(packRow(Conflict{
		ID: entry.ID{1}, CopyID: entry.ID{2}, Kind: command.ConflictKinds, State: ConflictOpen,
	}.row()))
	f.Add(packRow(Outcome{Kind: Accepted, Revision: 2}.row()))
	f.Add(packRow(Folder{Name: "n", Options: map[string]string{"a": "b"}}.row()))
	f.Add(packRow(&rowState{Revision: 9, Files: 2}))
	f.Add(packRow(&rowPruned{
		Ranges: packRanges(prunedSet{{First: 2, Last: 3}, {First: 7, Last: 7}}), Pending: []uint64{2, 5},
	}))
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
