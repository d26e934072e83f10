package archive

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/iotest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// parts summarizes the contents of an archive for comparison.
type parts struct {
	info    int
	files   map[string][]byte
	objects []byte
	end     bool
	corrupt int
}

func sample(t testing.TB) ([]byte, parts) {
	t.Helper()
	var out bytes.Buffer
	w, err := NewWriter(&out, level.Floor)
	if err != nil {
		t.Fatal(err)
	}
	long := bytes.Repeat([]byte("state"), pieceLen/4)
	want := parts{info: 2, end: true, files: map[string][]byte{"a": long, "empty": {}}}
	state := func() {
		errs := []error{w.Info(Info{Program: "test"}), w.File("a", int64(len(long)), bytes.NewReader(long)), w.File("empty", 0, bytes.NewReader(nil))}
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	state()
	r := rand.New(rand.NewPCG(1, 2))
	for range 40 {
		b := make([]byte, 1+r.IntN(200_000))
		for i := range b {
			b[i] = byte(r.Uint32())
		}
		want.objects = append(want.objects, b...)
		if err := w.Object(b); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	state()
	if err := w.Close(Trailer{}); err != nil {
		t.Fatal(err)
	}
	return out.Bytes(), want
}

// read collects all intact frames and counts the corrupt ones.
func read(t testing.TB, in io.Reader) (parts, error) {
	t.Helper()
	got := parts{files: make(map[string][]byte)}
	r, err := NewReader(in)
	if errors.Is(err, ErrCorrupt) {
		got.corrupt++
	} else if err != nil {
		return got, err
	}
	for {
		p, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return got, nil
		case errors.Is(err, ErrCorrupt):
			got.corrupt++
			continue
		case err != nil:
			return got, err
		}
		switch p.Kind {
		case KindInfo:
			got.info++
		case KindObjects:
			got.objects = append(got.objects, p.Payload...)
		case KindTrailer:
			got.end = true
		case KindFile:
			f, err := ParsePiece(p.Payload)
			if err != nil {
				t.Fatal(err)
			}
			if got.files[f.Name] == nil {
				got.files[f.Name] = make([]byte, f.Size)
			}
			copy(got.files[f.Name][f.Offset:], f.Data)
		}
	}
}

func TestRoundTrip(t *testing.T) {
	t.Parallel()
	b, want := sample(t)
	for name, in := range map[string]io.Reader{"whole": bytes.NewReader(b), "halves": iotest.HalfReader(bytes.NewReader(b))} {
		got, err := read(t, in)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: contents differ from what was written (error: %v)", name, err)
		}
	}
}

// A flipped bit must be reported and cost at most one frame. The state files are stored twice,
// so they always survive.
func TestFlippedByte(t *testing.T) {
	t.Parallel()
	b, want := sample(t)
	r := rand.New(rand.NewPCG(3, 4))
	at := []int{0, 9, headerLen - 1, headerLen, headerLen + 5, headerLen + frameLen, len(b) - 1}
	for range testutil.Scale(10, 60) {
		at = append(at, r.IntN(len(b)))
	}
	for _, i := range at {
		bad := bytes.Clone(b)
		bad[i] ^= 1 << r.IntN(8)
		got, err := read(t, bytes.NewReader(bad))
		if i < 8 {
			if !errors.Is(err, ErrNotBackup) {
				t.Errorf("byte %d: %v", i, err)
			}
			continue
		}
		if got.corrupt == 0 && err == nil {
			t.Errorf("byte %d: corruption not reported", i)
		}
		if !reflect.DeepEqual(got.files, want.files) || got.info == 0 {
			t.Errorf("byte %d: state files are incomplete", i)
		}
		if len(got.objects) < len(want.objects)-objectBytes-200_000 {
			t.Errorf("byte %d: recovered only %d of %d object bytes", i, len(got.objects), len(want.objects))
		}
	}
}

func TestTruncated(t *testing.T) {
	t.Parallel()
	b, _ := sample(t)
	for _, n := range []int{headerLen, headerLen + 1, headerLen + frameLen, len(b) / 2, len(b) - 1} {
		if _, err := read(t, bytes.NewReader(b[:n])); !errors.Is(err, ErrTruncated) {
			t.Errorf("truncated to %d bytes: got %v, want ErrTruncated", n, err)
		}
	}
	if _, err := read(t, bytes.NewReader(nil)); !errors.Is(err, ErrNotBackup) {
		t.Errorf("empty input: got %v, want ErrNotBackup", err)
	}
}

// A synced folder may contain another backup. When the reader searches for the next frame after
// corruption, it must skip that backup's frames.
func TestResyncSkipsNestedArchive(t *testing.T) {
	t.Parallel()
	inner, _ := sample(t)
	var out bytes.Buffer
	w, err := NewWriter(&out, level.Floor)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Object(inner[:2*pieceLen]), w.Flush(), w.Close(Trailer{})); err != nil {
		t.Fatal(err)
	}
	b := out.Bytes()
	b[headerLen+1] ^= 1 // corrupt the header of the enclosing frame
	got, err := read(t, bytes.NewReader(b))
	if err != nil || got.corrupt != 1 || len(got.files) > 0 || got.info > 0 || !got.end {
		t.Errorf("got error %v, %d corrupt frames and %d nested files; want nil, 1 and 0", err, got.corrupt, len(got.files))
	}
}

// The golden file stands for users' existing backups and must not change.
func TestFormat(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	w, err := newWriter(&out, 0x0123456789abcdef, level.Floor)
	info := Info{Program: "0.1.0", Created: time.Unix(1_800_000_000, 0).UTC(), Node: Member{Name: "a"}, Folders: []Folder{{Name: "docs", Revision: 3}}}
	err = errors.Join(err, w.Info(info), w.File("a", 3, bytes.NewReader([]byte("abc"))), w.Object([]byte("x")), w.Close(Trailer{Incomplete: 1, Names: []string{"f"}}))
	if err != nil {
		t.Fatal(err)
	}
	got, err := read(t, bytes.NewReader(golden.Bytes(t, "v2.backup", out.Bytes())))
	want := parts{info: 1, files: map[string][]byte{"a": []byte("abc")}, objects: []byte("x"), end: true}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
}

func FuzzRead(f *testing.F) {
	var out bytes.Buffer
	w, err := NewWriter(&out, level.Floor)
	if err := errors.Join(err, w.Info(Info{}), w.File("a", 3, bytes.NewReader([]byte("abc"))), w.Object([]byte("x")), w.Close(Trailer{})); err != nil {
		f.Fatal(err)
	}
	f.Add(out.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := NewReader(bytes.NewReader(b))
		if r == nil {
			return
		}
		for err == nil || errors.Is(err, ErrCorrupt) {
			var p Part
			if p, err = r.Next(); err == nil && p.Kind == KindFile {
				_, _ = ParsePiece(p.Payload)
			}
		}
		if r.Offset() > int64(len(b)) {
			t.Errorf("read %d bytes of %d", r.Offset(), len(b))
		}
	})
}
