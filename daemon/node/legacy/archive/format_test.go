package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// The tests with the archives that the old programs wrote are in package cli.

var le = binary.LittleEndian

func withChecksum(b []byte) []byte { return le.AppendUint32(b, pack.Checksum(b)) }

func frame(kind byte, payload []byte) []byte {
	header := append([]byte(frameMagic), kind)
	header = append(header, make([]byte, 3+8+8)...)
	header = le.AppendUint32(header, uint32(len(payload)))
	header = le.AppendUint32(header, pack.Checksum(payload))
	return append(withChecksum(header), payload...)
}

func fileFrame(name string, offset uint64) []byte {
	payload := append(le.AppendUint16(nil, uint16(len(name))), name...)
	payload = le.AppendUint64(payload, offset+1)
	payload = le.AppendUint64(payload, offset)
	return frame(kindFile, append(payload, 'x'))
}

// archiveWith returns an archive that has the given frames besides those that every archive needs.
func archiveWith(frames ...[]byte) []byte {
	b := withChecksum(le.AppendUint64(le.AppendUint32([]byte(fileMagic), 2), 0))
	b = append(b, frame(kindInfo, []byte(`{"node":{"name":"a"}}`))...)
	b = append(b, fileFrame("meta/CURRENT", 0)...)
	b = append(b, bytes.Join(frames, nil)...)
	sum := id.Sum(b)
	return append(b, frame(kindTrailer, fmt.Appendf(nil, `{"sum":"%x"}`, sum[:]))...)
}

// check decodes an archive, and fails the test if one of its files would be written outside its directory.
func check(t *testing.T, archive []byte) error {
	_, _, err := decodeArchive(bytes.NewReader(archive), visitor{
		piece: func(p piece) error {
			if !filepath.IsLocal(p.name) || filepath.Base(p.name) != p.name {
				t.Errorf("it would write %q", p.name)
			}
			return nil
		},
		object:   chunks.Verify,
		progress: func(int64) error { return nil },
	})
	return err
}

func TestEveryCutAndEveryChangedByteIsRefused(t *testing.T) {
	t.Parallel()
	intact := archiveWith()
	if err := check(t, intact); err != nil {
		t.Fatal(err)
	}
	for i := len(fileMagic); i < len(intact); i++ {
		if err := check(t, intact[:i]); !errors.Is(err, errTruncated) {
			t.Errorf("cut at %d: got %v", i, err)
		}
		changed := bytes.Clone(intact)
		changed[i] ^= 1
		if err := check(t, changed); !errors.Is(err, errDamaged) {
			t.Errorf("byte %d changed: got %v", i, err)
		}
	}
}

func TestMissingFrameIsRefused(t *testing.T) {
	t.Parallel()
	dropped := fileFrame("meta/000004.sst", 0)
	if err := check(t, bytes.Replace(archiveWith(dropped), dropped, nil, 1)); !errors.Is(err, errDamaged) {
		t.Errorf("got %v", err)
	}
}

func TestFilesStayInTheirDirectory(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"../x", "/x", "meta/../x", "meta/..", "meta/", `meta/..\x`, "meta/a/b", "meta/a\n", "node.json"} {
		if err := check(t, archiveWith(fileFrame(name, 0))); !errors.Is(err, errForeign) {
			t.Errorf("%q: got %v", name, err)
		}
	}
	if err := check(t, archiveWith(fileFrame("meta/sparse", 1<<50))); !errors.Is(err, errDamaged) {
		t.Errorf("a file with a gap: got %v", err)
	}
}

func FuzzDecodeArchive(f *testing.F) {
	f.Add(byte(kindFile), fileFrame("meta/a", 0)[frameLen:])
	f.Add(byte(kindObjects), []byte("LsR1"))
	f.Add(byte(kindTrailer), archiveWith())
	f.Fuzz(func(t *testing.T, kind byte, data []byte) {
		_ = check(t, data)
		_ = check(t, archiveWith(frame(kind, data))) // The fuzzer would not find the checksums.
	})
}
