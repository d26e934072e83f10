package meta

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// readOnlyFolder is the second folder of the devices in these tests.
var readOnlyFolder = id.Folder{0xd2}

func newDeviceWorld(t *testing.T) *world {
	w := newWorld(t)
	w.must(w.do(nodeA, command.FolderCmd{Op: command.FolderCreate, ID: readOnlyFolder, Name: "second"}))
	return w
}

// deviceCommands returns the commands that add and pair a device.
func (w *world) deviceCommands(name string) (add, pair command.ShareCmd) {
	random := w.invitation(name)
	add = command.ShareCmd{
		Op: command.DeviceAdd, ID: random.ID, Name: name, Label: "Sam’s phone", Invitation: random.Invitation,
		Grants: []command.Grant{{Folder: w.folder, Write: true}, {Folder: readOnlyFolder}},
	}
	return add, command.ShareCmd{Op: command.DevicePair, Invitation: add.Invitation, Secret: id.Sum(add.ID[:])}
}

// pairedDevice returns the shares of a device that nodeC has added.
func (w *world) pairedDevice(name string) (writer, reader Share) {
	w.t.Helper()
	add, pair := w.deviceCommands(name)
	w.must(w.do(nodeC, add))
	w.must(w.do(nodeA, pair))
	v := w.m.View()
	defer v.Close()
	shares, err := v.Shares().OfDevice(add.ID)
	w.ok(err)
	w.equal("shares", len(shares), 2)
	return shares[0], shares[1]
}

func (w *world) linkBy(maker Share, upload bool) command.ShareCmd {
	c := command.ShareCmd{Kind: command.ShareLink, Maker: maker.ID, Write: upload, UploadOnly: upload}
	c = w.withSecret(fmt.Sprint("link-", w.index), c)
	c.Folder = maker.Folder
	return c
}

func (w *world) wantStates(want ShareState, shares ...command.ShareID) {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	all, err := v.Shares().All()
	w.ok(err)
	for _, i := range shares {
		s := w.share(i)
		w.equal("state of "+s.Name, s.State(w.now), want)
		w.equal("listed alike", slices.Contains(all, s), true)
	}
}

func TestPairingCodeWorksOnce(t *testing.T) {
	t.Parallel()
	w := newDeviceWorld(t)
	add, pair := w.deviceCommands("phone")
	w.must(w.do(nodeC, add))
	w.wantStates(ShareInvited, add.ID)
	w.equal("as a guest", w.reason(w.do(nodeA, acceptance(add, id.Node{7}))), ReasonUnknownInvite)
	w.equal("pair", w.do(nodeA, pair).Detail, add.ID[:])
	w.wantStates(ShareActive, add.ID)
	w.equal("label", w.share(add.ID).Label, add.Label)
	w.equal("repeated pair", w.do(nodeA, pair).Kind, Unchanged)
	w.equal("repeated add", w.do(nodeC, add).Kind, Unchanged)
	for _, code := range []id.Digest{add.Invitation, pair.Secret} {
		again := command.ShareCmd{Op: command.DevicePair, Invitation: code, Secret: id.Digest{1}}
		w.equal("second pairing", w.reason(w.do(nodeA, again)), ReasonUnknownInvite)

		v := w.m.View()
		_, admits, err := v.Shares().OfSecret(command.ShareDevice, code)
		v.Close()
		w.ok(err)
		w.equal("admits", admits, code == pair.Secret)
	}
}

func TestPairingCodeLapses(t *testing.T) {
	t.Parallel()
	w := newDeviceWorld(t)
	paired, _ := w.pairedDevice("tablet")
	add, pair := w.deviceCommands("phone")
	w.must(w.do(nodeC, add))
	again, _ := w.deviceCommands("phone")
	w.equal("same name", w.reason(w.do(nodeA, again)), ReasonNameTaken)
	w.now = w.now.Add(PairingLifetime)
	w.equal("late", w.reason(w.do(nodeA, pair)), ReasonUnknownInvite)
	w.must(w.do(nodeA, again))
	w.wantStates(ShareRevoked, add.ID)
	w.wantStates(ShareActive, paired.ID)
}

func TestInvalidDevicesAreRefused(t *testing.T) {
	t.Parallel()
	w := newDeviceWorld(t)
	w.addGuest(nodeA, "bob")
	for _, name := range []string{"b", "bob", "Not Plain"} {
		add, _ := w.deviceCommands(name)
		w.equal(name, w.do(nodeA, add).Kind, Refused)
	}
	known := command.Grant{Folder: w.folder}
	for _, grants := range [][]command.Grant{nil, {known, known}, {known, {Folder: id.Folder{0xee}}}} {
		add, _ := w.deviceCommands("phone")
		add.Grants = grants
		w.equal(fmt.Sprint(grants), w.do(nodeA, add).Kind, Refused)
	}
}

func TestDeviceWritesAndSeesThePast(t *testing.T) {
	t.Parallel()
	w := newDeviceWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	before := w.head()
	w.commit(nodeA, del("f", before))
	writer, reader := w.pairedDevice("phone")
	edit := put("f", before, file("two"))
	w.equal("a guest", w.reason(w.save(w.addGuest(nodeA, "bob"), edit)), ReasonNotVisible)
	w.equal("read-only", w.reason(w.save(reader, edit)), ReasonReadOnly)
	w.must(w.save(writer, edit))
	w.wantTree("f: two")
}

func TestLinksEndWithTheirDevice(t *testing.T) {
	t.Parallel()
	w := newDeviceWorld(t)
	writer, reader := w.pairedDevice("phone")
	link := w.linkBy(writer, true)
	w.must(w.do(nodeA, link))
	upload := put("f", command.Base{}, file("x"))

	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: nodeC}}))
	w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: link.ID, Resume: true})
	w.wantStates(ShareSuspended, writer.ID, reader.ID, link.ID)
	w.equal("upload", w.reason(w.save(w.share(link.ID), upload)), ReasonShareEnded)
	w.equal("new link", w.reason(w.do(nodeA, w.linkBy(writer, false))), ReasonShareEnded)

	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: reader.ID, Resume: true}))
	w.wantStates(ShareActive, writer.ID, reader.ID, link.ID)
	w.must(w.save(w.share(link.ID), upload))

	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: writer.ID}))
	w.wantStates(ShareRevoked, writer.ID, link.ID)
	other := w.linkBy(reader, false)
	w.must(w.do(nodeA, other))
	w.must(w.do(nodeA, command.ShareCmd{Op: command.DeviceRevoke, ID: reader.Device}))
	w.wantStates(ShareRevoked, reader.ID, other.ID)
}

func TestLinksNeverExceedTheirDevice(t *testing.T) {
	t.Parallel()
	w := newDeviceWorld(t)
	writer, reader := w.pairedDevice("phone")
	w.equal("upload link", w.reason(w.do(nodeA, w.linkBy(reader, true))), ReasonReadOnly)
	link := w.linkBy(reader, false)
	w.must(w.do(nodeA, link))
	for i, spoil := range []func(*command.ShareCmd){
		func(c *command.ShareCmd) { c.Folder = readOnlyFolder },
		func(c *command.ShareCmd) { c.Kind = command.ShareLogin },
		func(c *command.ShareCmd) { c.AllowHooks = true },
		func(c *command.ShareCmd) { c.Write = true },
		func(c *command.ShareCmd) { *c = w.linkBy(w.share(link.ID), false) },
	} {
		c := w.linkBy(writer, false)
		spoil(&c)
		w.equal(fmt.Sprint("link ", i), w.do(nodeA, c).Kind, Refused)
	}
	for _, i := range []command.ShareID{reader.ID, link.ID} {
		set := command.ShareCmd{Op: command.ShareSet, ID: i, Set: command.SetWrite, Write: true}
		w.equal("more rights", w.reason(w.do(nodeA, set)), ReasonFixedRights)
	}
	for range MaxDeviceLinks - 1 {
		w.must(w.do(nodeA, w.linkBy(writer, false)))
	}
	w.equal("one more", w.reason(w.do(nodeA, w.linkBy(writer, false))), ReasonTooManyLinks)
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: link.ID}))
	w.must(w.do(nodeA, w.linkBy(writer, false)))
}

func TestTakingBackADeletionIsNoConflict(t *testing.T) {
	t.Parallel()
	w := newDeviceWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	phone, _ := w.pairedDevice("phone")
	login := w.addWithSecret("l", command.ShareCmd{Kind: command.ShareLogin, Write: true})
	deleteAndRevive := func(s Share, round byte) {
		x := w.current("f")
		deletion := entry.Change{ID: x.ID, Version: entry.VersionID{1, round}, Base: x.Version.Version, Old: x.Entry}
		revival := entry.Change{ID: x.ID, Version: entry.VersionID{2, round}, Base: deletion.Version, New: x.Entry}
		w.must(w.saveChanges(s, deletion))
		w.must(w.saveChanges(s, revival))
		w.wantTree("f: one")
	}
	deleteAndRevive(phone, 1)
	w.wantConflicts()
	// A login for a whole folder keeps the conflict, as in earlier releases.
	deleteAndRevive(login, 2)
	w.wantConflicts("edit/delete automatic f")
}
