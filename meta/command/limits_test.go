package command

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"runtime"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// bomb returns a small compressed body whose field tag is an array or map of n copies of
// element. head is the container's msgpack type byte.
func bomb(number, tag, head byte, n int, element string) Body {
	raw := []byte{commandVersion, number, 0x81, 0xa1, tag, head}
	raw = binary.BigEndian.AppendUint32(raw, uint32(n))
	raw = append(raw, bytes.Repeat([]byte(element), n)...)
	return newBody(append([]byte{bodyVersion, bodyZstd}, compress(raw)...))
}

// allocated returns the number of bytes allocated while f runs.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// Decoding the largest permitted number of changes must use a bounded amount of memory.
func TestMaxChangesMemory(t *testing.T) {
	b, err := Encode(CommitCmd{Changes: make([]entry.Change, MaxChanges)})
	if err != nil {
		t.Fatal(err)
	}
	got := allocated(func() {
		if c, err := b.Command(); err != nil || len(c.(CommitCmd).Changes) != MaxChanges {
			t.Fatal(err)
		}
	})
	t.Logf("decoding %d changes from %d bytes allocated %d MiB", MaxChanges, b.Size(), got>>20)
	if got > 32<<20 {
		t.Errorf("decoding %d changes from %d bytes allocated %d MiB", MaxChanges, b.Size(), got>>20)
	}
}

// A decompression bomb must be rejected before it allocates much more than a valid command
// could.
func TestDecompressionBombs(t *testing.T) {
	const n = MaxCommand - 64
	for name, b := range map[string]Body{
		"changes": bomb(numberOf[CommitCmd](), 'c', 0xdd, n, "\x80"),
		"bytes":   bomb(numberOf[CommitCmd](), 'c', 0xc6, n, "\x80"),
		"ranges":  bomb(numberOf[PruneCmd](), 'd', 0xdd, n, "\x80"),
		"options": bomb(numberOf[FolderCmd](), 'p', 0xdf, n/2, "\xa0\xa0"),
	} {
		got := allocated(func() {
			_, err := b.Command()
			if !errors.Is(err, history.ErrCorrupt) && !errors.Is(err, ErrTooLarge) {
				t.Errorf("%s: %v", name, err)
			}
		})
		t.Logf("%s: decoding %d bytes allocated %d MiB", name, b.Size(), got>>20)
		if got > 4*MaxCommand {
			t.Errorf("%s: decoding %d bytes allocated %d MiB", name, b.Size(), got>>20)
		}
	}
}

// MaxChanges renames and edits of files with the longest names fit in a commit. One more does not.
func TestMaxChanges(t *testing.T) {
	t.Parallel()
	e := entry.Entry{
		Kind:       entry.File,
		Content:    entry.Content{Size: math.MaxInt64, Hash: id.Digest{1}, Manifest: id.Digest{1}},
		Attributes: entry.Attributes{Mode: 0o7777, ModTime: filetime.Unix(0, math.MaxInt64)},
	}.At(entry.Location{Name: strings.Repeat("n", id.MaxComponent)})
	c := entry.Change{Old: e, New: e, Saved: e.ModTime}
	if n := MaxChanges * ChangeSize(c); n > MaxChangeBytes {
		t.Errorf("the changes take %d bytes, want at most %d", n, MaxChangeBytes)
	}
	cmd := CommitCmd{Changes: make([]entry.Change, MaxChanges+1)}
	if _, err := Encode(cmd); !errors.Is(err, ErrTooLarge) {
		t.Errorf("Encode() = %v, want ErrTooLarge", err)
	}
	if _, err := fromWireCommit(toWireCommit(cmd)); !errors.Is(err, history.ErrCorrupt) {
		t.Errorf("fromWireCommit() = %v, want ErrCorrupt", err)
	}
}
