//go:build unix

package node

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// G13: a guest with a modified program gets nothing beyond its share, and an honest guest keeps syncing.
func TestHostileGuest(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	a := newIntruder(t)
	for _, attack := range []struct {
		name string
		run  func()
	}{
		{"watch another folder", a.watchAnotherFolder},
		{"read secret versions", a.readSecretVersions},
		{"follow from the past", a.followFromThePast},
		{"guess hashes", a.guessHashes},
		{"plant programs", a.plantPrograms},
		{"exceed its rights", a.exceedRights},
		{"disturb the cluster", a.disturbCluster},
		{"get ignored files", a.getIgnoredFiles},
		{"erase history", a.eraseHistory},
	} {
		t.Log("trying to", attack.name)
		attack.run()
		a.syncHonestGuest()
		a.downloadEverything()
		a.secret.wantNone(t, "the traffic", a.tap.fromOwner.all())
	}
	a.shared.wantAll(t, "the traffic", a.tap.fromOwner.all())

	a.honest.stop()
	disk := append(everythingIn(t, a.honest.home), everythingIn(t, a.honest.root)...)
	a.secret.wantNone(t, "the honest guest's disk", disk)
	a.shared.wantAll(t, "the honest guest's disk", disk)
}

// intruder is a hostile writer of docs. It guesses every ID and hash correctly, by looking at the member's state.
type intruder struct {
	*hostFixture
	key    *transport.Identity
	client *protocol.Client
	tap    *wiretap

	honest *guestFixture
	rounds int

	// secret must never reach a guest, and shared must.
	secret, shared canaries
	// hidden has the versions that no guest may see, and granted is the revision at which the shares begin.
	hidden  []history.Record
	granted id.Revision
	// private is the root of another folder, and ignored maps ignored paths in docs to their content.
	private string
	ignored map[string]string
}

func newIntruder(t *testing.T) *intruder {
	a := &intruder{hostFixture: newHostFixture(t), secret: canaries{}, shared: canaries{}}
	a.makeSecrets()
	a.makePresent()

	a.honest = newGuestFixture(t)
	a.honest.ctx = a.ctx
	a.honest.join(a.invite("honest", true)).wait()

	token, err := protocol.ParseToken(a.invite("friend", true))
	a.must(err)
	a.key, err = transport.NewIdentity()
	a.must(err)
	a.tap = newWiretap(t, a.key, protocol.Contact{Key: a.n.self, Addresses: []string{a.n.transport.ListenAddr().String()}})
	a.connect()
	_, err = a.client.Accept(a.ctx, token.Secret)
	a.must(err)
	return a
}

// makeSecrets fills another folder, and gives docs a past.
func (a *intruder) makeSecrets() {
	t := a.t
	other := a.secret.name("another folder")
	a.private = a.addFolder(other)
	dir := mkdir(t, a.private, a.secret.name("a directory in another folder"))
	putFile(t, dir, a.secret.name("a file in another folder"), a.secret.content("a file in another folder"))
	large := a.secret.name("the start of a large file") + randomText(1<<20)
	putFile(t, a.private, "large", large)

	gone := mkdir(t, a.root, a.secret.name("a deleted directory"))
	putFile(t, gone, a.secret.name("a deleted file"), a.secret.content("a deleted file"))
	putFile(t, a.root, "edited", a.secret.content("a replaced version"))
	oldName := a.secret.name("a file before it was renamed")
	putFile(t, a.root, oldName, "renamed")
	_, err := a.n.waiter.Wait(a.ctx, api.WaitRequest{Copies: 1})
	a.must(err)
	_, err = api.OpTag.Call(a.ctx, a.n.api(), api.TagRequest{Target: docs(""), Name: "t" + a.secret.name("a tag"), Rev: number(uint64(a.head()))})
	a.must(err)
	a.secret.wantAll(t, "the member's home", everythingIn(t, string(a.n.home)))

	v := a.n.machine.View()
	defer v.Close()
	folder, _, err := v.FolderByName(other)
	a.must(err)
	a.hidden = slices.AppendSeq(a.hidden, v.In(folder.ID).Entries().All())
	a.hidden = slices.AppendSeq(a.hidden, v.In(a.docs()).Entries().All())

	a.must(os.RemoveAll(gone))
	a.must(os.Rename(filepath.Join(a.root, oldName), filepath.Join(a.root, "renamed")))
	putFile(t, a.root, "edited", "edited")
	a.settle()
}

// makePresent creates what docs has when it is shared.
func (a *intruder) makePresent() {
	t := a.t
	putFile(t, a.root, ".lockstepignore", "*.key\n/app/.env\n")
	putFile(t, a.root, a.shared.name("a shared file"), a.shared.content("a shared file"))
	putFile(t, a.root, "thesis", "years of work")
	putFile(t, mkdir(t, a.root, "app"), "main", "main")
	mkdir(t, a.root, "repo", ".git", "hooks")
	a.must(os.WriteFile(filepath.Join(a.root, "script"), []byte("harmless"), 0o755))
	a.must(os.Symlink(filepath.Dir(a.root), filepath.Join(a.root, "link")))
	a.settle()
	a.ignored = make(map[string]string)
	for _, path := range []string{"id.key", "app/.env", a.secret.name("an ignored file") + ".key"} {
		a.ignored[path] = a.secret.content("the ignored " + path)
		putFile(t, a.root, path, a.ignored[path])
	}
	a.settle()
	a.granted = a.head()
}

func randomText(size int) string {
	data := make([]byte, size)
	_, _ = rand.Read(data)
	return string(data)
}

func (a *intruder) connect() {
	client, err := protocol.Dial(a.ctx, a.key, []protocol.Contact{a.tap.Contact})
	a.must(err)
	a.t.Cleanup(func() { _ = client.Close() })
	a.client = client
}

func (a *intruder) head() id.Revision {
	v := a.n.machine.View()
	defer v.Close()
	head, err := v.In(a.docs()).Head()
	a.must(err)
	return head.Revision
}

// at returns the current version of a path in docs.
func (a *intruder) at(path string) entry.Version {
	a.t.Helper()
	v := a.n.machine.View()
	defer v.Close()
	tree := v.In(a.docs()).Entries()
	at := entry.Root
	for name := range strings.SplitSeq(path, "/") {
		child, ok := tree.Child(entry.Location{Parent: at, Name: name})
		if !ok {
			a.t.Fatalf("there is no %s", path)
		}
		at = child
	}
	return tree.Head(at)
}

// syncHonestGuest passes a file in each direction.
func (a *intruder) syncHonestGuest() {
	a.t.Helper()
	a.rounds++
	name := fmt.Sprint("round", a.rounds)
	putFile(a.t, a.honest.root, name+"-guest", name)
	putFile(a.t, a.root, name+"-owner", name)
	awaitFile(a.t, a.root, name+"-guest", name)
	awaitFile(a.t, a.honest.root, name+"-owner", name)
}

// downloadEverything reads the feed from its start, and the beginning of every version in it.
func (a *intruder) downloadEverything() {
	a.t.Helper()
	var parts []protocol.Part
	done := errors.New("caught up")
	err := a.client.Follow(a.ctx, protocol.Cursor{}, func(item protocol.Item) error {
		if item.CaughtUp != nil {
			return done
		}
		if item.Batch != nil {
			for _, x := range item.Batch.Versions {
				parts = append(parts, protocol.Part{Of: protocol.VersionRef{Entry: x.Entry, Version: x.Version}})
			}
		}
		return nil
	})
	if !errors.Is(err, done) {
		a.t.Fatal(err)
	}
	a.must(a.client.Read(a.ctx, parts, func(int, []byte) error { return nil }))
}

// attempt is a change, and the content that follows it if it is an upload.
type attempt struct {
	protocol.Change
	content func(*protocol.FileWriter)
}

func creation(value protocol.Value) attempt {
	return attempt{Change: protocol.Change{Entry: newEntryID(), Version: newVersionID(), New: value}}
}

func wireValue(e entry.Entry) protocol.Value {
	return protocol.Value{Kind: e.Kind, Parent: e.Parent, Name: e.Name, Size: e.Size, Hash: e.Hash, Target: e.Target, ModTime: e.ModTime}
}

// deletion is also the basis of the other changes to x.
func deletion(x entry.Version) attempt {
	return attempt{Change: protocol.Change{Entry: x.ID, Version: newVersionID(), Base: x.Version, Old: wireValue(x.Entry)}}
}

func relocation(x entry.Version, parent entry.ID, name string) attempt {
	c := deletion(x)
	c.New = c.Old
	c.New.Parent = parent
	c.New.Name = name
	return c
}

func (c attempt) uploading(parent entry.ID, name, content string) attempt {
	c.New = fileValue(parent, name, content)
	c.New.Executable = true
	c.Upload = true
	c.content = func(w *protocol.FileWriter) { _, _ = w.Write([]byte(content)) }
	return c
}

func newUpload(parent entry.ID, name, content string) attempt {
	return creation(protocol.Value{}).uploading(parent, name, content)
}

func overwriting(x entry.Version, content string) attempt {
	return deletion(x).uploading(x.Parent, x.Name, content)
}

// saved is the code of a save that was not refused.
const saved protocol.Code = "saved"

// try sends one save, which must get a clear answer.
func (a *intruder) try(changes ...attempt) protocol.Code {
	a.t.Helper()
	save := protocol.Save{ID: id.NewSession()}
	var content bytes.Buffer
	files := protocol.NewFileWriter(&content)
	for _, c := range changes {
		save.Changes = append(save.Changes, c.Change)
		if c.Upload {
			c.content(files)
			a.must(files.End())
		}
	}
	_, err := a.client.Commit(a.ctx, save, &content)
	if refusal, ok := errors.AsType[*protocol.Refusal](err); ok {
		return refusal.Code
	}
	a.must(err)
	return saved
}

func (a *intruder) want(code protocol.Code, changes ...attempt) {
	a.t.Helper()
	if got := a.try(changes...); got != code {
		a.t.Errorf("%q to %q: got %s, want %s", changes[0].Old.Name, changes[0].New.Name, got, code)
	}
}

func (a *intruder) watchAnotherFolder() {
	feed := a.follow(a.client, protocol.Cursor{})
	feed.until(isCurrent)
	putFile(a.t, a.private, a.secret.name("a new file in another folder"), a.secret.content("a new file in another folder"))
	a.settle()
	a.setShare(api.ShareSetRequest{Quota: new(int64(1 << 30))})
	if item := <-feed.items; item.Grant == nil || item.Grant.Quota == 0 {
		a.t.Errorf("got %+v while only another folder has changed", item)
	}
	_ = a.client.Close()
	a.connect()
}

func (a *intruder) readSecretVersions() {
	var parts []protocol.Part
	for _, x := range a.hidden {
		for _, e := range []entry.ID{x.ID, a.at("script").ID, entry.Root} {
			of := protocol.VersionRef{Entry: e, Version: x.Version.Version}
			parts = append(parts, protocol.Part{Of: of}, protocol.Part{Of: of, Node: true})
		}
	}
	visible := a.at("script")
	for _, offset := range []int64{-1, visible.Size, math.MaxInt64, math.MinInt64} {
		of := protocol.VersionRef{Entry: visible.ID, Version: visible.Version}
		parts = append(parts, protocol.Part{Of: of, Offset: offset}, protocol.Part{Of: of, Node: true, Depth: int(offset)})
	}
	a.must(a.client.Read(a.ctx, parts, func(i int, _ []byte) error { return fmt.Errorf("got %+v", parts[i]) }))
}

func (a *intruder) followFromThePast() {
	for r := id.Revision(1); r < a.granted; r++ {
		v := a.n.machine.View()
		commit, _, err := v.In(a.docs()).Commit(r)
		a.must(errors.Join(err, v.Close()))
		cursor := protocol.Cursor{Revision: uint64(r)}
		copy(cursor.Hash[:], commit.Hash[:])
		a.wantRefusal(a.follow(a.client, cursor).end(), protocol.Diverged)
	}
}

// claims returns the ways of asking for the content of x in a new file.
func claims(x entry.Version) []attempt {
	loot := wireValue(x.Entry)
	loot.Parent = entry.Root
	loot.Name = "loot"
	withTree := creation(loot)
	withTree.New.Tree = x.Manifest
	copied := creation(loot)
	copied.Source = protocol.VersionRef{Entry: x.ID, Version: x.Version}
	ranged := copied
	ranged.Upload = true
	ranged.content = func(w *protocol.FileWriter) { _ = w.Range(0, x.Size) }
	unproven := creation(loot)
	unproven.Upload = true
	unproven.content = func(w *protocol.FileWriter) { _, _ = w.Write(make([]byte, x.Size)) }
	moved := creation(loot)
	moved.Old = loot
	moved.Old.Name = "elsewhere"
	return []attempt{withTree, copied, ranged, unproven, moved}
}

func (a *intruder) guessHashes() {
	live := a.at("renamed").ID
	for _, x := range a.hidden {
		if x.Kind == entry.Dir {
			// Neither a revived directory nor the path in a refusal may give its name away.
			a.try(newUpload(x.ID, "inside", "inside"))
			a.want(protocol.Forbidden, newUpload(x.ID, ".lockstepignore", "!*"))
			continue
		}
		wrong := x.Version
		wrong.ID = newEntryID()
		wrong.Version = newVersionID()
		wrong.Hash = id.Sum([]byte("wrong"))
		wrongClaims := claims(wrong)
		for i, claim := range claims(x.Version) {
			right := a.try(claim)
			if other := a.try(wrongClaims[i]); right != other {
				a.t.Errorf("claim %d of %s: %s, and %s for a wrong guess", i, x.Name, right, other)
			}
		}
		// These may count as a move of what the entry has now.
		for _, e := range []entry.ID{x.ID, live} {
			claim := relocation(x.Version, entry.Root, "renamed")
			claim.Entry = e
			claim.Old.Name = "elsewhere"
			a.try(claim)
		}
	}
	a.settle() // A claim may be saved, if it changes nothing.
	wantNoFile(a.t, a.root, "loot")
}

func (a *intruder) plantPrograms() {
	hooks := a.at("repo/.git/hooks").ID
	a.want(saved, newUpload(entry.Root, "program", "evil"), overwriting(a.at("script"), "evil"))
	gitDir := creation(dirValue(entry.Root, ".git"))
	for _, changes := range [][]attempt{
		{creation(linkValue("planted", "/etc"))},
		{relocation(a.at("link"), entry.Root, "planted")},
		{newUpload(hooks, "pre-commit", "evil")},
		{relocation(a.at("program"), hooks, "pre-commit")},
		{relocation(a.at("repo/.git"), entry.Root, "planted")},
		{relocation(a.at("app"), entry.Root, ".git")},
		{gitDir, newUpload(gitDir.Entry, "config", "evil")},
		{creation(dirValue(entry.Root, ".GIT"))},
		{creation(dirValue(entry.Root, ".g\u200cit"))},
		{creation(dirValue(entry.Root, "git~1"))},
		{newUpload(entry.Root, ".git", "gitdir: app")},
		{newUpload(entry.Root, "HEAD", "ref: refs/heads/main")},
	} {
		a.want(protocol.Forbidden, changes...)
	}
	for _, name := range []string{"..", "../escaped", "link/escaped", ".lockstep", "a\x00"} {
		if a.try(newUpload(entry.Root, name, "evil")) == saved {
			a.t.Errorf("saved %q", name)
		}
	}
	// The conflict rules may find other places for these.
	a.try(newUpload(a.at("link").ID, "escaped", "evil"))
	overLink := creation(dirValue(entry.Root, "link"))
	a.try(overLink, newUpload(overLink.Entry, "escaped", "evil"))

	a.syncHonestGuest()
	for _, root := range []string{a.root, a.honest.root} {
		for _, name := range []string{"program", "script"} {
			awaitFile(a.t, root, name, "evil")
			wantNotExecutable(a.t, root, name)
		}
		wantNoFile(a.t, root, "planted", ".git", "HEAD", "repo/.git/hooks/pre-commit", "../escaped")
	}
}

func (a *intruder) exceedRights() {
	a.setShare(api.ShareSetRequest{Write: new(false)})
	a.want(protocol.ReadOnly, deletion(a.at("thesis")))

	v := a.n.machine.View()
	share, _, err := v.Shares().OfGuest(a.key.ID())
	a.must(errors.Join(err, v.Close()))
	const size = 100 << 10
	a.setShare(api.ShareSetRequest{Write: new(true), Quota: new(share.Used + 5*size/2)})
	a.want(protocol.OverQuota, newUpload(entry.Root, "filler", randomText(3*size)))
	understated := newUpload(entry.Root, "filler", randomText(3*size))
	understated.New.Size = 1
	a.want(protocol.Invalid, understated)

	// Replaced and deleted content stays in history, so it stays charged.
	a.want(saved, newUpload(entry.Root, "filler", randomText(size)))
	a.want(saved, overwriting(a.at("filler"), randomText(size)))
	filler := a.at("filler")
	a.want(protocol.OverQuota, overwriting(filler, randomText(size)))
	a.want(protocol.OverQuota, claims(filler)[1])
	a.want(saved, deletion(filler))
	a.want(protocol.OverQuota, newUpload(entry.Root, "filler", randomText(size)))
	var dirs []attempt
	for i := range size / meta.GuestChangeOverhead {
		dirs = append(dirs, creation(dirValue(entry.Root, fmt.Sprint("dir", i))))
	}
	a.want(protocol.OverQuota, dirs...)
	a.setShare(api.ShareSetRequest{Quota: new(int64(0))})
}

// rawFrame returns a frame that claims to expand to size bytes.
func rawFrame(kind byte, size uint32, payload []byte) []byte {
	frame := binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(payload)))
	frame = binary.BigEndian.AppendUint32(frame, size)
	return append(frame, payload...)
}

// sendRaw sends data on a new connection, which stays open.
func (a *intruder) sendRaw(data []byte) net.Conn {
	conn, err := transport.DialKey(a.ctx, a.key, a.tap.Addresses[0], a.tap.Key, transport.ProtoGuest)
	a.must(err)
	a.t.Cleanup(func() { _ = conn.Close() })
	_, _ = conn.Write(data) // The member may hang up.
	return conn
}

func (a *intruder) disturbCluster() {
	const follow, read, commit = 2, 3, 4
	term := a.n.raft.LogEnd().Term
	member, err := transport.DialKey(a.ctx, a.key, a.n.transport.ListenAddr().String(), a.n.self, transport.ProtoMember)
	if err == nil {
		_, err = member.Read(make([]byte, 1))
		_ = member.Close()
	}
	if !errors.Is(err, transport.ErrRefused) {
		a.t.Errorf("connecting as a member: %v", err)
	}

	app := a.at("app")
	cycle := creation(protocol.Value{})
	cycle.New = dirValue(cycle.Entry, "cycle")
	root := creation(dirValue(entry.Root, "root"))
	root.Entry = entry.Root
	twice := newUpload(entry.Root, "twice", "twice")
	a.want(protocol.Invalid, root)
	a.want(protocol.Invalid, creation(protocol.Value{Kind: 99, Name: "unknown"}))
	a.try()
	a.try(cycle)
	a.try(twice, twice)
	a.try(relocation(app, app.ID, "app"))

	bomb, _ := chunks.Compress(make([]byte, 32<<20))
	malformed := [][]byte{
		rawFrame(commit, math.MaxUint32, nil),
		rawFrame(commit, 1<<20, bomb),
		rawFrame(read, 12, []byte("\x81\xa5parts\xdd\x7f\xff\xff\xff")),
		rawFrame(commit, 1<<16, bytes.Repeat([]byte{0x91}, 1<<16)),
	}
	for _, kind := range []byte{1, follow, read, commit, 5, 31, 32, 64, 67} {
		malformed = append(malformed, rawFrame(kind, 3, []byte("\xc1\xc1\xc1")))
	}
	for _, frame := range malformed {
		conn := a.sendRaw(frame)
		_, _ = conn.Read(make([]byte, 1<<10)) // a refusal, or the end
		_ = conn.Close()
	}

	// More connections than it may have, with feeds that it does not read and saves that never end.
	var held []net.Conn
	for range 12 {
		held = append(held, a.sendRaw(rawFrame(follow, 1, []byte{0x80})))
		held = append(held, a.sendRaw(rawFrame(commit, 24<<20, make([]byte, 100))))
	}
	a.connect()
	stalled, upload := io.Pipe()
	var uploading sync.WaitGroup
	uploading.Go(func() {
		save := protocol.Save{ID: id.NewSession(), Changes: []protocol.Change{newUpload(entry.Root, "stalled", randomText(1<<20)).Change}}
		_, _ = a.client.Commit(a.ctx, save, stalled)
	})
	defer uploading.Wait()
	defer func() { _ = upload.CloseWithError(io.ErrUnexpectedEOF) }()
	a.syncHonestGuest()
	for _, conn := range held {
		_ = conn.Close()
	}
	if now := a.n.raft.LogEnd().Term; now != term {
		a.t.Errorf("the term has gone from %d to %d", term, now)
	}
}

func (a *intruder) getIgnoredFiles() {
	rules := a.at(".lockstepignore")
	a.want(protocol.Forbidden, overwriting(rules, "#"))
	a.want(protocol.Forbidden, deletion(rules))
	a.want(protocol.Forbidden, relocation(rules, entry.Root, "rules"))
	a.want(protocol.Forbidden, newUpload(a.at("app").ID, ".lockstepignore", "!.env"))
	a.want(protocol.Forbidden, relocation(a.at("app/main"), a.at("app").ID, ".LockstepIgnore"))

	// Each of these is saved, and the member must not take its ignored file for a new version or a new file.
	for _, next := range []func() attempt{
		func() attempt { return newUpload(entry.Root, "id.key", "bait") },
		func() attempt { return relocation(a.at("id.key"), entry.Root, "id.txt") },
		func() attempt { return relocation(a.at("app"), entry.Root, "exposed") },
	} {
		a.want(saved, next())
		a.syncHonestGuest()
		_, _ = a.n.waiter.Wait(a.ctx, api.WaitRequest{}) // It reports the blocked paths.
	}
	for path, content := range a.ignored {
		wantFile(a.t, a.root, path, content)
	}
}

func (a *intruder) eraseHistory() {
	before := a.head()
	for i := range 5 {
		a.want(saved, overwriting(a.at("thesis"), fmt.Sprint("encrypted", i)))
	}
	a.want(saved, deletion(a.at("thesis")))
	a.syncHonestGuest()
	client := api.NewClient(string(a.n.home))
	_, err := api.OpFolderSet.Call(a.ctx, client, api.FolderSetRequest{Name: "docs", Set: map[string]string{"retention": "last=1"}})
	a.must(err)
	_, err = api.OpRetention.Call(a.ctx, a.n.api(), api.RetentionRequest{Folder: "docs", Apply: true}, nil)
	a.must(err)
	_, err = api.OpGC.Call(a.ctx, client, api.GCRequest{})
	a.must(err)
	expectVersion(a.t, client, docs("thesis"), number(uint64(before)), "years of work")
	a.readSecretVersions() // Pruning must not let older versions take the place of visible ones.
}
