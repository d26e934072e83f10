package local

import (
	"errors"
	"testing"
)

func FuzzDecodeNote(f *testing.F) {
	f.Add([]byte(`null`))
	f.Add([]byte(`{"a":1}`))
	f.Add([]byte(`{"a":`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := DecodeNote(data, new(map[string]int)); err != nil && !errors.Is(err, ErrBadNote) {
			t.Errorf("DecodeNote returned %v, want ErrBadNote", err)
		}
	})
}
