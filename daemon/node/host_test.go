package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// hostFixture is a member that syncs the folder docs, for guests that only speak the protocol.
type hostFixture struct {
	t    *testing.T
	ctx  context.Context
	n    *node
	root string
	stop func()
}

func newHostFixture(t *testing.T) *hostFixture {
	t.Helper()
	_, h := newHome(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	f := &hostFixture{t: t, ctx: ctx}
	f.start(h)
	t.Cleanup(func() { f.stop() })
	f.root = f.addFolder("docs")
	return f
}

func (f *hostFixture) start(home string) {
	f.stop = startNode(f.t, f.ctx, home, func(n *node) { f.n = n })
}

func (f *hostFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *hostFixture) addFolder(name string) string {
	root := mkdir(f.t, filepath.Dir(string(f.n.home)), name)
	_, err := api.OpFolderAdd.Call(f.ctx, f.n.api(), api.FolderAddRequest{Path: api.RawPath(root)})
	f.must(err)
	return root
}

func (f *hostFixture) save(root, name string) {
	f.t.Helper()
	f.must(os.WriteFile(filepath.Join(root, name), []byte("content of "+name), 0o644))
	_, err := f.n.waiter.Wait(f.ctx, api.WaitRequest{})
	f.must(err)
}

func (f *hostFixture) propose(cmd command.Command) {
	f.t.Helper()
	out, err := f.n.proposer.Do(f.ctx, cmd)
	if err != nil || out.Kind == meta.Refused {
		f.t.Fatalf("%+v: %+v, %v", cmd, out, err)
	}
}

func (f *hostFixture) docs() id.Folder {
	v := f.n.machine.View()
	defer v.Close()
	folder, _, err := v.FolderByName("docs")
	f.must(err)
	return folder.ID
}

// wireGuest is a key, and its connection to a member.
type wireGuest struct {
	*protocol.Client
	key    *transport.Identity
	share  command.ShareID
	secret protocol.Secret
}

func (f *hostFixture) dial(key *transport.Identity, to *node) *protocol.Client {
	f.t.Helper()
	c, err := protocol.Dial(f.ctx, key, []protocol.Contact{{Key: to.self, Addresses: []string{to.transport.ListenAddr().String()}}})
	f.must(err)
	f.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (f *hostFixture) stranger() wireGuest {
	key, err := transport.NewIdentity()
	f.must(err)
	return wireGuest{Client: f.dial(key, f.n), key: key}
}

// guest shares docs with a new key.
func (f *hostFixture) guest(name string) wireGuest {
	f.t.Helper()
	g := f.stranger()
	g.secret = protocol.NewSecret()
	_, _ = rand.Read(g.share[:])
	f.propose(command.ShareCmd{
		Op: command.ShareAdd, ID: g.share, Folder: f.docs(), Name: name, Invitation: g.secret.Hash(),
	})
	_, err := g.Accept(f.ctx, g.secret)
	f.must(err)
	return g
}

// wireFeed is a feed in progress. err is set once items is closed.
type wireFeed struct {
	f     *hostFixture
	items chan protocol.Item
	err   error
}

func (f *hostFixture) follow(c *protocol.Client, after protocol.Cursor) *wireFeed {
	w := &wireFeed{f: f, items: make(chan protocol.Item, 64)}
	go func() {
		defer close(w.items)
		w.err = c.Follow(f.ctx, after, func(item protocol.Item) error {
			select {
			case w.items <- item:
			case <-f.ctx.Done():
			}
			return nil
		})
	}()
	return w
}

// until returns the items up to the first that matches.
func (w *wireFeed) until(matches func(protocol.Item) bool) (items []protocol.Item) {
	w.f.t.Helper()
	for item := range w.items {
		items = append(items, item)
		if matches(item) {
			return items
		}
	}
	w.f.t.Fatalf("the feed has ended: %v", w.err)
	return nil
}

// file waits for a version with the given name, and returns its only chunk.
func (w *wireFeed) file(name string) (part protocol.Part) {
	w.f.t.Helper()
	w.until(func(item protocol.Item) bool {
		if item.Batch == nil {
			return false
		}
		return slices.ContainsFunc(item.Batch.Versions, func(x protocol.Version) bool {
			part.Of = protocol.VersionRef{Entry: x.Entry, Version: x.Version}
			return x.Value.Name == name
		})
	})
	return part
}

func (w *wireFeed) end() error {
	for range w.items {
		continue
	}
	return w.err
}

func isCurrent(item protocol.Item) bool { return item.CaughtUp != nil && item.CaughtUp.Current }

func (f *hostFixture) wantRefusal(err error, code protocol.Code) {
	f.t.Helper()
	if r, ok := errors.AsType[*protocol.Refusal](err); !ok || r.Code != code {
		f.t.Errorf("got %v, want the refusal %s", err, code)
	}
}

func (f *hostFixture) read(c *protocol.Client, part protocol.Part) (content string, err error) {
	err = c.Read(f.ctx, []protocol.Part{part}, func(_ int, data []byte) error {
		content = string(data)
		return nil
	})
	return content, err
}

func TestHostRedeemsAnInvitationOnce(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	g := f.guest("friend")
	applied := f.n.machine.AppliedIndex()
	grant, err := g.Accept(f.ctx, g.secret)
	if err != nil || grant.Folder != "docs" || grant.Guest != "friend" || grant.Owner != "a" || len(grant.Members) != 1 {
		t.Errorf("accepting again: %+v, %v", grant, err)
	}
	other := f.stranger()
	for range 20 {
		_, err = other.Accept(f.ctx, g.secret)
		f.wantRefusal(err, protocol.Used)
		_, err = other.Accept(f.ctx, protocol.NewSecret())
		f.wantRefusal(err, protocol.UnknownGuest)
	}
	f.wantRefusal(f.follow(other.Client, protocol.Cursor{}).end(), protocol.UnknownGuest)
	if entries := f.n.machine.AppliedIndex() - applied; entries >= 20 {
		t.Errorf("a stranger has caused %d log entries", entries)
	}
}

func TestHostFeedHasOnlyItsFolderAndGrant(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	g := f.guest("friend")
	feed := f.follow(g.Client, protocol.Cursor{})
	if items := feed.until(isCurrent); items[0].Grant == nil {
		t.Errorf("the first item is %+v", items[0])
	}

	f.save(f.addFolder("private"), "salary")
	f.guest("other")
	f.propose(command.ShareCmd{Op: command.ShareSet, ID: g.share, Set: command.SetWrite, Write: true})
	if item := <-feed.items; item.Grant == nil || !item.Grant.Write {
		t.Errorf("got %+v before the new rights", item)
	}

	const mapped = "8.8.4.4:7417"
	f.must(f.n.addresses.Set(f.n.self, addrbook.Mapped, mapped))
	feed.until(func(item protocol.Item) bool {
		return item.Grant != nil && slices.Contains(item.Grant.Members[0].Addresses, mapped)
	})
	f.save(f.root, "plan")
	if content, err := f.read(g.Client, feed.file("plan")); err != nil || content != "content of plan" {
		t.Errorf("got %q, %v", content, err)
	}

	beyond := protocol.Cursor{Revision: 1000}
	f.wantRefusal(f.follow(g.Client, beyond).end(), protocol.Diverged)
}

func TestHostEndsAccessAndSaysWhy(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	f.save(f.root, "plan")
	bystander := f.guest("bystander")
	others := f.follow(bystander.Client, protocol.Cursor{})
	for code, end := range map[protocol.Code]func() command.ShareCmd{
		protocol.Revoked: func() command.ShareCmd { return command.ShareCmd{Op: command.ShareRevoke} },
		protocol.Expired: func() command.ShareCmd {
			return command.ShareCmd{
				Op: command.ShareSet, Set: command.SetExpires, Expires: time.Now().Add(200 * time.Millisecond),
			}
		},
	} {
		g := f.guest(string(code))
		feed := f.follow(g.Client, protocol.Cursor{})
		part := feed.file("plan")
		_, err := f.read(g.Client, part) // leaves a connection open
		f.must(err)
		cmd := end()
		cmd.ID = g.share
		f.propose(cmd)
		f.wantRefusal(feed.end(), code)
		if content, err := f.read(g.Client, part); err == nil || content != "" {
			t.Errorf("%s: read %q, %v", code, content, err)
		}
		f.wantRefusal(f.follow(f.dial(g.key, f.n), protocol.Cursor{}).end(), code)
	}
	f.save(f.root, "later")
	others.file("later")
	f.propose(command.FolderCmd{Op: command.FolderRemove, ID: f.docs()})
	f.wantRefusal(others.end(), protocol.Revoked)
}

func TestHostRemembersTheLastContact(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	g := f.guest("friend")
	f.follow(g.Client, protocol.Cursor{}).until(isCurrent)
	before, online := f.n.host.LastContact(g.share)
	if !online {
		t.Error("the guest is not online")
	}
	f.stop()
	f.start(string(f.n.home))
	if last, online := f.n.host.LastContact(g.share); online || last.Unix() < before.Unix() {
		t.Errorf("after a restart: %v, online %v; want at least %v", last, online, before)
	}
}

func TestHostAcrossMembers(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	nodes := voterCluster(t)
	f := &hostFixture{t: t, ctx: testContext(t), n: nodes[0]}
	f.root = f.addFolder("docs")
	f.save(f.root, "plan")
	g := f.guest("friend")
	relay := nodes[2] // does not sync the folder
	waitUntil(t, "the guest is known", func() bool { return relay.host.IsGuest(g.key.ID()) })
	c := f.dial(g.key, relay)
	feed := f.follow(c, protocol.Cursor{})
	part := feed.file("plan")
	if content, err := f.read(c, part); err != nil || content != "content of plan" {
		t.Errorf("got %q, %v", content, err)
	}
	waitUntil(t, "another member sees the guest", func() bool {
		_, online := nodes[1].host.LastContact(g.share)
		return online
	})

	_, err := api.OpNodeRemove.Call(f.ctx, f.n.api(), api.NodeRemoveRequest{Name: "n2", Force: true})
	f.must(err)
	waitUntil(t, "the member knows of its removal", func() bool { return !relay.host.IsGuest(g.key.ID()) })
	if _, err := f.read(f.dial(g.key, relay), part); !errors.Is(err, protocol.ErrUnavailable) {
		t.Errorf("reading from a removed member: %v", err)
	}
	if err := feed.end(); f.ctx.Err() != nil {
		t.Errorf("a removed member has kept its feed: %v", err)
	}
}

// The memory includes that of the readers, which run in this process.
func TestHostServes200Readers(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	f := newHostFixture(t)
	inUse := func() uint64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return stats.HeapInuse + stats.StackInuse
	}
	before := inUse()
	f.save(f.root, "first")
	var readers []func(name string)
	for i := range 200 {
		g := f.guest(fmt.Sprint("reader", i))
		feed := f.follow(g.Client, protocol.Cursor{})
		receive := func(name string) {
			if content, err := f.read(g.Client, feed.file(name)); err != nil || content != "content of "+name {
				t.Errorf("got %q, %v", content, err)
			}
		}
		receive("first")
		readers = append(readers, receive)
	}
	sentBefore, receivedBefore := f.n.transport.Traffic()
	started := time.Now()
	f.must(os.WriteFile(filepath.Join(f.root, "edit"), []byte("content of edit"), 0o644))
	for _, receive := range readers {
		receive("edit")
	}
	took := time.Since(started)
	sent, received := f.n.transport.Traffic()
	grown := int64(inUse()-before) >> 20
	t.Logf("delivered in %v, with %d bytes sent and %d received; memory grew by %d MiB", took, sent-sentBefore, received-receivedBefore, grown)
	if grown > 96 { // The collector needs as much again, and an idle node has the rest of 256 MB.
		t.Errorf("memory grew by %d MiB", grown)
	}
}
