package history

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// A carried save is shown under its author, and keeps its name when it is committed under another
// sequence number. Its copy in the queue is then ignored.
func TestCarriedSave(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	defer fx.Close()
	_, laptop := historytest.Key("laptop")
	env := meta.Envelope{Node: fx.Self, Session: fx.Session, Sequence: 2}
	fx.Apply(env, command.InviteCmd{Op: command.InviteAdd, Hash: id.Digest{1}})
	env.Sequence++
	fx.Apply(env, command.NodeCmd{
		Op: command.NodeAdmit, Invite: id.Digest{1}, Record: command.NodeRecord{ID: laptop, Name: "laptop"},
	})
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

// A conflict copy is provisional until the save that causes it is committed.
func TestProvisionalConflictCopy(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	defer fx.Close()
	fx.Commit("put edited x")
	saved := fx.Now.Add(time.Minute)
	var first, second []command.CommitCmd
	for _, p := range []id.Path{"edited", "created"} {
		first = append(first, fx.save(p, 7, saved))
		second = append(second, fx.save(p, 8, saved))
	}
	queue := slices.Concat(first, second)
	for i, save := range queue {
		fx.Enqueue(id.Sequence(2+i), save)
	}
	fx.checkProvisional(2)

	for _, save := range queue[:3] {
		fx.Do(save)
	}
	fx.checkProvisional(1)
}

// checkProvisional checks how many paths each kind of listing marks, and that they are conflict copies.
func (fx *fixture) checkProvisional(want int) {
	fx.T.Helper()
	marked := map[string]int{}
	note := func(listing, path string, provisional bool) {
		if !provisional {
			return
		}
		marked[listing]++
		if !strings.Contains(path, "(conflict ") {
			fx.T.Errorf("%s marks %q as provisional", listing, path)
		}
	}
	page, err := fx.List(fx.T.Context(), api.ListRequest{Target: docs("")})
	if err != nil {
		fx.T.Fatal(err)
	}
	for _, e := range page.List {
		note("files", e.Path, e.Provisional)
	}
	for _, e := range fx.entries(api.LogRequest{Target: docs(""), Match: []api.RawPath{"*"}}) {
		note("versions", e.Version.Path, e.Version.Provisional)
	}
	for _, e := range fx.entries(api.LogRequest{Target: docs(""), Sample: 5}) {
		for _, x := range e.Commit.Sample {
			note("revisions", x.Path, x.New.Provisional)
		}
	}
	if !maps.Equal(marked, map[string]int{"files": want, "versions": want, "revisions": want}) {
		fx.T.Errorf("provisional paths: %v, want %d of each", marked, want)
	}
}
