package catchup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
)

// FuzzCatchUpMessages checks that what the decoders accept is safe to hand to Raft.
func FuzzCatchUpMessages(f *testing.F) {
	var entries, snapshot bytes.Buffer
	err := errors.Join(
		binary.Write(&entries, binary.BigEndian, responseHeader{Kind: entriesFollow, Term: 2, Last: 2}),
		writeEntry(&entries, &raft.Log{Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{})}),
		writeEntry(&entries, &raft.Log{Term: 2, Data: []byte("x")}),
		binary.Write(&snapshot, binary.BigEndian, responseHeader{Kind: snapshotFollows, Term: 2, Last: 2}),
		writeSnapshotHeader(&snapshot, &raft.SnapshotMeta{Term: 1, Size: 1}),
	)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(entries.Bytes())
	f.Add(snapshot.Bytes())
	f.Add(Request{After: 1}.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if req, err := decodeRequest(b); err == nil && !bytes.Equal(req.Encode(), b) {
			t.Errorf("%+v does not round-trip", req)
		}
		var h responseHeader
		n, err := binary.Decode(b, binary.BigEndian, &h)
		if err != nil {
			return
		}
		if batch, err := readBatch(bytes.NewReader(b[n:]), h, 0); err == nil {
			if err := raftnet.CheckRequest(&raft.AppendEntriesRequest{Entries: batch}); err != nil || uint64(len(batch)) > h.Last {
				t.Errorf("accepted %d of %d entries: %v", len(batch), h.Last, err)
			}
		}
		if req, err := decodeSnapshotHeader(bytes.NewReader(b[n:]), h); err == nil {
			raft.DecodeConfiguration(req.Configuration) // panics if it is malformed
		}
	})
}
