package protocol

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"slices"
	"testing"
)

// readFiles returns the segments of each complete file, and the error that follows them.
func readFiles(content []byte) (files [][]Segment, err error) {
	r := NewFileReader(bytes.NewReader(content))
	var file []Segment
	for {
		s, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			files = append(files, file)
			file = nil
		case err != nil:
			return files, err
		default:
			s.Data = slices.Clone(s.Data)
			file = append(file, s)
		}
	}
}

func TestFileFormat(t *testing.T) {
	var b bytes.Buffer
	w := NewFileWriter(&b)
	_ = w.Range(5, 2)
	_ = w.Range(7, 3)
	_, _ = w.Write([]byte("new"))
	_ = w.Range(0, 1)
	_ = w.End()
	_ = w.End()
	const golden = "\x02\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x05" + "\x01\x00\x00\x00\x03new" +
		"\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01" + "\x00\x00"
	if b.String() != golden {
		t.Errorf("the format has changed: %q", b.String())
	}
	large := bytes.Repeat([]byte("x"), MaxSegment+1)
	_, _ = w.Write(large)
	_ = w.End()

	files, err := readFiles(b.Bytes())
	want := [][]Segment{
		{{Offset: 5, Length: 5}, {Data: []byte("new"), Length: 3}, {Length: 1}},
		nil,
		{{Data: large[:MaxSegment], Length: MaxSegment}, {Data: []byte("x"), Length: 1}},
	}
	if !errors.Is(err, io.ErrUnexpectedEOF) || !reflect.DeepEqual(files, want) {
		t.Errorf("read %d files that differ from those written, and then %v", len(files), err)
	}
}

func FuzzFileReader(f *testing.F) {
	f.Add([]byte("\x01\x00\x00\x00\x03new\x00"))
	f.Add([]byte("\x01\xff\xff\xff\xff"))
	f.Add([]byte("\x02\x7f\xff\xff\xff\xff\xff\xff\xff\x00\x00\x00\x00\x00\x00\x00\x05\x00"))
	f.Fuzz(func(t *testing.T, content []byte) {
		files, err := readFiles(content)
		if !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, ErrBadContent) {
			t.Fatal(err)
		}
		for _, s := range slices.Concat(files...) {
			if s.Offset < 0 || s.Length <= 0 || s.Offset+s.Length < 0 || len(s.Data) > MaxSegment {
				t.Fatalf("segment of %d bytes at %d", s.Length, s.Offset)
			}
		}
	})
}
