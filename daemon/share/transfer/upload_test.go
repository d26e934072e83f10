package transfer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const overhead = meta.GuestChangeOverhead

var errLinkDown = errors.New("the link is down")

func cutAfter(bytes int64) func(io.Reader) io.Reader {
	return func(r io.Reader) io.Reader {
		return io.MultiReader(io.LimitReader(r, bytes), iotest.ErrReader(errLinkDown))
	}
}

func TestGuestUploadsOnlyWhatTheOwnerLacks(t *testing.T) {
	w := newWorld(t)
	w.grant(0)
	w.write("empty", nil)
	data := random(1, 3<<20)
	if _, charge := w.write("file", data); charge != 3<<20+overhead {
		t.Errorf("a new file costs %d", charge)
	}
	data = slices.Insert(data, 1<<20, 'x')
	if uploaded, charge := w.write("file", data); uploaded > 600<<10 || charge > uploaded+overhead || charge < 16<<10 {
		t.Errorf("a small edit uploads %d bytes and costs %d", uploaded, charge)
	}
	if uploaded, charge := w.write("copy", data); uploaded != 0 || charge != int64(len(data))+overhead {
		t.Errorf("a copy uploads %d bytes and costs %d", uploaded, charge)
	}
	uploaded, charge, err := w.send(w.guest.Plan(func(e *pathedit.Editor) { e.Move("file", "moved") }))
	if err != nil || uploaded != 0 || charge != overhead {
		t.Errorf("a rename uploads %d bytes and costs %d: %v", uploaded, charge, err)
	}
	w.expectStored("moved", data)
	w.write("moved", slices.Concat(data, data, make([]byte, 1<<20))) // more ranges than are allowed
	if w.spools() != 0 {
		t.Error("a spool is left")
	}
}

func TestMemberStoresWhatOnlyAnotherHas(t *testing.T) {
	w := newWorld(t)
	one, two := random(1, 1<<20), random(2, 1<<20)
	w.member.edit(put("one", ingest(t, w.other.store, one)))
	w.member.edit(put("two", ingest(t, w.other.store, two)))
	w.grant(0)
	ingest(t, w.guest.Chunks, one)
	if uploaded, _ := w.write("one", append(one, 'x')); uploaded > 300<<10 {
		t.Errorf("appending uploads %d bytes", uploaded)
	}
	if uploaded, _ := w.write("copy", two); uploaded != 0 {
		t.Errorf("a copy uploads %d bytes", uploaded)
	}
}

func TestGuestSendsBytesIfTheOwnersVersionIsGone(t *testing.T) {
	w := newWorld(t)
	lost, purged := random(1, 1<<20), []byte("purged")
	w.member.edit(put("lost", ingest(t, w.guest.Chunks, lost)))
	w.member.edit(put("purged", ingest(t, w.member.Chunks, purged)))
	w.grant(0)
	w.write("copy", lost)

	ingest(t, w.guest.Chunks, purged)
	rename := w.guest.Plan(func(e *pathedit.Editor) { e.Move("purged", "mine") })
	x := w.member.at("purged")
	w.member.edit(func(e *pathedit.Editor) { e.Remove("purged") })
	w.member.do(id.Folder{}, command.PurgeCmd{
		Folder: w.member.Folder, Path: "purged", Versions: []meta.Position{{Revision: x.Revision, ID: x.ID}},
	})
	w.follow()
	uploaded, _, err := w.send(rename)
	if err != nil || uploaded == 0 {
		t.Fatalf("renaming a purged file uploads %d bytes: %v", uploaded, err)
	}
	w.expectStored("mine", purged)
}

func TestConflictCopyIsChargedInFull(t *testing.T) {
	w := newWorld(t)
	w.grant(3 << 20)
	data := random(1, 1<<20)
	w.write("file", data)
	first := w.planWrite("file", append(slices.Clone(data), '1'))
	second := w.planWrite("file", append(slices.Clone(data), '2'))
	w.member.edit(put("file", ingest(t, w.member.Chunks, []byte("the owner's"))))
	if uploaded, charge, err := w.send(first); err != nil || uploaded > 300<<10 || charge < 1<<20 {
		t.Errorf("a conflict copy uploads %d bytes and costs %d: %v", uploaded, charge, err)
	}
	if _, _, err := w.send(second); codeIn(err) != protocol.OverQuota {
		t.Errorf("a conflict copy beyond the quota: %v", err)
	}
}

func TestChargeDoesNotRevealWhatTheMemberHas(t *testing.T) {
	w := newWorld(t)
	known := random(1, 300<<10)
	ingest(t, w.member.Chunks, known)
	w.grant(0)
	uploadedKnown, chargeKnown := w.write("a", known)
	_, chargeOther := w.write("b", random(2, len(known)))
	if chargeKnown != chargeOther || uploadedKnown < int64(len(known)) {
		t.Errorf("known content uploads %d bytes and costs %d, and other content %d", uploadedKnown, chargeKnown, chargeOther)
	}
}

func TestRepeatedSaveIsNotRead(t *testing.T) {
	w := newWorld(t)
	w.grant(0)
	cmd := w.planWrite("file", []byte("text"))
	first, err := w.uploader.Send(t.Context(), w, cmd)
	check(t, err)
	w.member.do(id.Folder{}, command.ShareCmd{Op: command.ShareRevoke, ID: shareID})
	w.wrap = cutAfter(0)
	if again, err := w.uploader.Send(t.Context(), w, cmd); err != nil || again != first {
		t.Errorf("got %v and then %v: %v", first, again, err)
	}
	if _, err := w.uploader.Send(t.Context(), w, w.planWrite("other", []byte("x"))); codeIn(err) != protocol.Revoked {
		t.Errorf("a save after the revocation: %v", err)
	}
}

func TestInterruptedUploadContinues(t *testing.T) {
	w := newWorld(t)
	w.grant(0)
	data := random(1, resumeBytes+1<<20)
	cmd := w.planWrite("file", data)
	before := w.packBytes()
	w.wrap = cutAfter(resumeBytes + 12345)
	if _, _, err := w.send(cmd); !errors.Is(err, errLinkDown) || w.packBytes() != before {
		t.Fatalf("an interrupted upload has stored %d bytes: %v", w.packBytes()-before, err)
	}
	w.wrap = nil
	uploaded, _, err := w.send(cmd)
	if err != nil || uploaded > 1<<20 || w.spools() != 0 {
		t.Fatalf("continuing uploads %d bytes and leaves %d spools: %v", uploaded, w.spools(), err)
	}
	w.expectStored("file", data)
}

func TestUploadStartsAgainIfTheSpoolDiffers(t *testing.T) {
	w := newWorld(t)
	w.grant(0)
	data := random(1, resumeBytes+1<<20)
	cmd := w.planWrite("file", data)
	w.wrap = cutAfter(resumeBytes)
	if _, _, err := w.send(cmd); !errors.Is(err, errLinkDown) {
		t.Fatal(err)
	}
	file, err := os.OpenFile(w.receiver.guest(shareID).spool.Name(), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt([]byte("damage"), 1000)
	err = errors.Join(err, file.Close())
	check(t, err)
	w.wrap = nil
	_, _, err = w.send(cmd)
	check(t, err)
	w.expectStored("file", data)
}

func TestSaveWithoutContentIsFinal(t *testing.T) {
	w := newWorld(t)
	w.grant(0)
	if _, _, err := w.send(w.guest.Plan(put("file", chunks.File{Size: 4, Content: id.Sum([]byte("gone"))}))); codeIn(err) != ContentGone {
		t.Errorf("got %v", err)
	}
}

func TestSlowGuestDoesNotBlockCollection(t *testing.T) {
	w := newWorld(t)
	w.grant(0)
	data := random(1, 3<<20)
	w.wrap = func(r io.Reader) io.Reader {
		pause := readerFunc(func([]byte) (int, error) {
			if err := w.collect(t.Context()); err != nil { // It would wait for ever for a lease.
				return 0, err
			}
			return 0, io.EOF
		})
		return io.MultiReader(io.LimitReader(r, 5<<19), pause, r)
	}
	w.write("file", data)
}

func TestSavesThatFailLateAreCollected(t *testing.T) {
	w := newWorld(t)
	w.grant(0)
	w.receiver.maxUncharged = 100 << 10
	w.write("good", random(1, 200<<10))
	w.write("good", random(2, 200<<10))
	failed := ingest(t, w.guest.Chunks, random(3, 200<<10))
	cmd := w.guest.Plan(put("bad", failed))
	cmd.Changes = append(cmd.Changes, cmd.Changes[0])
	s, err := w.uploader.prepare(cmd, byReference)
	check(t, err)
	if _, err := w.uploader.send(t.Context(), w, s); codeIn(err) != protocol.Invalid || w.collections != 0 {
		t.Fatalf("%v after %d collections", err, w.collections)
	}
	w.member.waitForEmptyQueue() // The refused save leaves the queue after its outcome is known.
	w.write("good", []byte("text"))
	if w.collections != 1 || w.member.Chunks.IsStored(t.Context(), failed) {
		t.Errorf("the failed save is still stored after %d collections", w.collections)
	}
}

func TestUploadNeedsRoomAndALeader(t *testing.T) {
	w := newWorld(t)
	w.grant(0)
	cmd := w.planWrite("file", []byte("text"))
	w.receiver.spools.Reserve = math.MaxInt64 / 2
	if uploaded, _, err := w.send(cmd); !errors.Is(err, ErrNoSpace) || codeIn(err) != "" || uploaded != 0 {
		t.Errorf("on a full disk: uploaded %d bytes: %v", uploaded, err)
	}
	w.receiver.opts.WaitLeader = func(context.Context) error { return errLinkDown }
	if uploaded, _, err := w.send(cmd); !errors.Is(err, errLinkDown) || uploaded != 0 {
		t.Errorf("without a leader: uploaded %d bytes: %v", uploaded, err)
	}
}

func TestHostileSaves(t *testing.T) {
	w := newWorld(t)
	secret, visible := []byte("secret"), random(1, 1<<20)
	w.member.edit(put("file", ingest(t, w.member.Chunks, secret)))
	past := w.member.at("file")
	w.member.edit(put("file", ingest(t, w.member.Chunks, visible)))
	head := w.member.at("file")
	w.grant(512 << 10)

	file := func(name string, data []byte) protocol.Value {
		return protocol.Value{Kind: entry.File, Name: name, Size: int64(len(data)), Hash: id.Sum(data)}
	}
	create := func(v protocol.Value, upload bool, source protocol.VersionRef) protocol.Change {
		return protocol.Change{Entry: entry.ID{9}, Version: entry.VersionID{9}, New: v, Upload: upload, Source: source}
	}
	edit := func(data []byte) protocol.Change {
		return protocol.Change{
			Entry: head.ID, Version: entry.VersionID{9}, Base: head.VersionID,
			Old: file("file", visible), New: file("file", data), Upload: true, Source: refOf(head),
		}
	}
	literal := func(data []byte) func(*protocol.FileWriter) {
		return func(f *protocol.FileWriter) { _, _ = f.Write(data) }
	}
	var none protocol.VersionRef
	text := []byte("text")
	other := random(2, 1<<20)
	viaOld := edit(secret)
	viaOld.Old = file("file", secret)
	viaOld.New.Name = "renamed"
	viaOld.Upload = false
	huge := file("huge", nil)
	huge.Size = math.MaxInt64

	for name, c := range map[string]struct {
		change protocol.Change
		// content is nil if it must not be read.
		content func(*protocol.FileWriter)
		want    protocol.Code
	}{
		"guessed hash":      {create(file("x", secret), false, none), nil, protocol.NotVisible},
		"past source":       {create(file("x", secret), false, refOf(past)), nil, protocol.NotVisible},
		"other source":      {create(file("x", secret), false, refOf(head)), nil, protocol.NotVisible},
		"range of the past": {create(file("x", secret), true, refOf(past)), nil, protocol.NotVisible},
		"ignore file":       {create(file(".lockstepignore", text), true, none), nil, protocol.Forbidden},
		"bad name":          {create(file("../x", text), true, none), nil, protocol.Invalid},
		"huge":              {create(huge, true, none), nil, protocol.Invalid},
		"too large":         {create(file("x", other), true, none), nil, protocol.OverQuota},
		"too large a copy":  {create(file("x", visible), false, refOf(head)), nil, protocol.OverQuota},
		"too much is new":   {edit(other), literal(other), protocol.OverQuota},
		"wrong hash":        {create(file("x", secret), true, none), literal([]byte("public")), protocol.Invalid},
		"too short":         {create(file("x", text), true, none), literal(text[:3]), protocol.Invalid},
		"too long":          {create(file("x", text), true, none), literal([]byte("text!")), protocol.Invalid},
		"range of nothing":  {create(file("x", text), true, none), func(f *protocol.FileWriter) { _ = f.Range(0, 4) }, protocol.Invalid},
		"range beyond":      {edit(text), func(f *protocol.FileWriter) { _ = f.Range(1<<20-1, 4) }, protocol.Invalid},
		"tiny ranges": {edit(bytes.Repeat(visible[:1], 100)), func(f *protocol.FileWriter) {
			for range 100 {
				_ = f.Range(0, 1)
			}
		}, protocol.Invalid},
	} {
		content := iotest.ErrReader(errors.New("the content was read"))
		if c.content != nil {
			var b bytes.Buffer
			f := protocol.NewFileWriter(&b)
			c.content(f)
			check(t, f.End())
			content = &b
		}
		before := w.packBytes()
		_, err := w.Commit(t.Context(), protocol.Save{ID: [16]byte{1}, Changes: []protocol.Change{c.change}}, content)
		if codeIn(err) != c.want || w.packBytes() != before || w.spools() != 0 {
			t.Errorf("%s: %v, with %d bytes stored and %d spools; want %s", name, err, w.packBytes()-before, w.spools(), c.want)
		}
	}

	// Content that a change only claims as its old value does not come back, whether or not the entry is live.
	w.member.edit(func(e *pathedit.Editor) { e.Remove("file") })
	viaOld.Entry = head.ID
	viaOld.Base = past.VersionID
	if _, err := w.Commit(t.Context(), protocol.Save{ID: [16]byte{2}, Changes: []protocol.Change{viaOld}}, nil); codeIn(err) != protocol.NotVisible {
		t.Errorf("content from Old: %v", err)
	}
}

func TestFailedSavesAreCollectedAtTheQuota(t *testing.T) {
	const quota = 2 << 20
	w := newWorld(t)
	w.grant(quota)
	for i, want := range []int{0, 0, 1, 1, 2} {
		save, err := w.receiver.Begin(t.Context(), w.share())
		check(t, err)
		if w.collections != want {
			t.Fatalf("%d collections after %d failed saves, want %d", w.collections, i, want)
		}
		save.Abandon(quota, 1)
	}
}

func TestUploadEndsWhenRightsAreLowered(t *testing.T) {
	for want, lower := range map[protocol.Code]command.ShareCmd{
		protocol.ReadOnly:  {Op: command.ShareSet, ID: shareID, Set: command.SetWrite},
		protocol.OverQuota: {Op: command.ShareSet, ID: shareID, Set: command.SetQuota, Quota: 1 << 20},
		protocol.Revoked:   {Op: command.ShareRevoke, ID: shareID},
	} {
		t.Run(fmt.Sprint(want), func(t *testing.T) {
			w := newWorld(t)
			w.grant(0)
			w.wrap = func(r io.Reader) io.Reader {
				change := readerFunc(func([]byte) (int, error) {
					w.member.do(id.Folder{}, lower)
					return 0, io.EOF
				})
				return io.MultiReader(io.LimitReader(r, 1<<20), change, r)
			}
			uploaded, _, err := w.send(w.planWrite("film", random(1, 8<<20)))
			if refusal, ok := errors.AsType[*protocol.Refusal](err); !ok || refusal.Code != want {
				t.Errorf("got %v", err)
			}
			if uploaded > 4<<20 || w.spools() != 0 {
				t.Errorf("the member has taken %d bytes, and keeps %d spools", uploaded, w.spools())
			}
		})
	}
}
