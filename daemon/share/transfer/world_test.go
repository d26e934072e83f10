package transfer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/share/feed"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/daemon/storage/liveset"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func random(seed byte, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data)
	return data
}

func ingest(t *testing.T, store *chunks.Store, data []byte) chunks.File {
	t.Helper()
	file, err := store.Ingest(t.Context(), bytes.NewReader(data), int64(len(data)), chunks.Pack)
	check(t, err)
	return file
}

func put(path id.Path, file chunks.File) func(*pathedit.Editor) {
	return func(e *pathedit.Editor) { e.Put(path, historytest.Put("", file).New) }
}

// directLog applies proposals at once, in place of Raft.
type directLog struct {
	mu      sync.Mutex
	machine *meta.StateMachine
}

func (l *directLog) Propose(_ context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	entries, err := meta.LogEntries(env, body, time.Now())
	for _, e := range entries {
		err = errors.Join(err, l.machine.Apply(l.machine.AppliedIndex()+1, e))
	}
	outcome, _ := l.machine.Result(l.machine.AppliedIndex())
	return outcome, err
}

// machine is a one-member cluster with a chunk store.
type machine struct {
	*historytest.Fixture
	proposer *propose.Proposer
	log      *directLog
}

func newMachine(t *testing.T) machine {
	f := historytest.New(t)
	f.OpenChunks()
	log := &directLog{machine: f.Machine}
	p := propose.New(propose.Options{Self: f.Self, Local: f.Local, Machine: f.Machine, Sender: log})
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return machine{f, p, log}
}

// do applies a command in a lane.
func (m machine) do(lane id.Folder, cmd command.Command) {
	m.T.Helper()
	out, err := m.proposer.Series(m.T.Context(), lane, 1, func(int, id.Sequence) command.Command { return cmd })
	if err != nil || out[0].Kind == meta.Refused {
		m.T.Fatalf("%T: %v, %+v", cmd, err, out)
	}
}

// waitForEmptyQueue waits until no proposal protects its content from garbage collection.
func (m machine) waitForEmptyQueue() {
	m.T.Helper()
	for {
		lanes, err := m.Local.Lanes()
		if err != nil {
			m.T.Fatal(err)
		}
		if len(lanes) == 0 {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

func (m machine) edit(edit func(*pathedit.Editor)) { m.do(m.Folder, m.Plan(edit)) }

func (m machine) at(path id.Path) meta.Version {
	v := m.Machine.View()
	defer v.Close()
	x, _, err := v.In(m.Folder).At(path, ^id.Revision(0))
	if err != nil {
		m.T.Fatal(err)
	}
	return x
}

func refOf(x meta.Version) protocol.VersionRef {
	return protocol.VersionRef{Entry: x.ID, Version: x.VersionID}
}

// otherMember serves a store to the member.
type otherMember struct {
	store *chunks.Store
	pulls atomic.Int64
}

func (o *otherMember) Pull(ctx context.Context, _ id.Folder, _ []id.Node, want []fetch.Want, got func(int, []byte) error) (missing []int, _ error) {
	o.pulls.Add(1)
	for i, w := range want {
		data, err := o.store.Get(ctx, w.ID, w.Kind, nil)
		if err != nil {
			missing = append(missing, i)
		} else if err := got(i, data); err != nil {
			return nil, err
		}
	}
	return missing, nil
}

// world is a member and a guest. It is the guest's protocol.Owner, as far as content is concerned.
type world struct {
	protocol.Owner
	t             *testing.T
	member, guest machine
	other         *otherMember
	source        *Source
	receiver      *Receiver
	puller        *Puller
	uploader      *Uploader
	feed          *feed.Reader
	importer      *feed.Importer

	// read and uploaded count the bytes that the guest has received and sent.
	read, uploaded atomic.Int64
	collections    int
	// wrap, if set, stands between the guest's content and the member.
	wrap func(io.Reader) io.Reader
	// tamper, if set, changes what the guest receives.
	tamper func([]byte) []byte
}

var shareID = command.ShareID{7}

// newWorld returns a world whose folder is not shared yet.
func newWorld(t *testing.T) *world {
	t.Parallel()
	w := &world{t: t, member: newMachine(t), guest: newMachine(t), feed: feed.NewReader(protocol.Cursor{})}
	w.other = &otherMember{store: newMachine(t).Chunks}
	w.source = &Source{Machine: w.member.Machine, Chunks: w.member.Chunks, Peers: w.other}
	w.receiver = NewReceiver(ReceiverOptions{
		Machine: w.member.Machine, Chunks: w.member.Chunks, Peers: w.other, Proposer: w.member.proposer,
		WaitLeader: func(context.Context) error { return nil }, Collect: w.collect, Dir: t.TempDir(), Now: time.Now,
	})
	t.Cleanup(w.receiver.Close)

	mirror := id.Folder{0xf1}
	w.guest.Folder = mirror
	w.guest.do(id.Folder{}, command.FolderCmd{
		Op: command.FolderCreate, ID: mirror, Name: "mirror", Options: map[string]string{meta.OptionMirror: "true"},
	})
	w.importer = feed.NewImporter(feed.ImporterOptions{Machine: w.guest.Machine, Folder: mirror, Apply: w.guest.proposer.Do})
	w.uploader = &Uploader{Machine: w.guest.Machine, Chunks: w.guest.Chunks}
	w.puller = &Puller{
		Machine: w.guest.Machine, Chunks: w.guest.Chunks, Folder: mirror,
		Owner: func(context.Context) (protocol.Owner, error) { return w, nil },
	}
	for range 100 { // The IDs in a plan derive from its number, and must differ from the member's.
		w.guest.Plan(func(*pathedit.Editor) {})
	}
	return w
}

func (w *world) grant(quota int64) {
	invitation := id.Digest{1}
	w.member.do(id.Folder{}, command.ShareCmd{
		Op: command.ShareAdd, ID: shareID, Folder: w.member.Folder, Name: "friend", Invitation: invitation, Write: true,
		Quota: quota,
	})
	w.member.do(id.Folder{}, command.ShareCmd{Op: command.ShareAccept, Invitation: invitation, Guest: id.Node{0xbb}})
	w.follow()
}

func (w *world) share() meta.Share {
	v := w.member.Machine.View()
	defer v.Close()
	s, _, _ := v.Shares().Get(shareID)
	return s
}

// follow brings the mirror up to date.
func (w *world) follow() {
	w.t.Helper()
	v := w.member.Machine.View()
	defer v.Close()
	for {
		items, err := w.feed.Next(v, w.share())
		check(w.t, err)
		for _, item := range append(items, protocol.Item{CaughtUp: &protocol.CaughtUp{}}) {
			check(w.t, w.importer.Import(w.t.Context(), item))
		}
		if len(items) == 0 {
			return
		}
	}
}

func (w *world) collect(ctx context.Context) error {
	w.collections++
	_, err := w.member.Chunks.Collect(ctx, chunks.CollectOptions{Exhaustive: true, Mark: func(ctx context.Context, live *chunks.Marker) error {
		return liveset.Mark(ctx, live, w.member.Local, w.member.Machine, nil)
	}})
	return err
}

func (w *world) Read(ctx context.Context, parts []protocol.Part, got func(int, []byte) error) error {
	return w.source.Read(ctx, w.share(), parts, func(i int, data []byte) error {
		w.read.Add(int64(len(data)))
		if w.tamper != nil {
			data = w.tamper(data)
		}
		return got(i, data)
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func (w *world) Commit(ctx context.Context, save protocol.Save, content io.Reader) (protocol.Receipt, error) {
	if w.wrap != nil {
		content = w.wrap(content)
	}
	return w.receiver.Commit(ctx, w.share(), save, readerFunc(func(p []byte) (int, error) {
		n, err := content.Read(p)
		w.uploaded.Add(int64(n))
		return n, err
	}))
}

// download has the guest pull a file, and returns its content.
func (w *world) download(path id.Path) ([]byte, error) {
	r := fetch.Reader(w.t.Context(), w.guest.Chunks, w.puller, w.guest.Folder, nil, workspace.FileOf(w.guest.at(path).Entry.Content))
	defer r.Close()
	return io.ReadAll(r)
}

// send commits a save of the guest, and returns how much that has uploaded and cost.
func (w *world) send(cmd command.CommitCmd) (uploaded, charge int64, err error) {
	w.uploaded.Store(0)
	before := w.share().Used
	_, err = w.uploader.Send(w.t.Context(), w, cmd)
	w.follow()
	return w.uploaded.Load(), w.share().Used - before, err
}

func (w *world) planWrite(path id.Path, data []byte) command.CommitCmd {
	return w.guest.Plan(put(path, ingest(w.t, w.guest.Chunks, data)))
}

// write saves a file on the guest, and checks that the member has stored it.
func (w *world) write(path id.Path, data []byte) (uploaded, charge int64) {
	w.t.Helper()
	uploaded, charge, err := w.send(w.planWrite(path, data))
	check(w.t, err)
	w.expectStored(path, data)
	return uploaded, charge
}

func (w *world) expectStored(path id.Path, data []byte) {
	w.t.Helper()
	e := w.member.at(path).Entry
	want := ingest(w.t, w.guest.Chunks, data)
	if e.Kind != entry.File || workspace.FileOf(e.Content) != want || !w.member.Chunks.IsStored(w.t.Context(), want) {
		w.t.Fatalf("the member lacks the content of %s; it has %+v", path, e)
	}
}

func (w *world) spools() int {
	files, err := os.ReadDir(w.receiver.spools.Path)
	check(w.t, err)
	return len(files)
}

func (w *world) packBytes() int64 {
	check(w.t, w.member.Chunks.Sync(w.t.Context()))
	n, err := w.member.Chunks.PackBytes()
	check(w.t, err)
	return n
}
