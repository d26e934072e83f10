//go:build unix

package kv

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Pebble would retry the flush for ever, so the daemon would spin and never stop.
func TestRemovedDirectoryIsFatal(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	fatal := make(chan error, 1)
	d, err := Open(dir, Options{NoWAL: true, Fatal: func(err error) {
		select {
		case fatal <- err:
		default:
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	b := d.NewBatch()
	b.Set([]byte("key"), []byte("value"))
	if err := b.Commit(false); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	go func() { _ = d.Flush() }() // It never returns, so the store stays open.
	select {
	case err := <-fatal:
		if !errors.Is(err, ErrRemoved) {
			t.Fatalf("got %v, want ErrRemoved", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the store keeps retrying")
	}
}
