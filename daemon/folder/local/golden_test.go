package local

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

var (
	goldenFolder = id.Folder{0xf0, 1, 15: 0xff}
	// goldenRow sets every stored field.
	goldenRow = Row{
		ID: entry.ID{1}, Version: entry.VersionID{2}, RealName: "real",
		Entry: entry.Entry{
			Kind: entry.File, Location: entry.Location{Parent: idOf("dir"), Name: "file\xff"},
			Content:    entry.Content{Size: 1 << 33, Hash: id.Digest{3}, Manifest: id.Digest{4}, Target: "../a"},
			Attributes: entry.Attributes{Mode: 0o640, ModTime: entry.Time{Seconds: -5, Nanos: 6}, User: "u", Group: "g", Xattrs: "x"},
		},
		Stat:    vfs.Stat{Kind: vfs.File, Mode: 0o600, Size: 7, MTime: filetime.Unix(0, -8), CTime: 1 << 60, Ino: 1 << 63, Dev: 66},
		Storage: reconcile.Storage{File: 1 << 35, Unpacked: true, Epoch: 1},
	}
)

func TestDecodeRowRejectsBadInput(t *testing.T) {
	good := AppendRow(nil, goldenRow)
	bad := [][]byte{append(bytes.Clone(good), 0), append([]byte{good[0] + 1}, good[1:]...)}
	for n := range good {
		bad = append(bad, good[:n])
	}
	for _, b := range bad {
		if _, err := DecodeRow(entry.Location{}, b); !errors.Is(err, errRow) {
			t.Errorf("decode %x: %v", b, err)
		}
	}
}

func FuzzDecodeRow(f *testing.F) {
	f.Add(AppendRow(nil, Row{}))
	f.Add(AppendRow(nil, goldenRow))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := DecodeRow(goldenRow.Location, b)
		if err != nil {
			return
		}
		if again, err := DecodeRow(r.Location, AppendRow(nil, r)); err != nil || again != r {
			t.Fatalf("round trip of %+v gave %+v, %v", r, again, err)
		}
	})
}

// dump returns all keys and values of the store as lines.
func dump(t *testing.T, d *DB) (lines []string) {
	t.Helper()
	it, err := d.kv.Iter([]byte{0}, []byte{0xff})
	if err != nil {
		t.Fatal(err)
	}
	for it.Next() {
		lines = append(lines, fmt.Sprintf("%x %x", it.Key(), it.Value()))
	}
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	return lines
}

// TestGoldenStore checks the stored bytes, reads them back, and drops the folder.
func TestGoldenStore(t *testing.T) {
	t.Parallel()
	const displaced = id.ReservedName + "/kept/0-1"
	d, f := open(t), goldenFolder
	mapping := Folder{ID: f, Root: "/home/a b", PreviousOnly: []string{"/a"}, NeedsReindex: true}
	settings := Settings{Mode: "receive", Only: "*,!/big", Paused: true, OnDisk: 1042}
	held := Held{Since: time.Date(2026, 11, 25, 13, 0, 0, 5, time.UTC), Deletes: 812, Paths: 1000}
	corrupt := CorruptFile{ID: goldenRow.ID, Want: id.Digest{1}, Found: id.Digest{2}, Repair: true}
	old := goldenRow
	old.Name = "old"
	apply(t, d, f, reconcile.Update{New: newRow("dir", entry.Dir, 0)}, reconcile.Update{New: old})
	b := d.NewBatch()
	b.Update(f, reconcile.Update{Old: old, New: goldenRow})
	b.SetFolder(mapping)
	b.SetSettings(f, settings)
	b.SetHeld(f, held)
	b.SetDiskState(f, DiskState{Boot: "boot", Clean: true, Durable: 3, Checked: 5})
	b.SetDisplaced(f, displaced, 7)
	b.SetLateWrite(f, displaced, id.Digest{8})
	b.SetCommitted(f, 259)
	b.Enqueue(Item{Lane: f, Sequence: 256, Body: []byte("body")})
	commit(t, b)
	check(t, errors.Join(d.SetMembers([]byte("members")), d.SetCommitted(258), d.SetCorruptFile(f, corrupt)))
	golden.Lines(t, "store.golden", dump(t, d))

	checkRow(t, d, f, "dir/file\xff", goldenRow)
	show := fmt.Sprintln
	for _, c := range [][2]string{
		{show(d.Folders()), show([]Folder{mapping}, nil)},
		{show(d.Settings(f)), show(settings, nil)},
		{show(d.Held(f)), show(held, true, nil)},
		{show(d.UndoLog(f)), show([]Row{old}, nil)},
		{show(d.DisplacedFile(f, displaced)), show(7, nil)},
		{show(d.LateWrite(f, displaced)), show(id.Digest{8}, nil)},
		{show(d.CorruptFiles(f)), show(map[entry.ID]CorruptFile{corrupt.ID: corrupt}, nil)},
		{show(d.Committed()), show(259, nil)},
		{show(d.LastSequence(f)), show(256, nil)},
		{show(d.Members()), show([]byte("members"), nil)},
	} {
		if c[0] != c[1] {
			t.Errorf("got %swant %s", c[0], c[1])
		}
	}

	b = d.NewBatch()
	b.DropFolder(f)
	commit(t, b)
	for _, line := range dump(t, d) {
		if kind, _ := hex.DecodeString(line[:2]); !strings.Contains("MNQ", string(kind)) {
			t.Errorf("DropFolder left %s", line)
		}
	}
}
