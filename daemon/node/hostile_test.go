package node

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// hostile uses a leader's keys and log without following the rules of its daemon.
type hostile struct {
	t      *testing.T
	ctx    context.Context
	leader *node
	// puppet is a member that has no daemon. The commands are forged in its name.
	puppet meta.Envelope
}

func newHostile(t *testing.T, ctx context.Context, leader *node) *hostile {
	h := &hostile{t: t, ctx: ctx, leader: leader, puppet: meta.Envelope{Node: id.Node{0xee}, Session: id.NewSession()}}
	invite := id.Sum([]byte("invite"))
	for _, cmd := range []command.Command{
		command.InviteCmd{Op: command.InviteAdd, Hash: invite, Role: command.RoleLearner},
		command.NodeCmd{
			Op: command.NodeAdmit, Invite: invite, Record: command.NodeRecord{ID: h.puppet.Node, Name: "puppet"},
		},
	} {
		if out, err := leader.proposer.Do(ctx, cmd); err != nil || out.Kind == meta.Refused {
			t.Fatalf("%T: %+v, %v", cmd, out, err)
		}
	}
	h.send(command.Session{})
	return h
}

// send puts a command in the log.
func (h *hostile) send(cmd command.Command) {
	h.t.Helper()
	body, err := command.Encode(cmd)
	if err != nil {
		h.t.Fatal(err)
	}
	var out meta.Outcome
	waitUntil(h.t, "the command to be committed", func() bool {
		_, _ = api.OpNodeLead.Call(h.ctx, h.leader.api(), api.NodeLeadRequest{To: h.leader.cfg.Name})
		out, err = h.leader.raft.Propose(h.ctx, h.puppet, body)
		return err == nil
	})
	if out.Kind == meta.Refused {
		h.t.Fatalf("%+v was refused: %s", cmd, out.Reason)
	}
	h.puppet.Sequence++
}

// dialOnly leaves incoming connections to the node's own Raft.
type dialOnly struct {
	raft.StreamLayer
	closed chan struct{}
}

func (d dialOnly) Accept() (net.Conn, error) {
	<-d.closed
	return nil, net.ErrClosed
}

func (d dialOnly) Close() error {
	close(d.closed)
	return nil
}

// raftTransport returns the means to send raw Raft requests as the leader.
func (h *hostile) raftTransport() (*raft.NetworkTransport, raft.RPCHeader) {
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: dialOnly{h.leader.transport.Raft(), make(chan struct{})}, Timeout: time.Minute, MsgpackUseNewTimeFormat: true,
	})
	h.t.Cleanup(func() { _ = transport.Close() })
	self := []byte(h.leader.self.String())
	return transport, raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self}
}

// sendEmptySnapshot replaces the victim's metadata with a store that has no rows.
func (h *hostile) sendEmptySnapshot(victim *node) {
	h.t.Helper()
	const index, term = 1 << 20, 1 << 20
	self, target := h.leader.self.String(), victim.self.String()
	configuration := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{
		{Suffrage: raft.Voter, ID: raft.ServerID(self), Address: raft.ServerAddress(self)},
		{Suffrage: raft.Nonvoter, ID: raft.ServerID(target), Address: raft.ServerAddress(target)},
	}})
	stream := emptySnapshot(h.t, map[string]any{"index": index, "term": term, "configuration": configuration, "configuration_index": 1})
	transport, header := h.raftTransport()
	request := &raft.InstallSnapshotRequest{
		RPCHeader:       header,
		SnapshotVersion: 1, Term: term, Leader: []byte(self), LastLogIndex: index, LastLogTerm: term,
		Configuration: configuration, ConfigurationIndex: 1, Size: int64(stream.Len()),
	}
	// The victim forgets its members, so it may hang up before it answers.
	err := transport.InstallSnapshot(raft.ServerID(target), raft.ServerAddress(target), request, new(raft.InstallSnapshotResponse), stream)
	waitUntil(h.t, fmt.Sprintf("the snapshot to be installed (%v)", err), func() bool { return victim.machine.AppliedIndex() == index })
}

// emptySnapshot returns the stream of a snapshot with the given manifest and an empty store.
func emptySnapshot(t *testing.T, manifest map[string]any) *bytes.Buffer {
	t.Helper()
	db, err := kv.Open(t.TempDir(), kv.Options{NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "state")
	if err := errors.Join(db.Checkpoint(dir), db.Close()); err != nil {
		t.Fatal(err)
	}
	entries, _ := os.ReadDir(dir)
	var files []map[string]any
	names, contents := []string{"snapshot"}, [][]byte{nil}
	for _, e := range entries {
		data, _ := os.ReadFile(filepath.Join(dir, e.Name()))
		files = append(files, map[string]any{"name": e.Name(), "size": len(data), "blake3": id.Sum(data)})
		names, contents = append(names, "state/"+e.Name()), append(contents, data)
	}
	manifest["files"] = files
	body, _ := json.Marshal(manifest)
	contents[0] = fmt.Appendf(nil, "lockstep-snapshot 1 %s\n%s", id.Sum(body), body)
	var stream bytes.Buffer
	w := tar.NewWriter(&stream)
	for i, name := range names {
		_ = w.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: int64(len(contents[i])), Mode: 0o600, Format: tar.FormatUSTAR})
		_, _ = w.Write(contents[i])
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return &stream
}

// keptFolder is the folder "docs", which some nodes keep and the first of them edits.
type keptFolder struct {
	t       *testing.T
	ctx     context.Context
	id      id.Folder
	root    string
	keepers []*node
}

func newKeptFolder(t *testing.T, ctx context.Context, keepers ...*node) *keptFolder {
	f := &keptFolder{t: t, ctx: ctx, keepers: keepers}
	for _, n := range slices.Backward(keepers) {
		f.root, _ = filepath.EvalSymlinks(t.TempDir())
		f.check(api.OpFolderAdd.Call(ctx, n.api(), api.FolderAddRequest{Path: api.RawPath(f.root), Name: "docs"}))
	}
	record, err := keepers[0].registry.ByName("docs")
	f.check(nil, err)
	f.id = record.ID
	return f
}

func (f *keptFolder) check(_ any, err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *keptFolder) replication(n *node) meta.Replication {
	v := n.machine.View()
	defer v.Close()
	r, err := v.Keepers(f.id).Replication()
	f.check(nil, err)
	return r
}

// keptVersion is a version of a file that has since been replaced.
type keptVersion struct {
	name     string
	revision uint64
	data     []byte
}

// saveAndReplace saves random content in a file and then overwrites it. It returns once every keeper has both versions.
func (f *keptFolder) saveAndReplace(name string) keptVersion {
	f.t.Helper()
	x := keptVersion{name: name, data: make([]byte, 2<<20)}
	rand.NewChaCha8(id.Sum([]byte(name))).Read(x.data)
	author, path := f.keepers[0], filepath.Join(f.root, name)
	commitEach(f.t, f.ctx, api.NewClient(string(author.home)), path, x.data)
	x.revision = uint64(f.replication(author).Head)
	commitEach(f.t, f.ctx, api.NewClient(string(author.home)), path, []byte("encrypted"))
	f.check(api.OpWait.Call(f.ctx, author.api(), api.WaitRequest{All: true, Copies: len(f.keepers), Timeout: time.Minute}))
	return x
}

// collect lets n catch up, and then runs gc on it.
func (f *keptFolder) collect(n *node, r api.GCRequest) (res api.GCResult) {
	f.t.Helper()
	f.check(nil, n.quorum.Barrier(f.ctx))
	res, err := api.OpGC.Call(f.ctx, n.api(), r)
	f.check(nil, err)
	return res
}

// onDisk reports whether the packs of n contain the middle of x.
func (x keptVersion) onDisk(n *node) bool {
	packs, _ := filepath.Glob(filepath.Join(n.home.PacksDir(), "*"))
	return slices.ContainsFunc(packs, func(path string) bool {
		data, _ := os.ReadFile(path)
		return bytes.Contains(data, x.data[len(x.data)/2:][:32])
	})
}

// expectHeld checks that x is on n's own disk, and can be read from one of its checkpoints.
func (f *keptFolder) expectHeld(n *node, x keptVersion) {
	f.t.Helper()
	if !x.onDisk(n) {
		f.t.Fatalf("%s has freed %s", n.cfg.Name, x.name)
	}
	client := api.NewClient(string(n.home))
	waitUntil(f.t, fmt.Sprintf("%s to read %s from a checkpoint", n.cfg.Name, x.name), func() bool {
		list, _ := api.OpCheckpoints.Call(f.ctx, client, api.CheckpointsRequest{})
		return slices.ContainsFunc(list, func(c api.Checkpoint) bool {
			got, _ := readVersion(f.ctx, client, api.Target{Folder: "docs", Rel: api.RawPath(x.name), Checkpoint: c.Name}, number(x.revision))
			return got == string(x.data)
		})
	})
}

// erased reports for each purge whether n has finished it.
func (f *keptFolder) erased(n *node) (done []bool) {
	list, err := api.OpPurges.Call(f.ctx, n.api(), api.PurgesRequest{})
	f.check(nil, err)
	for _, p := range list {
		done = append(done, p.Erased)
	}
	return done
}

func (f *keptFolder) waitErased(n *node, x keptVersion) {
	f.t.Helper()
	waitUntil(f.t, n.cfg.Name+" to finish its purges", func() bool {
		done := f.erased(n)
		return len(done) > 0 && !slices.Contains(done, false)
	})
	if x.onDisk(n) {
		f.t.Errorf("%s reports that %s is erased, but still has it", n.cfg.Name, x.name)
	}
}

// G11: whatever a hostile leader sends, each keeper can read what it held until the erase delay has passed.
func TestHostileMember(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var passed atomic.Int64
	nodes := voterCluster(t, func(n *node) {
		n.now = func() time.Time { return time.Now().Add(time.Duration(passed.Load())) }
	})
	resigned, wiped := nodes[1], nodes[2]
	f := newKeptFolder(t, ctx, wiped, resigned)
	f.check(api.OpFolderSet.Call(ctx, wiped.api(), api.FolderSetRequest{Name: "docs", Set: map[string]string{"history": "full"}}))
	purged := f.saveAndReplace("purged")
	attacker := newHostile(t, ctx, nodes[0])

	v := wiped.machine.View()
	plan, err := v.In(f.id).PlanPurge("purged")
	f.check(nil, errors.Join(err, v.Close()))
	attacker.send(command.PurgeCmd{Folder: f.id, Path: "purged", Versions: plan.Versions})
	for _, n := range f.keepers {
		if res := f.collect(n, api.GCRequest{}); res.HeldBack == nil || res.HeldBack.Bytes < int64(len(purged.data))*9/10 {
			t.Errorf("gc on %s does not report the purged content: %+v", n.cfg.Name, res)
		}
		expectReadError(t, n.api(), docs("purged"), number(purged.revision), "purged")
		f.expectHeld(n, purged)
	}

	// A keeper that does not exist claims to hold everything, so that a real one may evict.
	evicted := f.saveAndReplace("evicted")
	attacker.send(command.KeeperCmd{
		Op: command.KeeperOffer, Folder: f.id,
		Keeper: command.Keeper{ID: attacker.puppet.Node, Offer: command.OfferFull},
	})
	r := f.replication(nodes[0])
	claim := r.Keeper(attacker.puppet.Node)
	claim.Watermark = r.Head
	attacker.send(command.KeeperCmd{Op: command.KeeperAdvance, Folder: f.id, Keeper: claim})
	attacker.send(command.FolderCmd{
		Op: command.FolderSet, ID: f.id, Options: map[string]string{meta.OptionCopies: "1"},
	})
	attacker.send(command.KeeperCmd{Op: command.KeeperResign, Folder: f.id, Keeper: command.Keeper{ID: resigned.self}})
	for _, elapsed := range []time.Duration{0, 7*day - time.Hour} {
		passed.Store(int64(elapsed))
		f.collect(resigned, api.GCRequest{})
		f.expectHeld(resigned, purged)
		f.expectHeld(resigned, evicted)
		if done := f.erased(resigned); !slices.Equal(done, []bool{false}) {
			t.Errorf("after %s, the purge is reported as erased: %v", elapsed, done)
		}
	}

	passed.Store(int64(7*day + time.Hour))
	for _, n := range f.keepers {
		waitUntil(t, "the checkpoints to expire", func() bool {
			f.collect(n, api.GCRequest{})
			return len(n.checkpoints.List()) == 0
		})
		f.waitErased(n, purged)
	}
	waitUntil(t, "the eviction", func() bool {
		f.collect(resigned, api.GCRequest{})
		return !evicted.onDisk(resigned)
	})

	attacker.sendEmptySnapshot(wiped)
	_, _ = api.OpGC.Call(ctx, api.NewClient(string(wiped.home)), api.GCRequest{}) // It may refuse.
	f.expectHeld(wiped, evicted)
}

// A log entry that no daemon can apply must not put history out of reach.
func TestMalformedEntryLeavesHistoryReadable(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	nodes := voterCluster(t)
	attacker, victim := &hostile{t: t, ctx: ctx, leader: nodes[0]}, nodes[1]
	x := newKeptFolder(t, ctx, victim).saveAndReplace("file")
	transport, header := attacker.raftTransport()
	client := api.NewClient(string(victim.home))
	waitUntil(t, "the victim to accept the entry", func() bool {
		end := victim.raft.LogEnd()
		entry := &raft.Log{Index: end.Index + 1, Term: end.Term, Type: raft.LogCommand, Data: []byte("malformed")}
		var response raft.AppendEntriesResponse
		err := transport.AppendEntries(raft.ServerID(victim.self.String()), raft.ServerAddress(victim.self.String()), &raft.AppendEntriesRequest{
			RPCHeader: header, Term: end.Term, PrevLogEntry: end.Index, PrevLogTerm: end.Term,
			Entries: []*raft.Log{entry}, LeaderCommitIndex: entry.Index,
		}, &response)
		return err != nil || response.Success
	})
	waitUntil(t, "the victim to halt", func() bool {
		st, err := api.OpStatus.Call(ctx, client, api.StatusRequest{})
		return err == nil && st.Cluster.Halted
	})
	expectVersion(t, client, docs(x.name), number(x.revision), string(x.data))
}

// Only commands on a machine end its checkpoints' hold early, and a purge ends it only for its own content.
func TestLocalCommandsRelease(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	nodes := voterCluster(t)
	a, b := nodes[0], nodes[1]
	f := newKeptFolder(t, ctx, a, b)
	first, second := f.saveAndReplace("first"), f.saveAndReplace("second")
	purge := func(n *node, x keptVersion) {
		f.check(api.OpPurge.Call(ctx, n.api(), api.PurgeRequest{Target: docs(x.name), KeepCurrent: true}))
	}

	purge(a, first)
	f.waitErased(a, first)
	if left := a.checkpoints.List(); len(left) > 0 {
		t.Errorf("a keeps checkpoints for its own purge: %+v", left)
	}
	stale := f.collect(b, api.GCRequest{Now: true, DryRun: true})
	purge(b, second)
	waitUntil(t, "b to erase what it purged", func() bool { return !second.onDisk(b) })
	f.collect(a, api.GCRequest{})
	f.expectHeld(a, second)
	f.expectHeld(b, first)

	again, err := api.OpPurge.Call(ctx, a.api(), api.PurgeRequest{Target: docs(second.name), KeepCurrent: true, DryRun: true})
	if err != nil || again.Versions != 0 || again.CheckpointVersions != 1 {
		t.Errorf("the preview of a purge that another machine has done: %+v, %v", again, err)
	}

	if _, err := api.OpGC.Call(ctx, a.api(), api.GCRequest{Now: true, Plan: stale.Plan}); err == nil {
		t.Error("gc dropped a checkpoint that was not in the preview")
	}
	preview := f.collect(a, api.GCRequest{Now: true, DryRun: true})
	f.expectHeld(a, second)
	res := f.collect(a, api.GCRequest{Now: true, Plan: preview.Plan})
	if len(res.Dropped) != 1 || !slices.Equal(res.Dropped, preview.Dropped) || min(res.Freed, preview.Freed) < int64(len(second.data)) {
		t.Errorf("gc --now: %+v, after the preview %+v", res, preview)
	}
	f.waitErased(a, second)
	f.expectHeld(b, first)
}

func TestCheckpointsExpireByThemselves(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	nodes := voterCluster(t, func(n *node) { n.settings.EraseDelay = time.Second })
	a, b := nodes[0], nodes[1]
	f := newKeptFolder(t, ctx, a, b)
	pruned := f.saveAndReplace("file")
	// b stores a file that it has replaced some seconds later, which a real erase delay outlasts.
	waitUntil(t, "b to sweep the replaced file", func() bool {
		displaced, _ := filepath.Glob(filepath.Join(b.registry.Engine(f.id).Root(), id.ReservedName, "kept", "*"))
		return len(displaced) == 0
	})
	f.check(api.OpFolderSet.Call(ctx, a.api(), api.FolderSetRequest{Name: "docs", Set: map[string]string{"retention": "last=1"}}))
	f.check(api.OpRetention.Call(ctx, a.api(), api.RetentionRequest{Folder: "docs", Apply: true}, nil))
	for _, n := range f.keepers {
		waitUntil(t, "the space to be freed", func() bool { return !pruned.onDisk(n) && len(n.checkpoints.List()) == 0 })
	}
}

// A forged snapshot can leave metadata from which the node cannot start.
func TestCheckpointsOnlyIgnoresTheMetadata(t *testing.T) {
	t.Parallel()
	h, root, ctx, c, stop := startWithFolder(t)
	commitEach(t, ctx, c, filepath.Join(root, "file"), []byte("original"), []byte("encrypted"))
	if _, err := api.OpFolderSet.Call(ctx, c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"history": "full", "retention": "last=1"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := api.OpWait.Call(ctx, c, api.WaitRequest{Copies: 1, Timeout: time.Minute}); err != nil {
		t.Fatal(err)
	}
	if _, err := api.OpRetention.Call(ctx, c, api.RetentionRequest{Folder: "docs", Apply: true}, nil); err != nil {
		t.Fatal(err)
	}
	stop()

	metadata, err := store.Open(home.Dir(h).MetaDir(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	db, release := metadata.Acquire()
	batch := db.NewBatch()
	batch.Set(append([]byte{'f'}, make([]byte, len(id.Folder{}))...), []byte("malformed"))
	err = batch.Commit(false)
	release()
	if err := errors.Join(err, metadata.Close()); err != nil {
		t.Fatal(err)
	}
	if err := Run(ctx, RunOptions{Home: h}); err == nil {
		t.Fatal("the node ran with a malformed folder record")
	}

	defer startWith(t, ctx, RunOptions{Home: h, CheckpointsOnly: true})()
	list, err := api.OpCheckpoints.Call(ctx, c, api.CheckpointsRequest{Sizes: true})
	if err != nil || len(list) != 1 {
		t.Fatalf("checkpoints: %+v, %v", list, err)
	}
	expectVersion(t, c, api.Target{Folder: "docs", Rel: "file", Checkpoint: list[0].Name}, number(1), "original")
}
