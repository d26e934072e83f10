package raftnode

import (
	"bytes"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// FuzzRequests checks that every request accepted by checkRequest has contiguous entries and
// decodable configurations.
func FuzzRequests(f *testing.F) {
	add := func(v any) {
		var b bytes.Buffer
		if err := codec.NewEncoder(&b, &codec.MsgpackHandle{}).Encode(v); err != nil {
			f.Fatal(err)
		}
		f.Add(b.Bytes())
	}
	good := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}})
	add(&raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 4, Entries: []*raft.Log{
		{Index: 5, Type: raft.LogConfiguration, Data: good}, {Index: 6, Data: []byte("x")}, {Index: 7, Type: raft.LogNoop},
	}})
	add(&raft.AppendEntriesRequest{Entries: []*raft.Log{nil, {Type: 9}}})
	add(&raft.InstallSnapshotRequest{SnapshotVersion: 1, Configuration: good})
	add(&raft.InstallSnapshotRequest{SnapshotVersion: 1, Configuration: []byte("\xc1")})
	f.Fuzz(func(t *testing.T, b []byte) {
		decode := func(v any) bool { return codec.NewDecoder(bytes.NewReader(b), &codec.MsgpackHandle{}).Decode(v) == nil }
		var a raft.AppendEntriesRequest
		if decode(&a) && checkRequest(&a) == nil {
			a = *skipCompacted(&a, newMemLog(), oneSnapshot{at: 5})
			before := a.PrevLogEntry
			if before == 0 && len(a.Entries) > 0 && a.Entries[0].Index == 6 {
				before = 5 // skipCompacted clears PrevLogEntry at the snapshot boundary
			}
			for i, e := range a.Entries {
				if e.Index != before+1+uint64(i) {
					t.Fatalf("entry %d after %d", e.Index, before)
				}
				if e.Type == raft.LogConfiguration {
					raft.DecodeConfiguration(e.Data)
				}
			}
		}
		var s raft.InstallSnapshotRequest
		if decode(&s) && checkRequest(&s) == nil && s.SnapshotVersion > 0 {
			raft.DecodeConfiguration(s.Configuration)
		}
	})
}
