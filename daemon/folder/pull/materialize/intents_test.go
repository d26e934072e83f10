package materialize

import (
	"errors"
	"reflect"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

var errNoSpace = syscall.ENOSPC

func sampleIntents() []intent {
	st := vfs.Stat{Kind: vfs.File, Mode: 0o4755, Size: 1 << 40, MTime: filetime.Unix(0, -5), CTime: 1 << 60, Ino: 1 << 63}
	return []intent{
		{op: opRemove, path: "a", kept: keptDir + "/x-0", expect: st, was: entry.Entry{
			Kind:       entry.File,
			Content:    entry.Content{Size: 3, Hash: id.Sum(nil)},
			Attributes: entry.Attributes{Mode: 1, ModTime: filetime.Unix(0, 2)},
		}},
		{op: opInstall, path: "b\nc", stage: "e", new: st, was: entry.Entry{Kind: entry.Symlink, Content: entry.Content{Target: "../x"}},
			wasVer: Version{ID: [16]byte{7}, Version: [16]byte{1, 2, 8}}, content: id.Sum(nil)},
	}
}

func TestIntentsRoundTrip(t *testing.T) {
	t.Parallel()
	for _, list := range [][]intent{{}, sampleIntents()} {
		b := encodeIntents(list)
		got, err := decodeIntents(b)
		if err != nil || !reflect.DeepEqual(got, list) {
			t.Fatalf("decodeIntents = %+v, %v; want the original intents", got, err)
		}
		for i := range b { // Truncate at, and then corrupt, each byte.
			if _, err := decodeIntents(b[:i]); !errors.Is(err, errCorruptIntents) {
				t.Fatalf("truncated to %d bytes: got %v, want errCorruptIntents", i, err)
			}
			b[i] ^= 0x40
			if _, err := decodeIntents(b); err == nil {
				t.Fatalf("corruption of byte %d was not detected", i)
			}
			b[i] ^= 0x40
		}
	}
}

func FuzzDecodeIntents(f *testing.F) {
	f.Add(encodeIntents(nil))
	f.Add(encodeIntents(sampleIntents()))
	f.Fuzz(func(t *testing.T, b []byte) {
		// Fix the checksum so that the input reaches the record parser.
		if len(b) > 32 {
			b = appendChecksum(b[:len(b)-32])
		}
		list, err := decodeIntents(b)
		if err != nil {
			return
		}
		again, err := decodeIntents(encodeIntents(list))
		if err != nil || len(list) > 0 && !reflect.DeepEqual(again, list) {
			t.Fatalf("round trip of %+v = %+v, %v", list, again, err)
		}
	})
}

func appendChecksum(b []byte) []byte {
	sum := id.Sum(b)
	return append(b[:len(b):len(b)], sum[:]...)
}
