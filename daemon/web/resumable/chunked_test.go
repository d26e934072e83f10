package resumable

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/lockstep-sync/lockstep/daemon/home/spool"
)

func (c *client) chunked() Chunked { return c.store.Chunked(c.name, "film") }

func (c *client) beginChunks() {
	c.t.Helper()
	if err := c.chunked().Begin(Quota{}); err != nil {
		c.t.Fatal(err)
	}
}

// offer sends a chunk, and ignores the answer.
func (c *client) offer(name string, size int64, body io.Reader) {
	_ = c.chunked().Append(Chunk{Name: name, Size: size}, body, func() (Quota, error) { return Quota{}, nil })
}

func (c *client) offerText(name, text string) {
	c.offer(name, int64(len(text)), strings.NewReader(text))
}

func (c *client) finishChunks() error {
	return c.chunked().Finish(func(ctx context.Context, data *Data, _ int64) error { return c.Save(ctx, File{}, data) })
}

func TestChunksMayBeCountedOrNamedAfterTheirOffsets(t *testing.T) {
	for _, names := range [][]string{{"0", "1", "2"}, {"001", "002", "003"}, {"0", "2", "5"}, {"0-1", "2-4", "5-5"}} {
		c := newClient(t)
		c.beginChunks()
		for i, text := range []string{"ab", "cde", "f"} {
			c.offer(names[i], 9, iotest.ErrReader(io.ErrUnexpectedEOF))
			c.restart()
			c.offerText(names[i], text)
		}
		if err := c.finishChunks(); err != nil {
			t.Fatalf("%q: %v", names, err)
		}
		c.wantSaved("abcdef")
	}
}

// readerFunc is an io.Reader.
type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestFileThatLacksAnOfferedChunkIsNotSaved(t *testing.T) {
	cut := iotest.ErrReader(io.ErrUnexpectedEOF)
	for name, send := range map[string]func(*client){
		"chunk 0 is cut off": func(c *client) {
			c.offer("0", 4, cut)
			c.offerText("1", "bbbb")
		},
		"chunk 0 is overtaken": func(c *client) {
			c.offerText("1", "bbbb")
			c.offerText("0", "aaaa")
		},
		"a later number equals the size": func(c *client) {
			c.offerText("1", "aaa")
			c.offer("2", 3, cut)
			c.offerText("3", "ccc")
		},
		"an offset is one more than the last": func(c *client) {
			c.offerText("0", "aaaa")
			c.offerText("4", "bbbb")
			c.offerText("5", "cccc")
		},
		"a restart follows a refusal": func(c *client) {
			c.offerText("1", "aaaa")
			c.offerText("3", "cccc")
			c.restart()
		},
		"a crash interrupts the last chunk": func(c *client) {
			c.offerText("1", "aaaa")
			image := c.t.TempDir()
			c.offer("2", 4, readerFunc(func([]byte) (int, error) {
				if err := os.CopyFS(image, os.DirFS(c.store.dir.Path)); err != nil {
					c.t.Error(err)
				}
				return 0, io.ErrUnexpectedEOF
			}))
			c.store = Open(spool.Dir{Path: image})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClient(t)
			c.beginChunks()
			send(c)
			if err := c.finishChunks(); !errors.Is(err, errMissingChunk) {
				t.Errorf("got %v, want %v", err, errMissingChunk)
			}
			c.wantSaved()
		})
	}
}
