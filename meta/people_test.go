package meta

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// newFolder creates an empty folder.
func (w *world) newFolder(name string) id.Folder {
	w.t.Helper()
	hash := id.Sum([]byte(name))
	f := id.Folder(hash[:])
	w.must(w.do(nodeA, command.FolderCmd{Op: command.FolderCreate, ID: f, Name: name}))
	return f
}

func (w *world) personCommand(name string, own id.Folder) command.ShareCmd {
	return command.ShareCmd{Op: command.PersonAdd, ID: w.invitation(name).ID, Name: name, Folder: own}
}

// addPerson returns a person with a new own folder.
func (w *world) addPerson(name string) Share {
	w.t.Helper()
	c := w.personCommand(name, w.newFolder(name))
	w.must(w.do(nodeA, c))
	return w.share(c.ID)
}

// grantCommand gives a person the world's folder.
func (w *world) grantCommand(person Share) command.ShareCmd {
	return command.ShareCmd{
		Op: command.PersonGrant, ID: w.invitation("grant" + person.Name).ID, Person: person.ID, Folder: w.folder,
		Write: true, Mount: "Shared",
	}
}

func (w *world) grant(person Share) Share {
	w.t.Helper()
	c := w.grantCommand(person)
	w.must(w.do(nodeA, c))
	return w.share(c.ID)
}

func (w *world) browserCommand(person Share, name string, by Share) command.ShareCmd {
	random := w.invitation(name)
	return command.ShareCmd{
		Op: command.PersonAddDevice, ID: random.ID, Invitation: random.Invitation, Person: person.ID,
		Kind: command.ShareBrowser, Name: person.Name + "." + name, By: by.ID,
	}
}

// addBrowser returns a paired browser that the member n has added, at the request of the device by unless that is zero.
func (w *world) addBrowser(n id.Node, person Share, name string, by Share) Share {
	w.t.Helper()
	c := w.browserCommand(person, name, by)
	w.must(w.do(n, c))
	w.must(w.do(nodeA, command.ShareCmd{Op: command.DevicePair, Invitation: c.Invitation, Secret: id.Sum(c.ID[:])}))
	return w.share(c.ID)
}

func (w *world) addPersonalLink(folder, device Share, upload bool) Share {
	w.t.Helper()
	c := w.linkBy(folder, upload)
	c.By = device.ID
	w.must(w.do(nodeA, c))
	return w.share(c.ID)
}

// through returns what world.save needs for a save by a device.
func through(folder, device Share) Share {
	folder.Guest = device.Guest
	return folder
}

func (w *world) resume(s, by Share) Outcome {
	return w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: s.ID, Resume: true, By: by.ID})
}

func (w *world) lose(s, by Share) {
	w.t.Helper()
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: s.ID, Lost: true, By: by.ID}))
}

func (w *world) setWrite(s Share, write bool) {
	w.t.Helper()
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: s.ID, Set: command.SetWrite, Write: write}))
}

func TestOnlyAPersonsOwnActiveDevicesSave(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam, kim := w.addPerson("sam"), w.addPerson("kim")
	shared := w.grant(sam)
	phone := w.addBrowser(nodeA, sam, "phone", Share{})
	kimsPhone := w.addBrowser(nodeA, kim, "phone", Share{})
	edit := put("f", command.Base{}, file("one"))

	w.equal("no device", w.reason(w.save(shared, edit)), ReasonShareEnded)
	w.equal("another person's device", w.reason(w.save(through(shared, kimsPhone), edit)), ReasonShareEnded)
	w.equal("the device's own record", w.reason(w.save(phone, edit)), ReasonReadOnly)
	w.must(w.save(through(shared, phone), edit))
	w.equal("author", w.headCommit().Node, phone.Guest)

	w.revoke(nodeA, phone)
	w.equal("revoked", w.reason(w.save(through(shared, phone), put("g", command.Base{}, file("x")))), ReasonShareEnded)
	w.wantTree("f: one")
}

func TestAnOwnFolderHasOnePerson(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam, kim := w.addPerson("sam"), w.addPerson("kim")
	w.grant(sam)
	w.equal("marked", w.record(sam.Folder).Person(), "sam")

	peek := w.grantCommand(kim)
	peek.Folder = sam.Folder
	w.equal("given to another", w.reason(w.do(nodeA, peek)), ReasonOwnFolder)
	w.equal("own of two", w.reason(w.do(nodeA, w.personCommand("lee", sam.Folder))), ReasonOwnFolder)
	w.equal("shared already", w.reason(w.do(nodeA, w.personCommand("lee", w.folder))), ReasonOwnFolder)
	w.equal("same name", w.reason(w.do(nodeA, w.personCommand("sam", w.newFolder("other")))), ReasonPersonExists)
	w.equal("given twice", w.reason(w.do(nodeA, w.grantCommand(sam))), ReasonHasFolder)
	w.addGuest(nodeA, "sam") // Her computer.

	w.revoke(nodeA, sam)
	w.equal("still marked", w.record(sam.Folder).Person(), "sam")
	w.must(w.do(nodeA, peek))
	w.equal("marked once it is shared", w.record(sam.Folder).Person(), "")
}

func TestRemovingAPersonEndsAllThatTheyHave(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addPerson("sam")
	shared := w.grant(sam)
	phone := w.addBrowser(nodeA, sam, "phone", Share{})
	link := w.addPersonalLink(shared, phone, false)
	w.revoke(nodeA, phone)
	w.wantStates(ShareActive, link.ID)

	tablet := w.addBrowser(nodeA, sam, "tablet", Share{})
	w.revoke(nodeA, sam)
	w.wantStates(ShareRevoked, shared.ID, tablet.ID, link.ID)
	w.equal("folder removed", w.record(sam.Folder).Removed, false)
}

func TestLoweringARightRevokesUploadLinks(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addPerson("sam")
	shared := w.grant(sam)
	phone := w.addBrowser(nodeA, sam, "phone", Share{})
	showing, receiving := w.addPersonalLink(shared, phone, false), w.addPersonalLink(shared, phone, true)
	w.setWrite(shared, false)
	w.setWrite(shared, true)
	w.wantStates(ShareActive, showing.ID)
	w.wantStates(ShareRevoked, receiving.ID)
}

func TestADeviceActsOnlyForItsPerson(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam, kim := w.addPerson("sam"), w.addPerson("kim")
	shared, kimsShared := w.grant(sam), w.grant(kim)
	phone, kimsPhone := w.addBrowser(nodeA, sam, "phone", Share{}), w.addBrowser(nodeA, kim, "phone", Share{})
	addApp := w.browserCommand(sam, "app", phone)
	addApp.Kind = command.ShareApp
	w.must(w.do(nodeA, addApp))
	app := w.share(addApp.ID)
	w.wantStates(ShareActive, app.ID)
	posing := w.browserCommand(sam, "x", phone)
	posing.Name = "kim.x"

	attempts := map[string]command.ShareCmd{
		"add to another person":   w.browserCommand(kim, "spy", phone),
		"pose as another person":  posing,
		"revoke another's device": {Op: command.ShareRevoke, ID: kimsPhone.ID},
		"link another's share":    w.linkBy(kimsShared, false),
		"rename another's folder": {Op: command.PersonMount, ID: kimsShared.ID, Mount: "x"},
		"raise the limit":         {Op: command.ShareSet, ID: sam.ID, Set: command.SetLimit},
		"resume a folder":         {Op: command.ShareSet, ID: shared.ID, Resume: true},
		"remove the person":       {Op: command.ShareRevoke, ID: sam.ID},
		"take a folder":           {Op: command.PersonGrant, ID: command.ShareID{1}, Person: sam.ID, Folder: w.newFolder("x"), Mount: "x"},
	}
	for _, what := range slices.Sorted(maps.Keys(attempts)) {
		c := attempts[what]
		c.By = phone.ID
		w.equal(what, w.do(nodeA, c).Kind, Refused)
	}
	w.equal("an app adds a device", w.do(nodeA, w.browserCommand(sam, "more", app)).Kind, Refused)
	w.must(w.do(nodeA, command.ShareCmd{Op: command.PersonMount, ID: shared.ID, Mount: "Ours", By: app.ID}))
	w.equal("mount", w.share(shared.ID).Mount, "Ours")

	w.revoke(nodeA, phone)
	w.equal("revoked", w.reason(w.do(nodeA, w.browserCommand(sam, "late", phone))), ReasonShareEnded)
}

func TestAnAppRevokesOnlyItself(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addPerson("sam")
	phone := w.addBrowser(nodeA, sam, "phone", Share{})
	addApp := w.browserCommand(sam, "app", phone)
	addApp.Kind = command.ShareApp
	w.must(w.do(nodeA, addApp))
	app := addApp.ID

	w.equal("another device", w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: phone.ID, By: app}).Kind, Refused)
	w.equal("its person", w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: sam.ID, By: app}).Kind, Refused)
	w.equal("as lost", w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: app, By: app, Lost: true}).Kind, Refused)
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: app, By: app}))
	w.wantStates(ShareRevoked, app)
	w.wantStates(ShareActive, sam.ID, phone.ID)
}

func TestAPersonAddsALimitedNumberOfDevices(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addPerson("sam")
	phone := w.addBrowser(nodeA, sam, "phone", Share{})
	for n := range MaxPersonDevices - 1 {
		w.addBrowser(nodeA, sam, fmt.Sprint(n), phone)
	}
	w.equal("one more", w.reason(w.do(nodeA, w.browserCommand(sam, "more", phone))), ReasonTooManyDevices)
	w.addBrowser(nodeA, sam, "from-the-owner", Share{})
}

func TestLosingADeviceSuspendsWhatItAdded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addPerson("sam")
	stolen := w.addBrowser(nodeA, sam, "phone", Share{})
	other := w.addBrowser(nodeA, sam, "other", Share{})
	tablet := w.addBrowser(nodeA, sam, "tablet", stolen)
	tabletsLink := w.addPersonalLink(sam, tablet, false)

	// The thief covers his tracks: he reports the phone lost from a device that he keeps, and revokes the one between.
	between := w.addBrowser(nodeA, sam, "between", stolen)
	kept := w.addBrowser(nodeA, sam, "kept", between)
	thiefsLink := w.addPersonalLink(sam, kept, false)
	w.revoke(nodeA, between)
	w.lose(stolen, kept)
	w.wantStates(ShareActive, kept.ID, thiefsLink.ID)
	w.equal("a device resumes a device", w.resume(tablet, kept).Kind, Refused)
	w.must(w.resume(tabletsLink, kept))

	w.lose(stolen, Share{})
	w.wantStates(ShareSuspended, kept.ID, thiefsLink.ID, tablet.ID, tabletsLink.ID)
	w.wantStates(ShareActive, other.ID, sam.ID)
	w.equal("resuming itself", w.resume(kept, kept).Kind, Refused)

	w.must(w.resume(tablet, Share{}))
	w.wantStates(ShareSuspended, tabletsLink.ID) // The thief has resumed it, so it needs a decision of its own.
	w.must(w.resume(tabletsLink, other))
	w.wantStates(ShareActive, tablet.ID, tabletsLink.ID)
	w.wantStates(ShareSuspended, kept.ID, thiefsLink.ID)
}

func TestRemovingAMemberSuspendsWhatItsDevicesAdded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addPerson("sam")
	phone := w.addBrowser(nodeC, sam, "phone", Share{})
	link := w.addPersonalLink(sam, phone, false)
	thiefs := w.addBrowser(nodeC, sam, "spy", Share{})
	indirect := w.addBrowser(nodeA, sam, "indirect", thiefs)
	forged := w.addBrowser(nodeC, sam, "forged", phone)
	untouched := w.addBrowser(nodeA, sam, "tablet", Share{})
	w.remove(nodeA, nodeC)
	w.wantStates(ShareSuspended, phone.ID, link.ID, thiefs.ID, indirect.ID, forged.ID)
	w.wantStates(ShareActive, untouched.ID)

	shared := w.grant(sam)
	w.equal("a new folder", w.reason(w.save(through(shared, thiefs), put("f", command.Base{}, file("x")))), ReasonShareEnded)
	w.must(w.resume(phone, Share{}))
	w.wantStates(ShareActive, phone.ID, link.ID)
	w.wantStates(ShareSuspended, thiefs.ID, indirect.ID, forged.ID)
}

func TestRevokingADeviceDoesNotHideWhoResumedIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addPerson("sam")
	stolen := w.addBrowser(nodeA, sam, "phone", Share{})
	spy := w.addBrowser(nodeA, sam, "spy", stolen)
	w.lose(stolen, Share{})

	// The thief has a laptop too.
	w.must(w.do(nodeC, command.ShareCmd{Op: command.ShareSet, ID: spy.ID, Resume: true}))
	kept := w.addBrowser(nodeA, sam, "kept", spy)
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: spy.ID, By: kept.ID}))
	w.remove(nodeA, nodeC)
	w.wantStates(ShareSuspended, kept.ID)
}

func TestLimitCountsTheCurrentFiles(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	add := w.personCommand("sam", w.folder)
	add.Limit = 10
	w.must(w.do(nodeA, add))
	sam := w.share(add.ID)
	phone := w.addBrowser(nodeA, sam, "phone", Share{})
	own := through(sam, phone)
	w.must(w.save(own, put("a", command.Base{}, file("12345678"))))
	more := put("b", command.Base{}, file("one"))
	w.equal("too much", w.reason(w.save(own, more)), ReasonOverQuota)
	w.equal("through a link", w.reason(w.save(w.addPersonalLink(sam, phone, true), more)), ReasonOverQuota)

	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: sam.ID, Set: command.SetLimit, Limit: 4}))
	w.must(w.save(own, del("a", w.head())))
	w.must(w.save(own, more))
	w.wantTree("b: one")
}

func TestAbsorbKeepsPeopleAndOnlyNarrowsTheirAccess(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam, kim := w.addPerson("sam"), w.addPerson("kim")
	shared, kimsShared := w.grant(sam), w.grant(kim)
	stolen := w.addBrowser(nodeA, sam, "stolen", Share{})
	tablet := w.addBrowser(nodeA, sam, "tablet", Share{})
	kimsPhone := w.addBrowser(nodeA, kim, "phone", Share{})
	spare := w.newFolder("spare")
	branch := w.restored()

	// The server forgets all this.
	w.lose(stolen, Share{})
	w.setWrite(kimsShared, false)
	addedByKims := w.addBrowser(nodeA, kim, "added", kimsPhone)

	thiefs := branch.addBrowser(nodeA, sam, "spy", stolen)
	thiefsLink := branch.addPersonalLink(shared, thiefs, false)
	branch.must(branch.save(through(shared, thiefs), put("thief", command.Base{}, file("x"))))
	branch.must(branch.save(through(shared, tablet), put("sam", command.Base{}, file("x"))))
	branch.must(branch.save(through(kimsShared, kimsPhone), put("kim", command.Base{}, file("x"))))
	branch.lose(kimsPhone, Share{})
	addLee := branch.personCommand("lee", spare)
	branch.must(branch.do(nodeA, addLee))
	leesPhone := branch.addBrowser(nodeA, branch.share(addLee.ID), "phone", Share{})

	merged, _ := w.absorb(branch)
	merged.wantTree("sam: x")
	merged.wantStates(ShareRevoked, stolen.ID, thiefs.ID, thiefsLink.ID, kimsPhone.ID)
	merged.wantStates(ShareSuspended, addedByKims.ID)
	merged.wantStates(ShareActive, tablet.ID, addLee.ID, leesPhone.ID)
	merged.equal("private", merged.record(spare).Person(), "lee")
}

func TestAbsorbGivesNoOwnFolderToAnotherPerson(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	kim := w.addPerson("kim")
	branch := w.restored()
	w.must(w.do(nodeA, w.personCommand("sam", w.folder)))
	shared := branch.grant(kim)
	merged, result := w.absorb(branch)
	merged.wantStates(ShareRevoked, shared.ID)
	merged.equal("dropped", result.Dropped, []string{"kim"})
}
