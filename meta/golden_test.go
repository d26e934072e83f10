package meta

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

func goldenCommands() []Command {
	h := id.Sum([]byte("x"))
	rec := NodeRecord{ID: nodeA, Name: "a", Address: "10.0.0.1:7417", Role: RoleVoter, AdmittedBy: nodeB, Signature: []byte{1, 2, 3}, Added: time.Unix(5, 6).UTC()}
	f := id.Folder{0xf0, 15: 1}
	big := file("big")
	big.Manifest = id.Sum([]byte("m"))
	return []Command{
		Session{},
		CommitCmd{Folder: f, Origin: OriginEdit, Message: "why", Acked: 7, Changes: append(
			fresh(put("b/\xff\n", Base{}, big), put("l", Base{}, link("../x"))),
			entry.Change{ID: entry.ID{1}, Version: entry.VersionID{2}, Base: entry.VersionID{3}, Old: dir().At(entry.Location{Name: "d"}), Saved: entry.Time{Seconds: 4, Nanos: 5}})},
		RollbackCmd{Folder: f, Path: "a/b", Target: 12, TargetHash: h.Prefix(), Message: "back"},
		ResolveCmd{Folder: f, Conflict: 3, Keep: KeepWith, Seen: Base{Revision: 8, Hash: h.Prefix()}, Entry: file("x"), Message: "merged"},
		FolderCmd{Op: FolderCreate, ID: f, Name: "docs", Options: map[string]string{"owners": "yes", "conflicts": "copy", "merge": "none"}},
		NodeCmd{Op: NodeAdmit, Record: rec, Invite: h},
		InviteCmd{Op: InviteAdd, Hash: h, Role: RoleLearner, Expires: time.Unix(9, 9).UTC()},
		ClusterCmd{ID: id.Cluster{0xcc}, First: rec},
		TagCmd{Folder: f, Name: "v1", Revision: 5, Remove: true},
		PruneCmd{Folder: f, Drop: []RevisionRange{{1, 2}, {4, 9}}},
		NodeCmd{Op: NodeReplace, Record: rec, Old: nodeC},
		RecoverCmd{Recoveries: 2},
		PruneCmd{Folder: f, Drop: []RevisionRange{{1, 2}}, Policy: "last=3", DeferSweep: true, SweepUntil: Position{Revision: 2, ID: entry.ID{1}}},
		KeeperCmd{Op: KeeperAdvance, Folder: f, Keeper: Keeper{
			ID: nodeA, Writer: nodeB, Name: "s3", Offer: OfferFull, Gone: true, NoRoom: true, Leaving: true, Active: true,
			Epoch: 3, Watermark: 9, Missing: []Span{SpanOf(1, 2), {Lost: true}},
		}},
		PurgeCmd{Folder: f, Path: "a/b", Versions: []Position{{Revision: 2, ID: entry.ID{1}}}},
		FolderCmd{Op: FolderDestroy, ID: f, RemovedAt: time.Unix(9, 9).UTC()},
		RollbackCmd{Folder: f, Target: 12, TargetHash: h.Prefix(), Reopen: true},
		CommitCmd{Folder: f, Origin: OriginTransaction, Changes: []entry.Change{}, Undoes: 12},
		CommitCmd{Folder: f, Origin: OriginEdit, Changes: []entry.Change{}, Portable: true, Author: nodeB, Signature: []byte{1, 2}, AuthorName: "b"},
		CommitCmd{Folder: f, Origin: OriginEdit, Changes: []entry.Change{}, KeepLastEdit: true},
		ShareCmd{
			Op: ShareSet, ID: ShareID{5}, Folder: f, Name: "bob", Invitation: h, Guest: nodeC,
			Set: SetWrite | SetQuota | SetExpires, Write: true, Quota: 7, Expires: time.Unix(9, 9).UTC(), Resume: true,
		},
		GuestCommitCmd{Share: ShareID{5}, Guest: nodeC, Save: [16]byte{6}, Changes: fresh(put("f", Base{}, big)), Charge: 2048},
		MirrorCmd{
			Folder: f, PurgedPath: "a", Purged: []Position{{Revision: 2, ID: entry.ID{1}}}, Refused: CommitID{3},
			SetConflicts: true, Conflicts: []MirrorConflict{{ID: entry.ID{1}, CopyID: entry.ID{2}, Kind: ConflictKinds, Base: entry.VersionID{3}}},
			Pages: []MirrorPage{{
				Number: 1, More: true, After: Base{4, h.Prefix()}, Cursor: Base{5, h.Prefix()}, Author: nodeB, AuthorName: "b", Time: time.Unix(9, 9).UTC(),
				Records: []history.Record{
					{Version: entry.Version{ID: entry.ID{1}, Version: entry.VersionID{2}, State: entry.Live, Entry: big}, CopyOf: entry.ID{3}},
					{Version: entry.Version{ID: entry.ID{4}, Version: entry.VersionID{5}, State: entry.Deleted}},
				},
			}},
		},
		ShareCmd{Op: ShareAdd, ID: ShareID{5}, Kind: ShareLink, UploadOnly: true, Root: entry.ID{1}, Revision: 7},
		ShareCmd{Op: ShareSet, ID: ShareID{5}, Set: SetAllowHooks, AllowHooks: true},
		GuestCommitCmd{Share: ShareID{5}, Guest: nodeC, Changes: fresh(put("f", Base{}, big)), CheckNames: true},
		NodeCmd{Op: NodeAdmitCopy, Record: rec, Old: nodeC},
		NodeCmd{Op: NodeAdmit, Record: rec, Invite: h, Old: nodeC},
		NodeCmd{Op: NodeRemove, Record: rec, Limit: 3},
		RollbackCmd{Folder: f, Undelete: []id.Path{"a", "b/c"}},
		ResolveCmd{Folder: f, Keep: KeepWith, Entry: big},
		ResolveCmd{Folder: f, Keep: KeepWith, Entry: link("../x")},
		ShareCmd{Op: ShareSalt, ID: ShareID{5}, Salt: h},
	}
}

func TestGoldenCommands(t *testing.T) {
	t.Parallel()
	var lines []string
	for _, c := range goldenCommands() {
		raw, err := encodeCommand(c)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, fmt.Sprintf("%T %x", c, raw))
	}
	for i, l := range golden.Lines(t, "commands.txt", lines) {
		_, h, _ := strings.Cut(l, " ")
		raw, err := hex.DecodeString(h)
		if err != nil {
			t.Fatal(err)
		}
		c, err := decodeCommand(raw)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(c, goldenCommands()[i]) {
			t.Errorf("decoded\n%+v\nwant\n%+v", c, goldenCommands()[i])
		}
	}
}

// Nodes store the IDs of commits for good, and verify each other's signatures.
func TestGoldenSignature(t *testing.T) {
	t.Parallel()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	c := CommitCmd{Folder: id.Folder{1}, Origin: OriginEdit, Message: "why", Portable: true, AuthorName: "a"}
	c.Changes = fresh(put("f", Base{}, file("one")))
	var lines []string
	for _, c.KeepLastEdit = range []bool{false, true} {
		lines = append(lines, fmt.Sprintf("%x %x", c.ID(), c.Signed(key).Signature))
	}
	golden.Lines(t, "signatures.txt", lines)
}

// The golden body is only decoded, because zstd's output may change between releases.
func TestGoldenBody(t *testing.T) {
	t.Parallel()
	var changes []op
	for i := range 20 {
		changes = append(changes, put(id.Path(fmt.Sprintf("dir/file-%d", i)), Base{}, file(fmt.Sprint(i))))
	}
	c := CommitCmd{Folder: id.Folder{1}, Origin: OriginImport, Changes: fresh(changes...)}
	b, err := EncodeCommand(c)
	if err != nil {
		t.Fatal(err)
	}
	data := golden.Stored(t, "body.bin", b.Marshal())
	if b, err = UnmarshalBody(data); err != nil {
		t.Fatal(err)
	}
	if b.Parts[0][1] != bodyZstd {
		t.Error("not compressed")
	}
	got, err := b.Command()
	if err != nil || !reflect.DeepEqual(got, c) {
		t.Fatalf("%v\n%+v", err, got)
	}
}

func TestGoldenLogEntry(t *testing.T) {
	t.Parallel()
	env := Envelope{Node: nodeA, Session: id.Session{2}, Lane: id.Folder{3}, Sequence: 4}
	b, err := EncodeCommand(TagCmd{Folder: id.Folder{3}, Name: "t", Revision: 1})
	if err != nil {
		t.Fatal(err)
	}
	es, err := LogEntries(env, b, time.Unix(1_800_000_000, 7))
	if err != nil {
		t.Fatal(err)
	}
	golden.Lines(t, "entry.txt", []string{fmt.Sprintf("%x", es[0])})
	e, err := decodeLogEntry(es[0])
	if err != nil || e.env != env || e.time != 1_800_000_000_000_000_007 || e.hash != b.Hash || e.part != 0 || e.parts != 1 || !bytes.Equal(e.data, b.Parts[0]) {
		t.Fatalf("%+v %v", e, err)
	}
}

// TestGoldenStore pins every row and commit hash of a history that uses most features.
func TestGoldenStore(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f.txt", Base{}, file("one")), put("l", Base{}, link("d/f.txt")), put("m", Base{}, file("two")))
	b := w.head()
	w.commit(nodeA, put("d/f.txt", b, file("two")), mv("m", "n", b))
	w.commit(nodeB, put("d/f.txt", b, file("three")), chmod("m", b, file("two"), 0o600))
	w.commit(nodeC, del("d", b))
	w.must(w.do(nodeA, TagCmd{Folder: w.folder, Name: "t", Revision: 2}))
	w.must(w.do(nodeA, RollbackCmd{Folder: w.folder, Target: b.Revision, TargetHash: b.Hash}))
	w.must(w.do(nodeA, FolderCmd{Op: FolderSet, ID: w.folder, Options: map[string]string{"owners": "yes", "merge": "none"}}))
	// Leave a two-part proposal incomplete.
	part := logEntry{env: w.next(nodeB, w.folder), hash: id.Sum([]byte("part one part two")), parts: 2, data: []byte("part one ")}
	w.index++
	if err := w.m.Apply(w.index, part.encode()); err != nil {
		t.Fatal(err)
	}
	w.checkInvariants()
	lines := strings.Split(strings.TrimSuffix(string(dump(t, w.db)), "\n"), "\n")
	v := w.m.View()
	defer v.Close()
	if err := v.Commits(w.folder, 99, 1, func(c Commit) error {
		lines = append(lines, fmt.Sprintf("revision %s: effects %s hash %s", c.Revision, c.Effects, c.Hash))
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	golden.Lines(t, "store.txt", lines)
}

// TestGoldenTimes pins the first row of the time index, which appears at revision 64.
func TestGoldenTimes(t *testing.T) {
	t.Parallel()
	db := memDB(t)
	f, tx := id.Folder{1}, newTxn(db, maxBatch)
	for i := range id.Revision(64) {
		tx.set(commitKey(f, i+1), packRow(Commit{Time: time.Unix(int64(1_800_000_000+i%50), 7)}.row()))
		if err := tx.indexTime(f, i+1); err != nil {
			t.Fatal(err)
		}
		tx.endEntry(uint64(i) + 1)
	}
	if err := tx.flush(); err != nil {
		t.Fatal(err)
	}
	var lines []string
	for l := range strings.Lines(string(dump(t, db))) {
		if strings.HasPrefix(l, "74") {
			lines = append(lines, strings.TrimSpace(l))
		}
	}
	golden.Lines(t, "times.txt", lines)
}

func TestNewerFormatStopsTheMachine(t *testing.T) {
	t.Parallel()
	type newCommit struct {
		Folder []byte `codec:"f"`
		Origin uint8  `codec:"o"`
		New    uint8  `codec:"zz"`
	}
	raw := map[string][]byte{
		"command version": {commandVersion + 1, 1, 0x80},
		"command kind":    {commandVersion, 200, 0x80},
		"field":           pack([]byte{commandVersion, byte(kindCommit)}, &newCommit{make([]byte, 16), 1, 1}),
	}
	for name, c := range raw {
		w := newWorld(t)
		b := newBody(append([]byte{bodyVersion, bodyPlain}, c...))
		if _, err := LogEntries(w.next(nodeA, w.folder), b, w.now); err == nil {
			t.Errorf("%s: LogEntries succeeded, want an error", name)
		}
		e := logEntry{env: Envelope{Node: nodeA, Session: w.session[nodeA], Lane: w.folder, Sequence: 1}, hash: b.Hash, parts: 1, data: b.Parts[0]}
		err := w.m.Apply(w.index+1, e.encode())
		if err == nil {
			t.Errorf("%s: Apply succeeded, want an error", name)
		}
		if !errors.Is(err, ErrNewer) || errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
		if w.m.AppliedIndex() != w.index {
			t.Errorf("%s: applied index moved", name)
		}
		if err := w.m.Apply(w.index+2, nil); err == nil {
			t.Errorf("%s: Apply succeeded after a fatal error", name)
		}
	}
	w := newWorld(t)
	if err := w.m.Apply(w.index+1, []byte{entryVersion + 1, 0, 0}); !errors.Is(err, ErrNewer) {
		t.Error(err)
	}
}
