package folder

import (
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// TestRenamedFromWhatWasDropped: b was off while the revision was dropped from which its user renamed a
// file, and others have had those bytes at the new name, and something newer since. Both are there.
func TestRenamedFromWhatWasDropped(t *testing.T) {
	t.Parallel()
	for name, k := range map[string]struct{ from, to, dir string }{
		"file":      {from: "f", to: "g"},
		"directory": {from: "d/f", to: "e/f", dir: "d"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, t.TempDir(), 2).addDropper().start()
			t.Cleanup(c.close)
			a, b := c.nodes[0], c.nodes[1]
			a.write(k.from, "the old bytes")
			c.settled()
			b.set(true, false)
			a.write(k.to, "the old bytes")
			a.committed()
			last := c.head().Revision // that has what b is about to rename
			if a.remove(k.from); k.dir != "" {
				a.remove(k.dir)
			}
			a.committed()
			a.write(k.to, "newer")
			a.committed()
			c.dropTo(last)
			if k.dir == "" {
				b.rename(k.from, k.to)
			} else {
				b.rename(k.dir, "e")
			}
			b.captured()
			c.done()
			a.has(k.to, "newer")
			copies := 0
			for p, x := range a.disk() {
				if strings.Contains(p, "(conflict ") && strings.Contains(x, `"the old bytes"`) {
					copies++
				}
			}
			if copies != 1 {
				t.Errorf("%d copies of what b renamed\n%s%s", copies, c.story(), renderTree(a.disk()))
			}
		})
	}
}

// dropper is a member that drops revisions, and has no folder.
var dropper = meta.Envelope{Node: id.Node{0xd}, Session: id.Session{1}}

// addDropper admits it, before the nodes start.
func (c *cluster) addDropper() *cluster {
	c.t.Helper()
	v := c.leader.View()
	defer v.Close()
	first, h := meta.Envelope{Node: id.Node{1}, Session: id.Session{1}}, id.Digest{0xd}
	lane, err := v.Lane(first.Node, first.Lane)
	c.ok(err)
	for i, cmd := range []meta.Command{
		meta.FeatureCmd{Level: meta.LevelPrune},
		meta.InviteCmd{Op: meta.InviteAdd, Hash: h, Expires: time.Now().Add(time.Hour)},
		meta.NodeCmd{Op: meta.NodeAdmit, Invite: h, Record: meta.NodeRecord{ID: dropper.Node, Name: "other"}},
	} {
		first.Sequence = lane.Last + 1 + id.Sequence(i)
		c.must(first, cmd)
	}
	c.must(dropper, meta.Session{})
	return c
}

// dropTo drops all revisions up to one, once.
func (c *cluster) dropTo(last id.Revision) {
	c.t.Helper()
	env := dropper
	env.Lane, env.Sequence = c.folder, 1
	c.must(env, meta.PruneCmd{Folder: c.folder, Drop: []meta.RevisionRange{{First: 1, Last: last}}})
}

// TestForgottenWhereItWasDropped: b was off while the folder was rolled back to a revision at which a file
// had been forgotten, and that revision is not there any more when it comes back. It keeps the file; what
// was deleted goes.
func TestForgottenWhereItWasDropped(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 2).addDropper().start()
	t.Cleanup(c.close)
	a, b := c.nodes[0], c.nodes[1]
	a.write("f.log", "1")
	a.write("deleted", "2")
	a.committed()
	tracked := c.head()
	a.remove("deleted")
	a.committed()
	a.write(ignore.Name, "*.log\n")
	a.committed()
	a.forget("f.log")
	c.done()
	gone := c.head()
	a.rollback(tracked)
	c.done()
	b.has("deleted", "2")
	b.set(true, false)
	a.rollback(gone)
	a.committed()
	c.dropTo(gone.Revision)
	c.done()
	b.has("f.log", "1")
	b.gone("deleted")
}
