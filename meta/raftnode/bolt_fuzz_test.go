package raftnode

import (
	"bytes"
	"errors"
	"hash/fnv"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// FuzzWalkBolt overwrites part of a valid log file and checks that walkBolt does not panic. It
// repairs the meta page checksums so that the walk gets past them.
func FuzzWalkBolt(f *testing.F) {
	path := filepath.Join(f.TempDir(), "log")
	l, err := openBolt(path, 0, quiet)
	if err != nil {
		f.Fatal(err)
	}
	for i := uint64(1); i <= 40 && err == nil; i++ {
		err = l.StoreLogs([]*raft.Log{{Index: i, Term: 7, Data: bytes.Repeat([]byte{byte(i)}, 300)}})
	}
	if err := errors.Join(err, l.Close()); err != nil {
		f.Fatal(err)
	}
	intact, err := os.ReadFile(path)
	if err != nil {
		f.Fatal(err)
	}
	if err := walkBolt(bytes.NewReader(intact), int64(len(intact))); err != nil {
		f.Fatal(err)
	}
	pageSize := int(order.Uint32(intact[boltHeader+8:]))
	f.Add(uint32(0), []byte{})
	f.Add(uint32(boltHeader+16), []byte{3}) // root page number
	for page := range uint32(len(intact) / pageSize) {
		f.Add(page*uint32(pageSize)+8, []byte{boltBranch, 0, 1, 0}) // page flags and element count
	}
	f.Fuzz(func(t *testing.T, at uint32, b []byte) {
		bad := bytes.Clone(intact)
		copy(bad[int(at)%len(bad):], b)
		for i := range 2 {
			m := bad[i*pageSize+boltHeader:][:boltMeta]
			sum := fnv.New64a()
			_, _ = sum.Write(m[:boltMeta-8])
			order.PutUint64(m[boltMeta-8:], sum.Sum64())
		}
		_ = walkBolt(bytes.NewReader(bad), int64(len(bad)))
	})
}
