package drive

import (
	"bytes"
	"errors"
	"io"
	"math"
	"os"
	"testing"
	"testing/iotest"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home/spool"
)

func TestUploadIsCompleteOrFails(t *testing.T) {
	t.Parallel()
	const large = smallUpload + 1
	zeros := func(n int) io.Reader { return bytes.NewReader(make([]byte, n)) }
	dir := spool.Dir{Path: t.TempDir(), Reserve: 1}
	for name, c := range map[string]struct {
		data       io.Reader
		size, room int64
		want       error
	}{
		"whole":               {zeros(large), large, large, nil},
		"unknown size":        {zeros(large), -1, -1, nil},
		"small and short":     {zeros(9), 10, -1, io.ErrUnexpectedEOF},
		"large and short":     {zeros(large - 1), large, -1, io.ErrUnexpectedEOF},
		"broken":              {io.MultiReader(zeros(9), iotest.ErrReader(io.ErrClosedPipe)), -1, -1, io.ErrClosedPipe},
		"announced over room": {nil, 10, 9, ErrOverRoom},
		"over room":           {zeros(10), -1, 9, ErrOverRoom},
	} {
		got, err := receiveUpload(dir, c.data, c.size, c.room)
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		if err == nil {
			if got.Size() != large {
				t.Errorf("%s: got %d bytes", name, got.Size())
			}
			got.discard()
		}
		if left, _ := os.ReadDir(dir.Path); len(left) > 0 {
			t.Errorf("%s: a spool is left", name)
		}
	}
	dir.Reserve = math.MaxInt64 / 4
	_, err := receiveUpload(dir, zeros(1), 1, -1)
	if api.DriveCode(explainNoSpace(err, "f")) != reason.DriveNoSpace.Code() {
		t.Errorf("with a full disk: %v", err)
	}
}
