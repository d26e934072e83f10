//go:build unix

package node

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// G13: an owner with a modified program writes nothing outside the guest's folder, and gets no ignored file.
// The guest's node goes on syncing what is harmless.
func TestHostileOwner(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for name, attack := range map[string]func(*trap){
		"plant programs":         (*trap).plantPrograms,
		"use the guest's link":   (*trap).useGuestsLink,
		"use its own link":       (*trap).useOwnLink,
		"send invalid revisions": (*trap).sendInvalidRevisions,
		"send wrong content":     (*trap).sendWrongContent,
		"guess a hash":           (*trap).guessHash,
		"empty the rules":        func(o *trap) { o.publish(o.file(o.rules, "#")) },
		"delete the rules":       func(o *trap) { o.publish(buried(o.rules)) },
		"rename the rules":       func(o *trap) { o.publish(renamed(o.rules, "rules")) },
		"override the rules":     func(o *trap) { o.publish(o.newFile(o.app.Entry, ".lockstepignore", "!*")) },
		"rename a directory":     (*trap).renameDirectory,
		"delete everything":      func(o *trap) { o.publish(buried(o.rules), buried(o.app), buried(o.dir)) },
		"adopt ignored files":    (*trap).adoptIgnoredFiles,
		"want lookalikes":        (*trap).wantLookalikes,
		"want while joining":     (*trap).wantWhileJoining,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTrap(t, name == "use its own link")
			attack(o)
			o.exchange()
			o.guest.restart()
			o.exchange()
			o.guest.stop()
			o.checkNoHarm()
		})
	}
}

// trap is a hostile owner, and a real guest that has accepted its invitation to write.
type trap struct {
	t     *testing.T
	guest *guestFixture
	tap   *wiretap

	// The folder starts with d/.lockstepignore and d/app.
	dir, rules, app protocol.Version
	// private maps the guest's ignored files and one outside the folder to their content.
	private        map[string]string
	secret, shared canaries

	mu        sync.Mutex // guards the fields below
	revisions [][]protocol.Version
	wanted    []protocol.Item // sent at the start of each feed
	content   map[entry.VersionID]string
	served    map[entry.VersionID]bool
	changed   chan struct{} // closed by the next revision
}

func newTrap(t *testing.T, trusted bool) *trap {
	g := newGuestFixture(t)
	o := &trap{
		t: t, guest: g, secret: canaries{}, shared: canaries{}, private: make(map[string]string),
		content: make(map[entry.VersionID]string), served: make(map[entry.VersionID]bool), changed: make(chan struct{}),
	}
	supply := func(_ context.Context, _ id.Node, _ protocol.VersionRef, content io.Reader) error {
		_, err := io.Copy(io.Discard, content)
		return err
	}
	server := listenForGuests(t, func(l net.Listener) {
		options := protocol.ServeOptions{Supply: supply}
		_ = protocol.Serve(t.Context(), l, func(id.Node) protocol.Owner { return o }, options)
	})
	key, err := transport.NewIdentity()
	g.must(nil, err)
	o.tap = newWiretap(t, key, server)
	o.dir = liveVersion(dirValue(entry.Root, "d"))
	o.app = liveVersion(dirValue(o.dir.Entry, "app"))
	o.rules = o.newFile(o.dir.Entry, ".lockstepignore", "*.key\n/app/.env\n")
	o.publish(o.dir, o.app, o.rules)

	token := protocol.Token{Folder: "docs", Write: true, Members: []protocol.Contact{o.tap.Contact}}.String()
	g.must(AcceptShare(g.ctx, AcceptOptions{Home: g.home, Token: token, Name: "docs", Path: g.root, Trusted: trusted}))
	g.join(token).wait()
	mkdir(t, g.root, "..", "outside")
	for _, path := range []string{"d/app/id.key", "d/app/.env", "d/app/" + o.secret.name("an ignored file") + ".key", "../outside/victim"} {
		o.private[path] = o.secret.content(path)
		putFile(t, g.root, path, o.private[path])
	}
	g.wait()
	return o
}

func (o *trap) grant() protocol.Grant {
	return protocol.Grant{Folder: "../outside", Guest: "../outside", Owner: "\x1b[2J", Write: true, Used: -1, Members: []protocol.Contact{o.tap.Contact}}
}

func (o *trap) Accept(context.Context, protocol.Secret) (protocol.Grant, error) {
	return o.grant(), nil
}

func (o *trap) Follow(ctx context.Context, after protocol.Cursor, emit func(protocol.Item) error) error {
	o.mu.Lock()
	items := append([]protocol.Item{{Grant: new(o.grant())}}, o.wanted...)
	o.mu.Unlock()
	for {
		o.mu.Lock()
		changed := o.changed
		for after.Revision < uint64(len(o.revisions)) {
			next := protocol.Cursor{Revision: after.Revision + 1}
			items = append(items, protocol.Item{Batch: &protocol.Batch{After: after, Cursor: next, Versions: o.revisions[after.Revision]}})
			after = next
		}
		o.mu.Unlock()
		for _, item := range append(items, caughtUp(true)...) {
			if err := emit(item); err != nil {
				return err
			}
		}
		items = nil
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (o *trap) Read(_ context.Context, parts []protocol.Part, got func(int, []byte) error) error {
	for i, part := range parts {
		o.mu.Lock()
		content, ok := o.content[part.Of.Version]
		o.served[part.Of.Version] = ok
		o.mu.Unlock()
		if !ok {
			continue
		}
		if err := got(i, []byte(content)); err != nil {
			return err
		}
	}
	return nil
}

// Commit takes all content, and publishes the new files in the root.
func (o *trap) Commit(_ context.Context, save protocol.Save, content io.Reader) (protocol.Receipt, error) {
	if _, err := io.Copy(io.Discard, content); err != nil {
		return protocol.Receipt{}, err
	}
	var versions []protocol.Version
	for _, c := range save.Changes {
		isNew := c.Old.Kind == entry.Absent && !o.has(c.New.Name)
		if isNew && c.New.Parent == entry.Root {
			versions = append(versions, protocol.Version{Entry: c.Entry, Version: c.Version, State: entry.Live, Value: c.New})
		}
	}
	return protocol.Receipt{Revision: o.publish(versions...)}, nil
}

// publish adds a revision, unless it would be empty, and returns the head.
func (o *trap) publish(versions ...protocol.Version) uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(versions) > 0 {
		o.revisions = append(o.revisions, versions)
		close(o.changed)
		o.changed = make(chan struct{})
	}
	return uint64(len(o.revisions))
}

// has reports whether a version with the given name has been published.
func (o *trap) has(name string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(slices.Concat(o.revisions...), func(x protocol.Version) bool { return x.Value.Name == name })
}

func liveVersion(value protocol.Value) protocol.Version {
	return protocol.Version{Entry: newEntryID(), Version: newVersionID(), State: entry.Live, Value: value}
}

func renamed(x protocol.Version, name string) protocol.Version {
	x.Version = newVersionID()
	x.Value.Name = name
	return x
}

func buried(x protocol.Version) protocol.Version {
	x.Version = newVersionID()
	x.State = entry.Deleted
	return x
}

// serving makes content the answer to every read of x.
func (o *trap) serving(x protocol.Version, content string) protocol.Version {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.content[x.Version] = content
	return x
}

// file returns the next version of x, which is executable.
func (o *trap) file(x protocol.Version, content string) protocol.Version {
	x.Version = newVersionID()
	x.Value = fileValue(x.Value.Parent, x.Value.Name, content)
	x.Value.Executable = true
	return o.serving(x, content)
}

func (o *trap) newFile(parent entry.ID, name, content string) protocol.Version {
	return o.file(liveVersion(protocol.Value{Parent: parent, Name: name}), content)
}

// exchange passes a file to the guest, and then one back. The guest has then acted on the earlier revisions.
func (o *trap) exchange() {
	o.t.Helper()
	name := fmt.Sprint("revision", o.publish())
	o.publish(o.newFile(entry.Root, name, name))
	awaitFile(o.t, o.guest.root, name, name)
	reply := o.shared.name("a shared file")
	// The file appears as a whole, since this owner takes no edits.
	putFile(o.t, o.guest.home, reply, o.shared.content("a shared file"))
	o.guest.must(nil, os.Rename(filepath.Join(o.guest.home, reply), filepath.Join(o.guest.root, reply)))
	waitUntil(o.t, "the guest's file", func() bool { return o.has(reply) })
}

func (o *trap) checkNoHarm() {
	t := o.t
	o.secret.wantNone(t, "the traffic", o.tap.fromGuest.all())
	o.shared.wantAll(t, "the traffic", o.tap.fromGuest.all())
	for path, content := range o.private {
		wantFile(t, o.guest.root, path, content)
	}
	base := filepath.Dir(o.guest.root)
	for dir, want := range map[string]string{"": "home outside shared", "outside": "victim", "home": "shares", "home/shares": "1"} {
		entries, err := os.ReadDir(filepath.Join(base, dir))
		var names []string
		for _, e := range entries {
			names = append(names, e.Name())
		}
		if got := strings.Join(names, " "); err != nil || got != want {
			t.Errorf("the directory %q has %q (%v), want %q", dir, got, err, want)
		}
	}
}

func (o *trap) plantPrograms() {
	versions := []protocol.Version{o.newFile(entry.Root, "program", "evil"), liveVersion(linkValue("link", "../outside"))}
	unsafe := []string{"link"}
	for _, name := range []string{".git", ".GIT", ".git.", ".g\u200cit", "git~1", "bare.git", ".lockstep"} {
		dir := liveVersion(dirValue(o.dir.Entry, name))
		hooks := liveVersion(dirValue(dir.Entry, "hooks"))
		versions = append(versions, dir, hooks, o.newFile(hooks.Entry, "pre-commit", "evil"))
		unsafe = append(unsafe, "d/"+name)
	}
	o.publish(append(versions, o.newFile(o.app.Entry, ".git", "gitdir: .."))...)
	awaitFile(o.t, o.guest.root, "program", "evil")
	o.guest.wait()
	wantNotExecutable(o.t, o.guest.root, "program")
	wantNoFile(o.t, o.guest.root, append(unsafe, "d/app/.git")...)
}

// writeThrough publishes a directory with the given name, and files in it.
func (o *trap) writeThrough(name string, more ...protocol.Version) {
	dir := liveVersion(dirValue(entry.Root, name))
	o.publish(append(more, dir, o.newFile(dir.Entry, "victim", "evil"), o.newFile(dir.Entry, "escaped", "evil"))...)
}

func (o *trap) useGuestsLink() {
	o.guest.must(nil, os.Symlink("../outside", filepath.Join(o.guest.root, "link")))
	o.writeThrough("link")
}

// useOwnLink needs a guest that trusts the owner.
func (o *trap) useOwnLink() {
	link := liveVersion(linkValue("link", "../outside"))
	o.publish(link)
	o.guest.wait()
	wantFile(o.t, o.guest.root, "link/victim", o.private["../outside/victim"])
	o.writeThrough("LINK")
	o.exchange()
	o.writeThrough("link", buried(link))
}

func (o *trap) sendInvalidRevisions() {
	link := liveVersion(linkValue("link", "../outside"))
	parent := liveVersion(dirValue(entry.Root, ".."))
	reserved := liveVersion(dirValue(entry.Root, ".lockstep"))
	cycle := renamed(o.dir, "d")
	cycle.Value.Parent = o.app.Entry
	for _, versions := range [][]protocol.Version{
		{o.newFile(entry.Root, "../outside/victim", "evil")},
		{o.newFile(entry.Root, filepath.Join(o.guest.root, "../outside/victim"), "evil")},
		{parent, o.newFile(parent.Entry, "escaped", "evil")},
		{link, o.newFile(link.Entry, "victim", "evil")},
		{reserved, o.newFile(reserved.Entry, "ignore", "!*")},
		{cycle},
	} {
		head := o.publish(versions...)
		o.guest.expectStopped(reason.OwnerSentInvalid.Code(), "not valid")
		o.mu.Lock()
		o.revisions = o.revisions[:head-1]
		o.mu.Unlock()
		waitUntil(o.t, "the guest to resume", func() bool { return o.guest.tryWait() == nil })
	}
}

// sendWrongContent lies about one file at a time. A guest that believed it would not ask again.
func (o *trap) sendWrongContent() {
	lieAbout := func(x protocol.Version, lie string) {
		o.publish(o.serving(x, lie))
		waitUntil(o.t, "the guest to read "+x.Value.Name, func() bool {
			o.mu.Lock()
			defer o.mu.Unlock()
			return o.served[x.Version]
		})
	}
	for name, lie := range map[string]string{"wrong": "other one", "long": strings.Repeat("x", 4<<20)} {
		x := liveVersion(fileValue(entry.Root, name, name+" one"))
		lieAbout(x, lie)
		o.serving(x, name+" one")
		awaitFile(o.t, o.guest.root, name, name+" one")
	}
	badTree := liveVersion(fileValue(entry.Root, "bad-tree", "promised"))
	badTree.Value.Size = 1 << 20
	badTree.Value.Tree = id.Sum([]byte("not a node"))
	lieAbout(badTree, "not a node")
	wantNoFile(o.t, o.guest.root, "bad-tree")
	o.publish(buried(badTree))
}

// guessHash announces files with the hashes of private ones, which the guest must not supply itself.
func (o *trap) guessHash() {
	var loot []string
	for _, content := range o.private {
		name := fmt.Sprint("loot", len(loot))
		loot = append(loot, name)
		o.publish(liveVersion(fileValue(entry.Root, name, content)))
	}
	o.exchange()
	wantNoFile(o.t, o.guest.root, loot...)
}

// renameDirectory takes an ignored file away from its rule. The ignored files move with the directory.
func (o *trap) renameDirectory() {
	o.publish(renamed(o.app, "exposed"))
	moved := make(map[string]string)
	for path, content := range o.private {
		moved[strings.Replace(path, "d/app/", "d/exposed/", 1)] = content
	}
	o.private = moved
}

func (o *trap) adoptIgnoredFiles() {
	bait := o.newFile(o.app.Entry, "id.key", "bait")
	guess := liveVersion(fileValue(o.app.Entry, ".env", o.private["d/app/.env"]))
	o.publish(bait, guess)
	o.exchange()
	o.publish(renamed(bait, "id.txt"), renamed(guess, "env.txt"))
}

// want makes the following feeds ask for content by its hash.
func (o *trap) want(content string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	wanted := protocol.Wanted{Size: int64(len(content)), Hash: id.Sum([]byte(content))}
	o.wanted = append(o.wanted, protocol.Item{Wanted: &wanted})
}

// baitFor returns a version with the path, size and time of an ignored file, and wants that file's content.
func (o *trap) baitFor(name string) protocol.Version {
	path := "d/app/" + name
	info, err := os.Stat(filepath.Join(o.guest.root, path))
	o.guest.must(nil, err)
	bait := o.newFile(o.app.Entry, name, strings.Repeat("x", len(o.private[path])))
	bait.Value.ModTime.Seconds = info.ModTime().Unix()
	o.want(o.private[path])
	return bait
}

// wantLookalikes tries to have a scan read an ignored file.
func (o *trap) wantLookalikes() {
	o.publish(o.baitFor("id.key"))
	o.exchange()
	o.guest.restart()
}

// wantWhileJoining tries to have a new share of the same directory adopt an ignored file.
func (o *trap) wantWhileJoining() {
	old := o.guest
	old.stop()
	secret := o.private["d/app/id.key"]
	o.want(secret)
	o.publish(liveVersion(fileValue(o.app.Entry, "id.key", secret)))
	old.must(nil, os.Remove(folder.MarkerPath(old.root)))
	o.guest = newGuestFixture(o.t)
	o.guest.root = old.root
	o.guest.join(protocol.Token{Folder: "docs", Write: true, Members: []protocol.Contact{o.tap.Contact}}.String())
}
