package alerts

import (
	"context"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/store"
)

func TestShareAndRewriteByGuest(t *testing.T) {
	w := newWorld(t)
	w.open()
	save := w.AddGuest("bob")
	w.expect("`lockstep share rm docs bob`")
	save.Changes = w.Plan(func(e *pathedit.Editor) {
		for _, name := range each(0, 40, "#") {
			e.Move(id.Path("d/"+name), id.Path("d/"+name+".locked"))
		}
	}).Changes
	w.DoInCluster(save)
	w.DoInCluster(command.ShareCmd{Op: command.ShareRevoke, ID: save.Share})
	w.expect("that has since been undone", `"bob" rewrote or renamed 40`)
}

func TestDeletionByGuest(t *testing.T) {
	w := newWorld(t)
	save := w.AddGuest("bob")
	w.open()
	save.Changes = w.Plan(func(e *pathedit.Editor) {
		for _, name := range each(0, 40, "#") {
			e.Remove(id.Path("d/" + name))
		}
	}).Changes
	w.DoInCluster(save)
	w.expect(`"bob" deleted or changed 40`)
}

func TestShareInSnapshot(t *testing.T) {
	w := newWorld(t)
	w.AddGuest("old")
	v := w.Machine.View()
	defer v.Close()
	before, err := takeInventory(v)
	w.must(err)
	w.AddGuest("bob")
	w.open()
	w.service.beforeSnapshot = before
	w.Machine.AfterSnapshot()
	w.expect(`"a" shared the folder docs with "bob"`)
}

// stop does what the service does when the node stops.
func (w *world) stop() {
	ctx, cancel := context.WithCancel(w.T.Context())
	cancel()
	w.must(w.service.Run(ctx))
}

func TestRejoinReportsOnlyWhatIsNew(t *testing.T) {
	w := newWorld(t)
	w.DoInCluster(command.NodeCmd{Op: command.NodeSetServer, Record: command.NodeRecord{ID: w.Self, Server: true}})
	w.AddGuest("old")
	w.serveOnC("https://a.example.org")
	w.DoInCluster(serving(w.Self, "https://b.example.org"))
	w.open()
	w.stop()

	empty, err := store.Open(t.TempDir(), store.Options{})
	w.must(err)
	defer empty.Close()
	rejoined := newWorldWithoutOthers(t)
	rejoined.dir = w.dir
	rejoined.Machine, err = meta.NewStateMachine(empty, nil)
	w.must(err)
	rejoined.open()
	rejoined.stop() // A restart before the snapshot arrives must not make it forget.
	rejoined.open()

	w.AddGuest("bob")
	w.DoInCluster(command.NodeCmd{Op: command.NodeSetServer, Record: command.NodeRecord{ID: nodeC, Server: true}})
	rejoined.install(w.Fixture)
	rejoined.expect(`"c" became a server`, `"a" shared the folder docs with "bob"`)
}

func TestLoginsAndLinksShareOneAlert(t *testing.T) {
	w := newWorld(t)
	w.open()
	add := func(kind command.ShareKind, name string) command.ShareID {
		secret := id.Sum([]byte(name))
		share := command.ShareID(secret[:])
		w.DoInCluster(command.ShareCmd{
			Op: command.ShareAdd, ID: share, Kind: kind, Folder: w.Folder, Name: name, Invitation: secret,
			Guest: id.Node(secret[:]),
		})
		return share
	}
	w.DoInCluster(command.ShareCmd{Op: command.ShareRevoke, ID: add(command.ShareLink, "first")})
	w.expect("revoked, but may have been used")
	add(command.ShareLogin, "phone")
	w.DoInCluster(command.ShareCmd{Op: command.ShareRevoke, ID: add(command.ShareLink, "last")})
	w.expect(`added 3 logins or links to the folder docs, the last of them "last"`)
	w.expect("`lockstep share ls docs`") // One of them still works.
}

func TestAlertOffersOnlyItsOwnDevice(t *testing.T) {
	w := newWorld(t)
	w.open()
	add := func(n byte) {
		w.DoInCluster(command.ShareCmd{
			Op: command.DeviceAdd, ID: command.ShareID{n}, Name: "phone", Invitation: id.Digest{n},
			Grants: []command.Grant{{Folder: w.Folder}},
		})
		w.DoInCluster(command.ShareCmd{Op: command.DevicePair, Invitation: id.Digest{n}, Secret: id.Digest{n, n}})
	}
	add(1)
	w.expect("`lockstep device rm phone`")
	first := w.service.List()[0].Shares
	w.DoInCluster(command.ShareCmd{Op: command.DeviceRevoke, ID: command.ShareID{1}})
	w.expect("revoked, but may have been used")
	add(2)
	second := w.service.List()[0].Shares
	if len(first) != 1 || len(second) != 1 || first[0].ID == second[0].ID {
		t.Errorf("the alert offers %v and then %v", first, second)
	}
}

func TestLinkByDevice(t *testing.T) {
	w := newWorld(t)
	phone := command.ShareID{1}
	w.DoInCluster(command.ShareCmd{
		Op: command.DeviceAdd, ID: phone, Name: "phone", Invitation: id.Digest{1},
		Grants: []command.Grant{{Folder: w.Folder}},
	})
	w.DoInCluster(command.ShareCmd{Op: command.DevicePair, Invitation: id.Digest{1}, Secret: id.Digest{2}})
	w.open()
	w.DoInCluster(command.ShareCmd{
		Op: command.ShareAdd, ID: command.ShareID{3}, Kind: command.ShareLink, Folder: w.Folder, Name: "link",
		Invitation: id.Digest{3}, Guest: id.Node{3, 3}, Maker: phone,
	})
	w.expect(`the device "phone" (through "a") shared "link" from docs with a link`)
}
