package format1

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// The tests with the homes that the old program wrote are in package cli.

func FuzzDecodeChange(f *testing.F) {
	f.Add([]byte("\x01\x14\x02\x00\x00\x00\x01a"))
	f.Add([]byte("\x02\x40\x00\x02\x01\x00\x01\x01a\x00\x00\x00\x01b"))
	f.Fuzz(func(t *testing.T, b []byte) {
		x, ok := decodeChange(b, &meta.Commit{Revision: 2})
		if ok && (x.state == entry.Deleted) != (x.Kind == entry.Absent) {
			t.Errorf("state %d with kind %s", x.state, x.Kind)
		}
	})
}

func FuzzDecodeRows(f *testing.F) {
	f.Add([]byte("members"), []byte(`{"nodes":[]}`))
	f.Add(append(make([]byte, len(id.Folder{})), "dir\x00name"...), []byte("{}"))
	f.Add([]byte("committed"), []byte("\x01\x81\xa1l\x01"))
	f.Fuzz(func(t *testing.T, k, v []byte) {
		l := localState{folders: map[id.Folder]*folderState{{}: {}}}
		for _, kind := range []byte(localRows) {
			_ = l.decodeRow(append([]byte{kind}, k...), v)
		}
		if r, err := decodeMap(v); err == nil && r == nil {
			t.Error("the row cannot be edited")
		}
	})
}

func FuzzDecodeProposal(f *testing.F) {
	f.Add([]byte("\x01\x00\x01\x02\x81\xa1c\x91\x82\xa1o\x02\xa1p\xc4\x01a"))
	f.Add([]byte("\x01\x01\x28\xb5\x2f\xfd"))
	f.Fuzz(func(t *testing.T, body []byte) {
		hash := id.Sum(body)
		kind, commit, err := decodeProposal(append(hash[:], body...))
		if err == nil && kind != kindCommit && len(commit.Changes) > 0 {
			t.Errorf("a command of kind %d has changes", kind)
		}
	})
}
