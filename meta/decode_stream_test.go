package meta

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// Streaming and one-piece decoding must agree even on corrupted input. Otherwise nodes could
// interpret the same log differently.
func TestStreamCommit(t *testing.T) {
	t.Parallel()
	raw := largeCommit(t)
	r := rand.New(rand.NewPCG(1, 2))
	read, nonCanonical := 0, 0
	for i := range testutil.Scale(2_000, 20_000) {
		data := slices.Clone(raw)
		for range min(i, 1+r.IntN(2)) {
			data[r.IntN(len(data))] = byte(r.Uint32())
		}
		switch err := decodeBothWays(t, data); {
		case err == nil:
			read++
		case errors.Is(err, errLayout):
			nonCanonical++
		}
	}
	if read < 100 || nonCanonical == 0 {
		t.Errorf("test setup: only %d inputs were decodable and %d were non-canonical", read, nonCanonical)
	}
}

// FuzzStreamCommit calls streamCommit directly, because the inputs of FuzzDecodeCommand are too
// short to be streamed.
func FuzzStreamCommit(f *testing.F) {
	f.Add(largeCommit(f))
	f.Fuzz(func(t *testing.T, data []byte) { _ = decodeBothWays(t, data) })
}

// largeCommit returns an encoded commit without its version and kind bytes.
func largeCommit(t testing.TB) []byte {
	c := CommitCmd{Folder: id.Folder{1}, Origin: OriginEdit, Message: "m", Acked: 7, Seen: Base{Revision: 3, Hash: [8]byte{1}}}
	for i := range 12 {
		c.Changes = append(c.Changes, put(id.Path(fmt.Sprint("f", i)), Base{Revision: 2, Hash: [8]byte{2}}, file(strings.Repeat("x", i))), mv("a", "b", own(3)))
	}
	raw, err := encodeCommand(c)
	if err != nil {
		t.Fatal(err)
	}
	return raw[2:]
}

// decodeBothWays fails the test if streaming and one-piece decoding of data disagree. It
// returns the decoding error.
func decodeBothWays(t *testing.T, data []byte) error {
	if _, err := prescan(data); err != nil {
		return err // rejected before either decoder runs
	}
	var all []Change
	got, err := streamCommit(data, func(ch Change) { all = append(all, ch) })
	if errors.Is(err, errLayout) {
		return err
	}
	got.Changes = all
	want, werr := decodeInto(data, new(wireCommit), fromWireCommit)
	if (err == nil) != (werr == nil) {
		t.Fatalf("%x\nstreamed: %v\nin one piece: %v", data, err, werr)
	}
	if err != nil {
		return err
	}
	if len(all) == 0 {
		got.Changes = want.(CommitCmd).Changes
	}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%x\nstreamed: %+v\nin one piece: %+v", data, got, want)
	}
	return nil
}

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
	b := bomb(kindCommit, 'c', 0xdd, MaxChanges, "\x80")
	got := allocated(func() {
		if c, err := b.Command(); err != nil || len(c.(CommitCmd).Changes) != MaxChanges {
			t.Fatal(err)
		}
	})
	t.Logf("decoding %d changes from %d bytes allocated %d MiB", MaxChanges, b.Size(), got>>20)
	if got > 128<<20 {
		t.Errorf("decoding %d changes from %d bytes allocated %d MiB", MaxChanges, b.Size(), got>>20)
	}
}

// A decompression bomb must be rejected before it allocates much more than a valid command
// could.
func TestDecompressionBombs(t *testing.T) {
	const n = MaxCommand - 64
	for name, b := range map[string]Body{
		"changes": bomb(kindCommit, 'c', 0xdd, n, "\x80"),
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
