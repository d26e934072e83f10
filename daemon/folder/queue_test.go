package folder

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// whileCounting returns two nodes, of which a has lost brakeLeast of its files, in old, beside 100 in t. Those
// deletions wait for a count, until a.counts is called.
func whileCounting(t *testing.T) (c *cluster, a, b *node) {
	t.Helper()
	c = newCluster(t, t.TempDir(), 2)
	t.Cleanup(c.close)
	a, b = c.nodes[0], c.nodes[1]
	a.calm = time.Hour
	c.start()
	for i := range brakeLeast {
		a.write(fmt.Sprintf("old/f%d", i), fmt.Sprint("old ", i))
	}
	a.many(100)
	c.settled()
	c.ok(os.Rename(a.path("old"), a.root+"-old"))
	eventually(t, "the deletions to wait", func() error {
		a.engine.mu.Lock()
		defer a.engine.mu.Unlock()
		if a.engine.brake.waits.at.IsZero() {
			return errors.New("they do not yet")
		}
		return nil
	})
	return c, a, b
}

// counts lets the count that deletions wait for come to an end.
func (n *node) counts() {
	n.engine.mu.Lock()
	defer n.engine.mu.Unlock()
	n.engine.calm, n.engine.brake.waits.at = 0, time.Now() // else a slow machine begins to count anew
}

// TestMadeAndRemovedAllTheTime: a program that makes files and removes them again, as a queue does, is no
// mass deletion, however many there were since the first deletion that waited for a count.
func TestMadeAndRemovedAllTheTime(t *testing.T) {
	t.Parallel()
	c, a, b := whileCounting(t)
	for i := range 200 {
		a.write(fmt.Sprintf("queue/f%d", i), fmt.Sprint("queued ", i))
	}
	for i := range 100 { // what is edited meanwhile is there all the same
		a.write(fmt.Sprintf("t/%d/f%d", i%10, i), fmt.Sprint("edited ", i))
	}
	b.comes("t/9/f99", "edited 99")
	for i := range 200 {
		b.comes(fmt.Sprintf("queue/f%d", i), fmt.Sprint("queued ", i))
	}
	a.remove("queue")
	a.counts()
	c.settled()
	b.gone("queue/f0")
	b.gone("old/f0")
	b.has("t/0/f0", "edited 0")
}

// TestQueueInASmallFolder: more goes through the queue within seconds than there is beside it.
func TestQueueInASmallFolder(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.many(50)
	c.settled()
	for round := range 8 {
		for i := range 40 {
			a.write(fmt.Sprintf("queue/%d-%d.part", round, i), fmt.Sprint("queued ", round, i))
			a.rename(fmt.Sprintf("queue/%d-%d.part", round, i), fmt.Sprintf("queue/%d-%d", round, i))
		}
		c.settled()
		for i := range 40 {
			a.remove(fmt.Sprintf("queue/%d-%d", round, i))
		}
		c.settled() // fails where anything is held
	}
	b.gone("queue/7-39")
	b.has("t/0/f0", "text 0")
}

// TestDeletedAfterItWasEdited: what was there when a deletion began counts, though it was edited since.
func TestDeletedAfterItWasEdited(t *testing.T) {
	t.Parallel()
	c, a, b := whileCounting(t)
	for i := range 100 {
		a.write(fmt.Sprintf("t/%d/f%d", i%10, i), fmt.Sprint("edited ", i))
	}
	for i := range 100 {
		b.comes(fmt.Sprintf("t/%d/f%d", i%10, i), fmt.Sprint("edited ", i))
	}
	c.ok(os.Rename(a.path("t"), a.root+"-t"))
	a.counts()
	a.holds(brakeLeast + 100)
}

// TestDeletedWithNewFiles: what was made a moment ago hides no mass deletion.
func TestDeletedWithNewFiles(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	c := startCluster(t, 2)
	a := c.nodes[0]
	a.many(100)
	a.write("t/tmp", "tmp")
	c.settled()
	a.remove("t/tmp")
	c.settled()
	for i := range 300 {
		a.write(fmt.Sprintf("t/new/f%d", i), fmt.Sprint("new ", i))
	}
	c.settled()
	c.ok(os.Rename(a.path("t"), a.root+"-t"))
	a.holds(400)
}

// TestYoung: a file is young for some seconds, or for as long as deletions wait.
func TestYoung(t *testing.T) {
	t.Parallel()
	now := time.Now()
	b := brake{gone: now}
	b.born("new", now.UnixNano())
	b.born("older", now.Add(-brakeWindow).UnixNano())
	b.moved("new", "renamed")
	if b.isYoung("new") || b.isYoung("older") || !b.isYoung("renamed") {
		t.Errorf("young: %v", b.young)
	}
	b.waits = counting{since: now.Add(-time.Minute), at: now}
	if !b.isYoung("older") {
		t.Error("what was made since deletions wait is not young")
	}
	b.waits = counting{}
	if b.grow(); len(b.young) != 1 {
		t.Errorf("remembered: %v", b.young)
	}
	b = brake{}
	if b.born("f", now.UnixNano()); b.isYoung("f") {
		t.Error("young though nothing was deleted")
	}
}
