package wire

import (
	"errors"
	"testing"

	"github.com/lockstep-sync/lockstep/meta/history"
)

func FuzzUnpack(f *testing.F) {
	type row struct {
		ID      []byte            `codec:"i"`
		Numbers []uint64          `codec:"n,omitempty"`
		Options map[string]string `codec:"o,omitempty"`
	}
	f.Add(Pack(nil, &row{ID: []byte{1}, Numbers: []uint64{2, 3}, Options: map[string]string{"a": "b"}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		err := Unpack(b, new(row))
		if err != nil && errors.Is(err, ErrNewer) == errors.Is(err, history.ErrCorrupt) {
			t.Fatalf("%v, want either ErrNewer or ErrCorrupt", err)
		}
	})
}
