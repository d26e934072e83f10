package meta

import (
	"bytes"
	"encoding/binary"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// bomb returns a small compressed body whose field tag is an array or map of n copies of
// element. head is the container's msgpack type byte.
func bomb(kind commandKind, tag byte, head byte, n int, element string) Body {
	raw := []byte{commandVersion, byte(kind), 0x81, 0xa1, tag, head}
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
	b, err := EncodeCommand(CommitCmd{Changes: make([]entry.Change, MaxChanges)})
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
		"changes": bomb(kindCommit, 'c', 0xdd, n, "\x80"),
		"bytes":   bomb(kindCommit, 'c', 0xc6, n, "\x80"),
		"ranges":  bomb(kindPrune, 'd', 0xdd, n, "\x80"),
		"options": bomb(kindFolder, 'p', 0xdf, n/2, "\xa0\xa0"),
	} {
		got := allocated(func() {
			_, err := LogEntries(Envelope{Node: nodeA, Lane: id.Folder{1}, Sequence: 1}, b, time.Unix(1, 0))
			if !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrTooLarge) {
				t.Errorf("%s: %v", name, err)
			}
		})
		t.Logf("%s: decoding %d bytes allocated %d MiB", name, b.Size(), got>>20)
		if got > 4*MaxCommand {
			t.Errorf("%s: decoding %d bytes allocated %d MiB", name, b.Size(), got>>20)
		}
	}
}
