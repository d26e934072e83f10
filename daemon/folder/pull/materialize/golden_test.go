package materialize

import (
	"context"
	"encoding/hex"
	"errors"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// goldenBatch is the batch name used in the golden files.
const goldenBatch = "0123456789abcdef"

// goldenIntents returns intents that cover every op and every field.
func goldenIntents() []intent {
	st := vfs.Stat{Kind: vfs.File, Mode: 0o4755, Size: 1 << 40, MTime: filetime.Unix(0, -5), CTime: 1 << 60, Ino: 1 << 63}
	file := entry.Entry{
		Kind:       entry.File,
		Content:    entry.Content{Size: 8, Hash: id.Sum([]byte("the old\n")), Manifest: id.Sum([]byte("m"))},
		Attributes: entry.Attributes{Mode: 0o644, ModTime: filetime.Unix(0, 2)},
	}
	kept := keptDir + "/" + goldenBatch
	return []intent{
		{op: opRemove, path: "gone", kept: kept + "-0", expect: st, was: file, wasVer: Version{ID: [16]byte{7}, Version: [16]byte{1, 2, 8}}},
		{op: opRmdir, path: "d/e", expect: vfs.Stat{Kind: vfs.Dir, Mode: 0o755}, was: entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o755}}},
		{op: opRemove, path: "b\nc\xff", expect: st, was: entry.Entry{Kind: entry.Symlink, Content: entry.Content{Target: "../x"}}},
		{op: opInstall, path: "to", stage: kept + "-1", kept: kept + "-2", expect: st, new: st, was: file, content: id.Sum([]byte("new"))},
		{op: opAttr, path: "f", expect: st, new: vfs.Stat{Mode: 0o600, MTime: filetime.Unix(0, 9)}, was: file},
		{op: opDirMode, path: "d", new: vfs.Stat{Kind: vfs.Dir, Mode: 0o500}},
	}
}

func storedIntents(t *testing.T) []byte {
	t.Helper()
	text := hex.EncodeToString(encodeIntents(goldenIntents()))
	stored := golden.Text(t, "intents.golden", text+"\n")
	b, err := hex.DecodeString(strings.TrimSpace(stored))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestGoldenIntents(t *testing.T) {
	t.Parallel()
	b := storedIntents(t)
	got, err := decodeIntents(b)
	if err != nil || !reflect.DeepEqual(got, goldenIntents()) {
		t.Fatalf("decodeIntents = %+v, %v; want the original intents", got, err)
	}
	for i := range b {
		if _, err := decodeIntents(b[:i]); !errors.Is(err, errCorruptIntents) {
			t.Fatalf("truncated to %d bytes: got %v, want errCorruptIntents", i, err)
		}
		b[i] ^= 1
		if _, err := decodeIntents(b); !errors.Is(err, errCorruptIntents) {
			t.Fatalf("byte %d flipped: got %v, want errCorruptIntents", i, err)
		}
		b[i] ^= 1
	}
	// An intact log with a newer version must not be reported as corrupt, or Recover would
	// delete it.
	b[len(intentsMagic)]++
	if _, err := decodeIntents(appendChecksum(b[:len(b)-32])); err == nil || errors.Is(err, errCorruptIntents) {
		t.Errorf("newer version: got %v, want a version error", err)
	}
}

// writeFile creates and syncs the file p.
func (fx *fixture) writeFile(p id.Path, b []byte) {
	fx.t.Helper()
	h, err := fx.user.Create(p, 0o600)
	fx.must(err)
	_, err = h.WriteAt(b, 0)
	fx.must(errors.Join(err, h.Sync(), h.Close()))
}

// Displaced files left by an earlier release must be identified from the stored log and passed
// to the handler.
func TestGoldenDisplacedFiles(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	fx.must(fx.user.Mkdir(".lockstep/tmp", 0o700))
	fx.must(fx.user.Mkdir(".lockstep/kept", 0o700))
	fx.writeFile(".lockstep/kept/0123456789abcdef.batch", storedIntents(t))
	fx.writeFile(".lockstep/kept/0123456789abcdef-0", []byte("the old\n"))
	fx.writeFile(".lockstep/kept/0123456789abcdef-2", []byte("another"))
	fx.writeFile(".lockstep/tmp/intents-fedcba9876543210", storedIntents(t)[:100]) // truncated log
	fx.restart()
	fx.must(fx.x.Recover(context.Background()))
	if n, _ := fx.x.DisplacedFiles(); n != 2 {
		t.Fatalf("got %d displaced files, want 2", n)
	}
	if fx.stat(".lockstep/tmp/intents-fedcba9876543210").Kind != vfs.Absent {
		t.Error("the truncated intent log was not removed")
	}
	fx.advance(2 * unleasedGrace)
	if _, err := fx.x.Sweep(context.Background()); err != nil {
		t.Fatal(err)
	}
	if want := []id.Path{"gone"}; !reflect.DeepEqual(fx.rescued, want) {
		t.Errorf("rescued %q, want %q", fx.rescued, want)
	}
	if want := []string{"to=another"}; !reflect.DeepEqual(fx.reingested, want) {
		t.Errorf("reingested %q, want %q", fx.reingested, want)
	}
	if fx.stat(".lockstep/kept/0123456789abcdef.batch").Kind != vfs.Absent {
		t.Error("the batch log was not removed with its last file")
	}
}

// The names inside .lockstep are part of the on-disk format.
func TestGoldenNames(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	e, to := fx.file("old", 0o644, 1), fx.file("new", 0o644, 2)
	fx.create("f", e)
	fx.restart()
	fx.checkAllDone(fx.run(fx.diff(map[id.Path]entry.Entry{"f": e}, map[id.Path]entry.Entry{"f": to})))
	names, err := fx.user.ReadDir(".lockstep/kept")
	fx.must(err)
	form := regexp.MustCompile(`^(p-[0-9a-f]{16}|[0-9a-f]{16}\.batch)$`)
	for _, n := range names {
		if !form.MatchString(n) {
			t.Errorf("unexpected name %q in the kept directory", n)
		}
	}
	if len(names) != 2 {
		t.Errorf("kept directory contains %q, want one staging directory and one batch log", names)
	}
	got := strings.Join([]string{string(tmpDir + "/" + planPrefix), string(tmpDir + "/" + intentsPrefix), string(batchPath(goldenBatch)), string(bigPath(id.Sum(nil)))}, "\n")
	golden.Text(t, "names.golden", got+"\n")
}
