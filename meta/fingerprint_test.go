package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestDataFingerprintIsRenewedWhenHistoryMayLackFiles(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam, kim := w.addPerson("sam"), w.addPerson("kim")
	seen := map[string]bool{"": true}
	wantNew := func(w *world, after string) {
		t.Helper()
		for _, person := range []Share{sam, kim} {
			value := w.share(person.ID).DataFingerprint()
			if seen[value] {
				t.Errorf("after %s, %s has the fingerprint %q, which is not new", after, person.Name, value)
			}
			seen[value] = true
		}
	}
	wantNew(w, "adding people")

	for range 2 {
		w.must(w.do(nodeA, command.ShareCmd{Op: command.PersonRenew}))
		wantNew(w, "the command")
	}

	// Each round starts from the same backup, at the same time.
	for round := range byte(2) {
		recovered := w.restored()
		recovered.must(recovered.propose(Envelope{Node: nodeA, Session: id.Session{7, round}}, command.RecoverCmd{Recoveries: 1}))
		wantNew(recovered, "a recovery")
		w.equal("suspended", recovered.share(sam.ID).Suspended, true)
	}

	resumed := w.restored()
	w.ok(resumed.m.SkipTo(Resumption{Voter: nodeA, Index: resumed.index + 100, Now: resumed.now}))
	wantNew(resumed, "a gap")

	w.must(w.propose(Envelope{Node: nodeA, Session: w.session[nodeA]}, command.RecoverCmd{Recoveries: 1}))
	wantNew(w, "a recovery without a backup")
}

func TestDataFingerprintOutlastsOtherChanges(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addPerson("sam")
	w.must(w.do(nodeA, command.ShareCmd{Op: command.PersonRenew}))
	want := w.share(sam.ID).DataFingerprint()

	shared := w.grant(sam)
	phone := w.addBrowser(nodeB, sam, "phone", Share{})
	w.must(w.save(through(shared, phone), put("f", command.Base{}, file("one"))))
	w.must(w.do(nodeB, command.ShareCmd{Op: command.ShareSet, ID: sam.ID, Set: command.SetLimit, Limit: 1000}))
	w.equal("asked by a device", w.do(nodeA, command.ShareCmd{Op: command.PersonRenew, ID: sam.ID, By: phone.ID}).Kind, Refused)
	w.remove(nodeA, nodeB)
	w.must(w.resume(sam, Share{}))
	w.lose(phone, Share{})
	w.equal("fingerprint", w.share(sam.ID).DataFingerprint(), want)
}

func TestRemovalForAppsRenewsInTheSameEntry(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addPerson("sam")
	shared := w.grant(sam)
	phone := w.addBrowser(nodeB, sam, "phone", Share{})
	w.must(w.save(through(shared, phone), put("f", command.Base{}, file("one"))))
	v := w.m.View()
	defer v.Close()
	tree := v.In(shared.Folder).Entries()
	f, _ := tree.Child(entry.Location{Parent: entry.Root, Name: "f"})
	remove := func(version byte) Outcome {
		newID := func() [16]byte { return [16]byte{0xff, version} }
		return w.do(nodeA, RemoveForApps(shared.Folder, []entry.Version{tree.Head(f)}, newID)[0])
	}

	before := w.share(sam.ID).DataFingerprint()
	w.must(remove(1))
	after := w.share(sam.ID).DataFingerprint()
	if after == before {
		t.Error("the file was removed under the old fingerprint")
	}

	w.must(w.save(through(shared, phone), put("f", command.Base{}, file("two"))))
	remove(2)
	later := w.m.View()
	defer later.Close()
	totals, err := later.In(shared.Folder).Totals()
	w.ok(err)
	if totals.Files != 1 {
		t.Error("an outdated removal took the file that was sent again")
	}
}
