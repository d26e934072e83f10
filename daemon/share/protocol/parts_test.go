package protocol

import (
	"bytes"
	"context"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
)

// compressedOwner answers with one part that is compressed and one that is not.
type compressedOwner struct {
	script
	text []byte
}

func (o compressedOwner) ReadCompressed(_ context.Context, _ []Part, got func(int, []byte, int) error) error {
	packed, _ := chunks.Compress(o.text)
	if err := got(300, packed, len(o.text)); err != nil {
		return err
	}
	return got(1, o.text, len(o.text))
}

func TestPartsThatAreAlreadyCompressed(t *testing.T) {
	t.Parallel()
	for _, size := range []int{100, 256 << 10, chunks.MaxChunk} {
		text := bytes.Repeat([]byte("text"), size/4)
		c := dialNew(t, serveScript(t, compressedOwner{text: text}, ServeOptions{}))
		intact := map[int]bool{}
		noError(t, c.Read(t.Context(), make([]Part, 301), func(i int, data []byte) error {
			intact[i] = bytes.Equal(data, text)
			return nil
		}))
		if !intact[1] || !intact[300] {
			t.Errorf("intact parts of %d bytes: %v", size, intact)
		}
	}
}
