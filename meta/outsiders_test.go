package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// wantFromOutsiders checks the files at some paths, both with o and as a new machine would.
func (w *world) wantFromOutsiders(o *OutsiderContent, want map[id.Path]bool) {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	for _, set := range []*OutsiderContent{o, {}} {
		w.ok(set.Update(v, w.folder))
		for p, is := range want {
			w.equal(string(p)+" exists", w.current(p).IsLive(), true)
			w.equal(string(p), set.Has(w.current(p).Hash), is)
		}
	}
}

func TestOutsiderContentGoesByTheKindOfShare(t *testing.T) {
	t.Parallel()
	w, none := newWorld(t), command.Base{}
	var o OutsiderContent
	w.commit(nodeA, put("member", none, file("1")))
	w.wantFromOutsiders(&o, map[id.Path]bool{"member": false})

	sam := w.addPerson("sam")
	shared, phone := w.grant(sam), w.addBrowser(nodeA, sam, "phone", Share{})
	login := w.addWithSecret("login", command.ShareCmd{Kind: command.ShareLogin, Write: true})
	link := w.addWithSecret("link", command.ShareCmd{Kind: command.ShareLink, Write: true, UploadOnly: true})
	w.must(w.save(w.addGuest(nodeA, "bob"), put("guest", none, file("2"))))
	w.must(w.save(login, put("login", none, file("3"))))
	w.must(w.save(link, put("link", none, file("4"))))
	w.must(w.save(through(shared, phone), put("person", none, file("5"))))
	w.must(w.save(w.addPersonalLink(shared, phone, true), put("person's link", none, file("6"))))
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: link.ID}))
	w.wantFromOutsiders(&o, map[id.Path]bool{
		"member": false, "person": false, "guest": true, "login": true, "link": true, "person's link": true,
	})
}

func TestOutsiderContentFollowsTheContent(t *testing.T) {
	t.Parallel()
	w, none := newWorld(t), command.Base{}
	var o OutsiderContent
	w.commit(nodeA, put("own", none, file("mine")), put("both", none, file("base")))
	bob, base := w.addGuest(nodeA, "bob"), w.head()
	w.must(w.save(bob, put("upload", none, file("macro")), mv("own", "still own", base)))
	w.commit(nodeA, mv("upload", "renamed", w.head()), put("copy", none, file("macro")), put("both", base, file("ours")))
	beforeEdit := w.head()
	w.must(w.save(bob, put("both", base, file("theirs"))))
	w.wantFromOutsiders(&o, map[id.Path]bool{
		"still own": false, "renamed": true, "copy": true, "both": false, "both (conflict bob r4)": true,
	})

	w.commit(nodeA, put("renamed", w.head(), file("edited")))
	w.wantFromOutsiders(&o, map[id.Path]bool{"renamed": false})
	w.must(w.do(nodeA, command.RollbackCmd{Folder: w.folder, Target: beforeEdit.Revision, TargetHash: beforeEdit.Hash}))
	w.wantFromOutsiders(&o, map[id.Path]bool{"renamed": true})
}

func TestOutsiderContentOutlastsPruning(t *testing.T) {
	t.Parallel()
	w, none := newWorld(t), command.Base{}
	bob := w.addGuest(nodeA, "bob")
	w.commit(nodeA, put("own", none, file("mine")))
	w.must(w.save(bob, put("upload", none, file("macro"))))
	w.commit(nodeA, mv("upload", "renamed", w.head()), mv("own", "still own", w.head()))
	w.prune(command.RevisionRange{First: 2, Last: 2})
	w.equal("the pruned upload", w.current("renamed").Gap, id.Revision(2))
	w.wantFromOutsiders(&OutsiderContent{}, map[id.Path]bool{"renamed": true, "still own": false})
}

// A deletion keeps the hash of the file, which must not pass for proof that the folder already had the content.
func TestOutsiderContentHasAFileThatIsSavedAgainAfterPruning(t *testing.T) {
	t.Parallel()
	w, none := newWorld(t), command.Base{}
	bob := w.addGuest(nodeA, "bob")
	w.must(w.save(bob, put("upload", none, file("macro"))))
	again := w.guestChanges(put("upload", w.head(), file("other")))[0]
	w.commit(nodeA, del("upload", w.head()))
	w.commit(nodeA, put("own", none, file("mine")))
	w.prune(command.RevisionRange{First: 1, Last: 1})

	again.Old.Content, again.New.Content = again.New.Content, file("macro").Content
	again.New.Name = "back"
	w.must(w.saveChanges(bob, again))
	w.wantFromOutsiders(&OutsiderContent{}, map[id.Path]bool{"back": true, "own": false})
}
