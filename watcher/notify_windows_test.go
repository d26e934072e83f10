package watcher

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// eventChannel is a sink for a few events.
type eventChannel chan event

func (c eventChannel) event(e event) { c <- e }

func (c eventChannel) overflow() {}

// The loop opens a new entry at once unless a write follows its creation. That would deny the next save to a
// program that moves a new file over the old one.
func TestWriteFollowsFileThatIsMovedIntoPlace(t *testing.T) {
	root := t.TempDir()
	draft, saved, last := filepath.Join(t.TempDir(), "draft"), filepath.Join(root, "saved"), filepath.Join(root, "last")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.WriteFile(draft, []byte("text"), 0o600))
	n, err := newSystemNotifier(root)
	check(err)
	check(n.Add(root))
	events := make(eventChannel, 100)
	var reader sync.WaitGroup
	reader.Go(func() { n.Read(events) })
	defer reader.Wait()
	defer n.Close()

	check(os.Rename(draft, saved))
	check(os.Mkdir(last, 0o700)) // Its event ends the wait if no write follows.
	for e := range events {
		if e == (event{saved, opCreate}) {
			break
		}
	}
	if next := <-events; next != (event{saved, opWrite}) {
		t.Errorf("the creation is followed by %+v", next)
	}
}
