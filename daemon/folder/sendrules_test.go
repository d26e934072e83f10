package folder

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// waits returns when a wait on the node does, which must not find anything blocked.
func (n *node) waits() {
	n.c.t.Helper()
	within(n.c.t, "a wait on "+n.root, func(ctx context.Context) error {
		_, err := n.engine.Wait(ctx)
		return err
	})
}

// sends returns when the path, new on the node's disk, is in history.
func (n *node) sends(p string) {
	n.c.t.Helper()
	eventually(n.c.t, p+" to be sent", func() error {
		if !n.c.inHead(p) {
			return errors.New(n.state())
		}
		return nil
	})
	n.committed()
}

// TestRulesOnASendingNode: others' rule files are brought to a node that only sends, and
// hold there. What it has of its own goes on being sent.
func TestRulesOnASendingNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 2)
	t.Cleanup(c.close)
	a, b := c.nodes[0], c.nodes[1]
	b.mode = ModeSend
	c.start()
	b.write("old", "1")
	c.settled()
	a.write(ignore.Name, "*.tmp\n")
	a.write("far/"+ignore.Name, "*.key\n")
	a.write("far/theirs", "1")
	a.committed()
	b.caught()
	b.waits()
	b.gone("far")
	b.write("new.tmp", "1")
	b.write("far/new.key", "1") // the rules of this directory come when it is made
	b.write("far/new", "1")
	b.write("new", "1")
	b.sends("new")
	b.sends("far/new")
	b.gone("far/theirs")
	a.write(ignore.Name, "*.tmp\n*.log\n")
	a.committed()
	b.caught()
	b.waits()
	b.write("new.log", "1")
	b.write("newer", "1")
	b.sends("newer")
	a.follows()     // else it may bring something there meanwhile
	a.remove("far") // with b's file: its rules stay where b's files do
	a.remove(ignore.Name)
	a.committed()
	b.caught()
	b.waits()
	b.restart()
	b.write("newest", "1")
	b.write("far/newest", "1")
	b.sends("newest")
	b.sends("far/newest")
	for _, p := range []string{"new.tmp", "new.log", "far/new.key"} {
		if c.inHead(p) {
			t.Errorf("%s was sent\n%s", p, c.story())
		}
	}
	b.has("far/"+ignore.Name, "*.key\n")
}

// TestForgottenOnASendingNode: what others forgot is let go there too.
func TestForgottenOnASendingNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 2)
	t.Cleanup(c.close)
	a, b := c.nodes[0], c.nodes[1]
	b.mode = ModeSend
	c.start()
	b.write(ignore.Name, "*.tmp\n")
	b.write("x.log", "1")
	b.write("d/"+ignore.Name, "*.old\n")
	b.write("d/x.log", "1")
	c.settled()
	a.write(ignore.Name, "*.tmp\n*.log\n")
	a.remove("d/" + ignore.Name)
	a.committed()
	a.forget("x.log")
	a.forget("d/x.log")
	b.caught()
	b.waits()
	b.write("x.log", "2")
	b.write("new", "1")
	b.sends("new")
	if c.inHead("x.log") || c.inHead("d/x.log") {
		t.Errorf("tracked again\n%s", c.story())
	}
}

// TestForgottenBehindOwnRules: a receiving node whose user changed the rule file says for
// what a forgotten path waits there.
func TestForgottenBehindOwnRules(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.write(ignore.Name, "*.tmp\n")
	a.write("x.log", "1")
	c.settled()
	b.setMode(ModeReceive)
	b.write(ignore.Name, "*.mine\n")
	b.blockedAt(ignore.Name + ": changed")
	a.write(ignore.Name, "*.tmp\n*.log\n")
	a.committed()
	a.forget("x.log")
	b.caught()
	b.blockedAt(ignore.Name+": changed", "x.log: ignore_file_blocked")
	if in, err := b.engine.Info(); err != nil || in.OnDisk != c.head().Revision {
		t.Errorf("revision %d is on the disk (%v), want %d", in.OnDisk, err, c.head().Revision)
	}
	within(t, "revert", func(ctx context.Context) error {
		_, err := b.engine.Revert(ctx, false)
		return err
	})
	c.done()
	b.has("x.log", "1")
	if c.inHead("x.log") {
		t.Errorf("tracked again\n%s", c.story())
	}
}

// TestRulesThatNobodyHas: while nobody online has the content of a new rule file, nothing
// that it may ignore is sent, and status says so.
func TestRulesThatNobodyHas(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	b.write("old", "1")
	c.settled()
	b.set(false, true)
	a.write(ignore.Name, "*.key\n")
	a.committed()
	rules := c.head()
	a.end()
	b.set(false, false)
	b.caught()
	want := func(b Blocked) bool { return b.Path == ignore.Name && b.Reason.Is(reason.IgnoreFileUnavailable) }
	eventually(t, "status to name the rule file", func() error {
		in, err := b.engine.Info()
		if err == nil && !(slices.ContainsFunc(in.Blocked, want) && slices.ContainsFunc(in.Waiting, want)) {
			err = fmt.Errorf("blocked %v, waiting %v", in.Blocked, in.Waiting)
		}
		return err
	})
	b.write("secret.key", "1")
	b.write("new", "1")
	b.committed()
	if c.head() != rules {
		t.Errorf("sent without the rules\n%s", c.story())
	}
	a.start()
	c.settled()
	b.sends("new")
	if _, err := os.Lstat(a.path("secret.key")); err == nil || c.inHead("secret.key") {
		t.Errorf("an ignored file was sent\n%s", c.story())
	}
}
