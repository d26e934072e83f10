package raftnode

import (
	"bytes"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// requestOf returns an empty request for a request type byte.
func requestOf(kind byte) any {
	return []any{
		&raft.AppendEntriesRequest{}, &raft.RequestVoteRequest{}, &raft.InstallSnapshotRequest{},
		&raft.TimeoutNowRequest{}, &raft.RequestPreVoteRequest{},
	}[kind]
}

// FuzzBounds checks that the validator's result does not depend on how its input is split, and
// that it finds the same end of a request as Raft's decoder.
func FuzzBounds(f *testing.F) {
	for _, m := range validRequests() {
		if len(m) < 1<<10 {
			f.Add(m, uint16(7))
		}
	}
	for _, m := range hostileRequests() {
		f.Add(m[:min(len(m), 1<<10)], uint16(3))
	}
	f.Add([]byte("\x02\x81\xaaAAAAA0"), uint16(8)) // an invalid key split across reads
	f.Fuzz(func(t *testing.T, p []byte, cut uint16) {
		good, bad := newStreamValidator(false).check(p)
		b, end := newStreamValidator(false), 0
		at := min(int(cut), len(p))
		n, err := b.check(p[:at])
		if err == nil {
			var m int
			m, err = b.check(p[at:])
			n += m
		}
		if n != good || (err == nil) != (bad == nil) {
			t.Fatalf("check(whole) = %d, %v; check(split at %d) = %d, %v", good, bad, at, n, err)
		}

		b = newStreamValidator(false)
		for end < good && (end == 0 || b.started) {
			if _, err := b.check(p[end : end+1]); err != nil {
				t.Fatal(err)
			}
			end++
		}
		if end == 0 || b.started {
			return // incomplete request
		}
		r, req := bytes.NewReader(p[1:]), requestOf(p[0])
		if codec.NewDecoder(r, &codec.MsgpackHandle{}).Decode(req) != nil {
			return // the transport would close the connection
		}
		if got := len(p) - r.Len(); got != end {
			t.Fatalf("decoder stopped at byte %d, validator at %d", got, end)
		}
		if s, ok := req.(*raft.InstallSnapshotRequest); ok && max(0, s.Size) != max(0, b.snapshot) {
			t.Fatalf("decoder read snapshot size %d, validator %d", s.Size, b.snapshot)
		}
	})
}
