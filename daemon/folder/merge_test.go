package folder

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// mergeCluster starts a cluster that merges texts, and may have more options.
func mergeCluster(t *testing.T, n int, more ...string) *cluster {
	t.Helper()
	o := map[string]string{meta.OptionMerge: meta.MergeText}
	for _, kv := range more {
		k, v, _ := strings.Cut(kv, "=")
		o[k] = v
	}
	c := newCluster(t, t.TempDir(), n, o)
	t.Cleanup(c.close)
	return c.start()
}

const poem = "one\n\ntwo\n\nthree\n\nfour\n"

// with is the poem with some of its lines changed, "two=2" say.
func with(changes ...string) string {
	out := poem
	for _, c := range changes {
		from, to, _ := strings.Cut(c, "=")
		out = strings.Replace(out, from+"\n", to+"\n", 1)
	}
	return out
}

// merged waits until no conflict is open and every disk has just that file.
func (c *cluster) merged(text string) {
	c.t.Helper()
	eventually(c.t, "the merge", func() error {
		for _, n := range c.nodes {
			if b, err := os.ReadFile(n.path("f")); err != nil || string(b) != text {
				return fmt.Errorf("f contains %q", b)
			}
		}
		return nil
	})
	c.done()
	c.conflicts(0)
	for _, n := range c.nodes {
		n.has("f", text)
		if d := n.disk(); len(d) != 1 {
			c.t.Fatalf("more than one file:\n%s\n%s", renderTree(d), c.story())
		}
	}
}

// clashing makes what nodes wrote while they were cut off from the first, which wrote
// too, a conflict each.
func (c *cluster) clashing(first string, others ...string) {
	c.t.Helper()
	a := c.nodes[0]
	a.write("f", poem)
	c.settled()
	for i, text := range others {
		n := c.nodes[i+1]
		n.set(true, false)
		n.write("f", text)
		n.captured()
	}
	a.write("f", first)
	a.committed()
}

// TestMergeTexts: edits of different lines become one file on every disk, whether the
// loser has a copy or not; all versions are in history.
func TestMergeTexts(t *testing.T) {
	t.Parallel()
	for _, conflicts := range []string{"copy", "history"} {
		t.Run(conflicts, func(t *testing.T) {
			t.Parallel()
			c := mergeCluster(t, 3, "conflicts="+conflicts)
			c.clashing(with("one=1"), with("four=4"))
			c.nodes[1].chmod("f", 0o755)
			c.nodes[1].captured()
			c.nodes[1].set(false, false)
			c.merged(with("one=1", "four=4"))
			for _, text := range []string{poem, with("one=1"), with("four=4")} {
				c.inHistory(text)
			}
			v := c.leader.View()
			defer v.Close()
			x, _, err := v.Conflict(c.folder, 1)
			c.ok(err)
			made, _, err := v.Commit(c.folder, x.ResolvedAt)
			c.ok(err)
			if x.Resolution != "merge" || made.Origin != meta.OriginMerge || made.Node != c.nodes[1].id {
				t.Errorf("%+v %+v", x, made)
			}
			if d := c.nodes[0].disk()["f"]; !strings.Contains(d, "755") {
				t.Errorf("the mode that one side changed is lost: %s", d)
			}
		})
	}
}

// TestMergeThree: each of two nodes that were away merges its own version.
func TestMergeThree(t *testing.T) {
	t.Parallel()
	c := mergeCluster(t, 3)
	c.clashing(with("one=1"), with("three=3"), with("four=4", "two=2"))
	c.nodes[1].set(false, false)
	c.nodes[2].set(false, false)
	// Two and three have a line between them, three and four too.
	c.merged(with("one=1", "two=2", "three=3", "four=4"))
}

// TestMergeLeft: what is no merge of two edits by line stays a conflict.
func TestMergeLeft(t *testing.T) {
	t.Parallel()
	for name, texts := range map[string][2]string{
		"the same line":  {with("one=1"), with("one=I")},
		"adjacent lines": {with("one=1"), strings.Replace(poem, "\n\n", "\n-\n", 1)},
		"no text":        {with("one=1"), with("four=4\x00")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := mergeCluster(t, 2)
			a, b := c.nodes[0], c.nodes[1]
			c.clashing(texts[0], texts[1])
			c.done()
			c.conflicts(1)
			a.has("f", texts[0])
			a.has("f (conflict n2 r3)", texts[1])
			// People's steps towards a solution are none, also after a restart.
			a.write("f", poem+"more\n")
			c.done()
			b.restart()
			c.done()
			c.conflicts(1)
			a.has("f", poem+"more\n")
		})
	}
}

// TestMergeNotARollback: who takes his own edit back does not want the other's instead.
func TestMergeNotARollback(t *testing.T) {
	c := mergeCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	c.clashing(with("one=1"), with("four=4"))
	base := c.at(1)
	reached := make(chan struct{})
	onceAt(t, "folder/merging", func() { // b is killed there
		b.set(true, false)
		close(reached)
	})
	b.set(false, false)
	<-reached
	c.submit(a, meta.RollbackCmd{Folder: c.folder, Path: "f", Target: base.Revision, TargetHash: base.Hash})
	b.set(false, false)
	c.done()
	b.restart()
	c.done()
	c.conflicts(1)
	a.has("f", poem)
}

// at is the base of a revision.
func (c *cluster) at(r id.Revision) meta.Base {
	c.t.Helper()
	v := c.leader.View()
	defer v.Close()
	m, _, err := v.Commit(c.folder, r)
	c.ok(err)
	return m.Base()
}

// TestMergeKilled: the author ends between the merge and its proposal, or before it hears
// of its outcome. It goes on at its next start.
func TestMergeKilled(t *testing.T) {
	for _, sent := range []bool{false, true} {
		c := mergeCluster(t, 2)
		b := c.nodes[1]
		c.clashing(with("one=1"), with("four=4"))
		reached := make(chan struct{})
		onceAt(t, "folder/merging", func() {
			b.set(!sent, sent)
			close(reached)
			if !sent {
				failpoint.Set("folder/merging", func() error { return failpoint.ErrInjected })
			}
		})
		b.set(false, false)
		<-reached
		b.restart()
		failpoint.Set("folder/merging", nil)
		b.restart()
		b.set(false, false)
		c.merged(with("one=1", "four=4"))
	}
}

// TestMergeMeanwhile: the other side goes on while the merge is proposed. That is refused,
// and made again of the newer versions.
func TestMergeMeanwhile(t *testing.T) {
	c := mergeCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	c.clashing(with("one=1"), with("four=4"))
	onceAt(t, "folder/merging", func() {
		a.write("f", with("one=1", "two=2"))
		a.committed()
	})
	b.set(false, false)
	c.merged(with("one=1", "two=2", "four=4"))
	c.inHistory(with("one=1", "two=2"))
}

// TestMergeAfterTheDisk: while a program of the losing node has the file open, its disk
// holds the version that lost, and what is written there goes the way of that. The merge
// waits for it, else the copy would come back with it.
func TestMergeAfterTheDisk(t *testing.T) {
	t.Parallel()
	c := mergeCluster(t, 2)
	b := c.nodes[1]
	c.clashing(with("one=1"), with("four=4"))
	open, err := os.OpenFile(b.path("f"), os.O_WRONLY|os.O_APPEND, 0)
	c.ok(err)
	b.set(false, false)
	within(t, "the file is found busy", func(ctx ctxt) error {
		return b.engine.until(ctx, func() (bool, error) {
			b.engine.st.mu.Lock()
			defer b.engine.st.mu.Unlock()
			return !b.engine.st.later["f"].at.IsZero(), nil
		})
	})
	c.mergersRest()
	c.conflicts(1)
	_, err = open.WriteString("five\n")
	c.ok(err)
	c.ok(open.Close())
	c.merged(with("one=1", "four=4") + "five\n")
	v := c.leader.View()
	defer v.Close()
	c.ok(v.Conflicts(c.folder, func(x meta.Conflict) error {
		if x.State != meta.ConflictResolved {
			t.Errorf("%+v", x)
		}
		return nil
	}))
}
