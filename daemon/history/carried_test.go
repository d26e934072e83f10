package history

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
)

// A carried save is shown under its author, and keeps its name when it is committed under another
// sequence number. Its copy in the queue is then ignored.
func TestCarriedSave(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	defer fx.Close()
	_, laptop := historytest.Key("laptop")
	env := meta.Envelope{Node: fx.Self, Session: fx.Session, Sequence: 2}
	fx.Apply(env, meta.InviteCmd{Op: meta.InviteAdd, Hash: id.Digest{1}})
	env.Sequence++
	fx.Apply(env, meta.NodeCmd{Op: meta.NodeAdmit, Invite: id.Digest{1}, Record: meta.NodeRecord{ID: laptop, Name: "laptop"}})
	if err := fx.Members.Refresh(); err != nil {
		t.Fatal(err)
	}
	fx.Commit("put f x")
	save := historytest.SignedBy("laptop", fx.save("f", 7, fx.Now.Add(time.Minute+time.Second/2)))
	fx.Enqueue(50, save)

	queued, _ := fx.show("", headRev, 0)
	if queued.Node != "laptop" || queued.Carrier != "a" || !api.IsQueued(queued.Revision) {
		t.Fatalf("got %+v, want a queued save by laptop", queued)
	}

	fx.Now = fx.Now.Add(time.Hour)
	fx.Do(save)
	for _, rev := range []api.Rev{headRev, number(queued.Revision)} {
		c, _ := fx.show("", rev, 0)
		if c.Revision != 2 || c.Node != "laptop" || c.Carrier != "a" || c.Queued != "" {
			t.Errorf("%s: got %+v, want revision 2 by laptop", rev.Text, c)
		}
	}
}
