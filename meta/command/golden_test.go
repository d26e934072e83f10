package command

import (
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

var nodeA, nodeB, nodeC = id.Node{0xa}, id.Node{0xb}, id.Node{0xc}

// file returns a file entry with the given content.
func file(content string) entry.Entry {
	return entry.Entry{
		Kind:       entry.File,
		Content:    entry.Content{Size: int64(len(content)), Hash: id.Sum([]byte(content))},
		Attributes: entry.Attributes{Mode: 0o644, ModTime: filetime.Unix(0, 1)},
	}
}

func dir() entry.Entry {
	return entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o755}}
}

func link(to string) entry.Entry {
	return entry.Entry{Kind: entry.Symlink, Content: entry.Content{Target: to}}
}

type creation struct {
	path  id.Path
	value entry.Entry
}

func creating(p id.Path, e entry.Entry) creation { return creation{p, e} }

// changesFor creates entries in an empty folder. The same creations give the same changes.
func changesFor(all ...creation) []entry.Change {
	editor := pathedit.New(nil, string(all[0].path))
	for _, c := range all {
		editor.Create(c.path, c.value)
	}
	return editor.Changes()
}

func goldenCommands() []Command {
	h := id.Sum([]byte("x"))
	rec := NodeRecord{
		ID: nodeA, Name: "a", Address: "10.0.0.1:7417", Role: RoleVoter, AdmittedBy: nodeB, Signature: []byte{1, 2, 3},
		Added: time.Unix(5, 6).UTC(),
	}
	f := id.Folder{0xf0, 15: 1}
	big := file("big")
	big.Manifest = id.Sum([]byte("m"))
	return []Command{
		Session{},
		CommitCmd{Folder: f, Origin: OriginEdit, Message: "why", Acked: 7, Changes: append(
			changesFor(creating("b/\xff\n", big), creating("l", link("../x"))),
			entry.Change{
				ID: entry.ID{1}, Version: entry.VersionID{2}, Base: entry.VersionID{3},
				Old: dir().At(entry.Location{Name: "d"}), Saved: entry.Time{Seconds: 4, Nanos: 5},
			})},
		RollbackCmd{Folder: f, Path: "a/b", Target: 12, TargetHash: h.Prefix(), Message: "back"},
		ResolveCmd{
			Folder: f, Conflict: 3, Keep: KeepWith, Seen: Base{Revision: 8, Hash: h.Prefix()}, Entry: file("x"),
			Message: "merged",
		},
		FolderCmd{
			Op: FolderCreate, ID: f, Name: "docs",
			Options: map[string]string{"owners": "yes", "conflicts": "copy", "merge": "none"},
		},
		NodeCmd{Op: NodeAdmit, Record: rec, Invite: h},
		InviteCmd{Op: InviteAdd, Hash: h, Role: RoleLearner, Expires: time.Unix(9, 9).UTC()},
		ClusterCmd{ID: id.Cluster{0xcc}, First: rec},
		TagCmd{Folder: f, Name: "v1", Revision: 5, Remove: true},
		PruneCmd{Folder: f, Drop: []RevisionRange{{1, 2}, {4, 9}}},
		NodeCmd{Op: NodeReplace, Record: rec, Old: nodeC},
		RecoverCmd{Recoveries: 2},
		PruneCmd{
			Folder: f, Drop: []RevisionRange{{1, 2}}, Policy: "last=3", DeferSweep: true,
			SweepUntil: history.Position{Revision: 2, ID: entry.ID{1}},
		},
		KeeperCmd{Op: KeeperAdvance, Folder: f, Keeper: Keeper{
			ID: nodeA, Writer: nodeB, Name: "s3", Offer: OfferFull, Gone: true, NoRoom: true, Leaving: true,
			Active: true, Epoch: 3, Watermark: 9, Missing: []Span{SpanOf(1, 2), {Lost: true}},
		}},
		PurgeCmd{Folder: f, Path: "a/b", Versions: []history.Position{{Revision: 2, ID: entry.ID{1}}}},
		FolderCmd{Op: FolderDestroy, ID: f, RemovedAt: time.Unix(9, 9).UTC()},
		RollbackCmd{Folder: f, Target: 12, TargetHash: h.Prefix(), Reopen: true},
		CommitCmd{Folder: f, Origin: OriginTransaction, Changes: []entry.Change{}, Undoes: 12},
		CommitCmd{
			Folder: f, Origin: OriginEdit, Changes: []entry.Change{}, Portable: true, Author: nodeB,
			Signature: []byte{1, 2}, AuthorName: "b",
		},
		CommitCmd{Folder: f, Origin: OriginEdit, Changes: []entry.Change{}, KeepLastEdit: true},
		ShareCmd{
			Op: ShareSet, ID: ShareID{5}, Folder: f, Name: "bob", Invitation: h, Guest: nodeC,
			Set: SetWrite | SetQuota | SetExpires, Write: true, Quota: 7, Expires: time.Unix(9, 9).UTC(), Resume: true,
		},
		GuestCommitCmd{
			Share: ShareID{5}, Guest: nodeC, Save: [16]byte{6}, Changes: changesFor(creating("f", big)), Charge: 2048,
		},
		MirrorCmd{
			Folder: f, PurgedPath: "a", Purged: []history.Position{
				{Revision: 2, ID: entry.ID{1}},
			}, Refused: CommitID{3},
			SetConflicts: true, Conflicts: []MirrorConflict{
				{ID: entry.ID{1}, CopyID: entry.ID{2}, Kind: ConflictKinds, Base: entry.VersionID{3}},
			},
			Pages: []MirrorPage{{
				Number: 1, More: true, After: Base{4, h.Prefix()}, Cursor: Base{5, h.Prefix()}, Author: nodeB, AuthorName: "b", Time: time.Unix(9, 9).UTC(),
				Records: []history.Record{
					{
						Version: entry.Version{
							ID: entry.ID{1}, Version: entry.VersionID{2}, State: entry.Live, Entry: big,
						},
						CopyOf: entry.ID{3},
					},
					{Version: entry.Version{ID: entry.ID{4}, Version: entry.VersionID{5}, State: entry.Deleted}},
				},
			}},
		},
		ShareCmd{Op: ShareAdd, ID: ShareID{5}, Kind: ShareLink, UploadOnly: true, Root: entry.ID{1}, Revision: 7},
		ShareCmd{Op: ShareSet, ID: ShareID{5}, Set: SetAllowHooks, AllowHooks: true},
		GuestCommitCmd{Share: ShareID{5}, Guest: nodeC, Changes: changesFor(creating("f", big)), CheckNames: true},
		NodeCmd{Op: NodeAdmitCopy, Record: rec, Old: nodeC},
		NodeCmd{Op: NodeAdmit, Record: rec, Invite: h, Old: nodeC},
		NodeCmd{Op: NodeRemove, Record: rec, Limit: 3},
		RollbackCmd{Folder: f, Undelete: []id.Path{"a", "b/c"}},
		ResolveCmd{Folder: f, Keep: KeepWith, Entry: big},
		ResolveCmd{Folder: f, Keep: KeepWith, Entry: link("../x")},
		ShareCmd{Op: ShareSalt, ID: ShareID{5}, Salt: h},
		RelayCmd{Relay: Relay{Address: "relay.example:443", Key: id.Node{1}, Secret: [32]byte{2}}},
		ShareCmd{Op: DeviceAdd, ID: ShareID{5}, Label: "Sam Müller", Grants: []Grant{{Folder: f, Write: true}}},
		ShareCmd{Op: DevicePair, Invitation: h, Secret: id.Digest{1}},
		ShareCmd{Op: ShareAdd, ID: ShareID{6}, Kind: ShareLink, Maker: ShareID{5}},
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
	c.Changes = changesFor(creating("f", file("one")))
	var lines []string
	for _, c.KeepLastEdit = range []bool{false, true} {
		lines = append(lines, fmt.Sprintf("%x %x", c.ID(), c.Signed(key).Signature))
	}
	golden.Lines(t, "signatures.txt", lines)
}

// The golden body is only decoded, because zstd's output may change between releases.
func TestGoldenBody(t *testing.T) {
	t.Parallel()
	var files []creation
	for i := range 20 {
		files = append(files, creating(id.Path(fmt.Sprintf("dir/file-%d", i)), file(fmt.Sprint(i))))
	}
	c := CommitCmd{Folder: id.Folder{1}, Origin: OriginImport, Changes: changesFor(files...)}
	b, err := Encode(c)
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

func TestEveryKindIsPinned(t *testing.T) {
	t.Parallel()
	for _, k := range kinds {
		if !slices.ContainsFunc(goldenCommands(), func(c Command) bool { return reflect.TypeOf(c) == k.typ }) {
			t.Errorf("goldenCommands has no %s", k.typ)
		}
	}
}
