package raftnode

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/testutil/lossydisk"
)

// An entry that exists only in the page cache must not be treated as durable.
func TestOpenBypassesPageCache(t *testing.T) {
	d := lossydisk.New(t)
	path, data := filepath.Join(d.Dir, "log"), bytes.Repeat([]byte("an entry that the disk has lost "), 100)
	b, err := openBolt(path, 0, quiet)
	if err != nil {
		t.Fatal(err)
	}
	err = b.StoreLogs([]*raft.Log{{Index: 1, Term: 1, Data: data}})
	if err := errors.Join(err, b.Close()); err != nil {
		t.Fatal(err)
	}
	d.Lose(data)
	if b, err = openBolt(path, 0, quiet); err == nil {
		t.Error("openBolt accepted a log with an entry that never reached the disk")
		_ = b.Close()
	} else if !errors.Is(err, ErrLogDamaged) {
		t.Error(err)
	}
}
