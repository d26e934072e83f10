package folder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// cutOff makes two nodes that have a file f. The second one is cut off then, and has queued the steps.
func cutOff(t *testing.T, steps ...step) *cluster {
	t.Helper()
	c := startCluster(t, 2)
	c.nodes[0].write("f", "0")
	c.settled()
	b := c.nodes[1]
	b.set(true, false)
	for _, do := range steps {
		do(b)
		b.captured()
	}
	return c
}

// TestRefusedInTheMiddle: several versions of a file were queued, one upon the other, and the cluster
// refuses one of them. All are in history in the end, and the newest is on the disks unless it was
// deleted.
func TestRefusedInTheMiddle(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	edit := func(text string) step { return func(n *node) { n.write("f", text) } }
	for _, k := range []struct {
		name  string
		steps []step
		texts []string
		gone  bool
	}{
		{"edits", []step{edit("1"), edit("2"), edit("3")}, []string{"1", "2", "3"}, false},
		{"edits of a new file", []step{func(n *node) { n.write("g", "1") }, func(n *node) { n.write("g", "2") }, func(n *node) { n.write("g", "3") }},
			[]string{"1", "2", "3"}, false},
		{"renamed between", []step{edit("1"), func(n *node) { n.rename("f", "g") }, func(n *node) { n.write("g", "2") }},
			[]string{"1", "2"}, false},
		{"renamed last", []step{edit("1"), edit("2"), func(n *node) { n.rename("f", "g") }}, []string{"1", "2"}, false},
		{"deleted last", []step{edit("1"), edit("2"), func(n *node) { n.remove("f") }}, []string{"1", "2"}, true},
		{"deleted between", []step{edit("1"), func(n *node) { n.remove("f") }, edit("2")}, []string{"1", "2"}, false},
	} {
		for at := range k.steps {
			t.Run(fmt.Sprintf("%s/%d", k.name, at+1), func(t *testing.T) {
				t.Parallel()
				c := cutOff(t, k.steps...)
				a, b := c.nodes[0], c.nodes[1]
				c.refuseAfter(b, at)
				b.set(false, false)
				c.done()
				for _, text := range k.texts {
					c.inHistory(text)
				}
				if !k.gone {
					a.holdsText(k.texts[len(k.texts)-1])
				}
			})
		}
	}
}

// TestRefusedOnceItOnlyReceives: what a node had queued before it was set to receive only is proposed
// again like any.
func TestRefusedOnceItOnlyReceives(t *testing.T) {
	t.Parallel()
	c := cutOff(t, func(n *node) { n.write("f", "1") }, func(n *node) { n.write("f", "2") })
	b := c.nodes[1]
	b.setMode(ModeReceive)
	c.refuseNext(b)
	b.set(false, false)
	c.settled()
	c.inHistory("1")
	c.inHistory("2")
}

// refuseAfter is refuseNext for the commit after so many others.
func (c *cluster) refuseAfter(n *node, others int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refuse, c.spared = n.id, others
}

// TestRefusedAgainAndAgain: the cluster refuses what a node sends for a while. No version is given up
// for that, those of files that are gone included.
func TestRefusedAgainAndAgain(t *testing.T) {
	t.Parallel()
	c := cutOff(t,
		func(n *node) { n.write("f", "1") }, func(n *node) { n.write("f", "2") },
		func(n *node) { n.write("g", "3") }, func(n *node) { n.remove("g") },
	)
	b := c.nodes[1]
	c.refuseMany(b, 13)
	b.set(false, false)
	c.done()
	for _, text := range []string{"1", "2", "3"} {
		c.inHistory(text)
	}
}

// TestRefusedForGood: the cluster never takes a proposal, for one of its changes is not valid. What it
// has besides stays in the queue, over a restart too, and people are told.
func TestRefusedForGood(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	a := c.nodes[0]
	a.engine.mu.Lock()
	p := &proposal{}
	a.engine.begin(p)
	for path, target := range map[id.Path]string{"gone": "there", "not valid": ""} {
		p.changes.puts = append(p.changes.puts, meta.Change{Op: meta.OpPut, Path: path, Entry: meta.Entry{Kind: meta.Symlink, Target: target}, Mask: meta.FieldsAll})
	}
	err := a.engine.send(p, nil)
	a.engine.mu.Unlock()
	c.ok(err)
	for range 2 {
		within(t, "Wait to say that the path is blocked", func(ctx context.Context) error {
			_, err := a.engine.Wait(ctx)
			if _, is := errors.AsType[*BlockedError](err); !is {
				return fmt.Errorf("it says %v", err)
			}
			return nil
		})
		queued := 0
		c.ok(a.local.Queue(c.folder, 1, func(it local.Item) error {
			if bytes.Contains(it.Body, []byte("there")) {
				queued++
			}
			return nil
		}))
		if queued != 1 {
			t.Errorf("it is queued %d times", queued)
		}
		a.restart()
	}
}

// TestRefusedBeforeItIsPacked: a large file's version is refused while its bytes are in the user's
// file alone.
func TestRefusedBeforeItIsPacked(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	c := startCluster(t, 1)
	a := c.nodes[0]
	a.set(true, false)
	a.write("f", "large")
	c.ok(os.Truncate(a.path("f"), chunks.LocateBytes))
	a.captured()
	c.refuseMany(a, 2)
	a.set(false, false)
	c.settled()
	c.inHistory("large" + strings.Repeat("\x00", chunks.LocateBytes-len("large")))
}

// refuseMany is refuseNext for so many commits.
func (c *cluster) refuseMany(n *node, commits int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refuse, c.more = n.id, commits-1
}
