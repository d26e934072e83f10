package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

// hookWriter calls a function before each write.
type stalled struct {
	io.Writer
	meanwhile func()
}

func (w stalled) Write(b []byte) (int, error) {
	w.meanwhile()
	return w.Writer.Write(b)
}

// While a peer is reading an old version, garbage collection must not free it, even if its
// revision has been pruned. The gc command explains why it freed nothing.
func TestDroppedWhileAnotherReads(t *testing.T) {
	t.Parallel()
	old := noise(1, 12<<20) // larger than the buffers between the daemon and its client
	file := control.Target{Folder: folderName, Rel: "file"}
	cat := func(ctx context.Context, c *control.Client, r control.CatRequest, meanwhile func()) error {
		var got bytes.Buffer
		err := c.Cat(ctx, r, func(control.CatInfo) io.Writer { return stalled{&got, meanwhile} })
		if err == nil && !bytes.Equal(got.Bytes(), old) {
			err = errors.New("read wrong content")
		}
		return err
	}
	for name, read := range map[string]func(context.Context, *control.Client, control.Rev, func()) error{
		"cat": func(ctx context.Context, c *control.Client, rev control.Rev, meanwhile func()) error {
			return cat(ctx, c, control.CatRequest{Target: file, Rev: rev}, meanwhile)
		},
		"restore": func(ctx context.Context, c *control.Client, rev control.Rev, meanwhile func()) error {
			hold := ""
			return c.Tree(ctx, control.TreeRequest{Target: file, Rev: rev, Hold: true}, func(it control.TreeItem) error {
				if it.Info != nil {
					hold = it.Info.Hold
				}
				if !it.End {
					return nil
				}
				meanwhile()
				return cat(ctx, c, control.CatRequest{Target: file, Rev: rev, Hold: hold}, func() {})
			})
		},
		"backup": func(ctx context.Context, c *control.Client, _ control.Rev, meanwhile func()) error {
			res, err := c.Backup(ctx, control.BackupRequest{}, func(control.BackupInfo) io.Writer { return stalled{io.Discard, meanwhile} })
			if err == nil && res.Lacking > 0 {
				err = fmt.Errorf("the backup is missing %q", res.Names)
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := within(t, 3*time.Minute)
			c := shared(t, ctx, 1)
			a := c.Nodes[0]
			writeFile(t, a, "file", old)
			lockstep(t, ctx, a, 0, "wait")
			rev := control.Rev{Kind: control.RevNumber, Number: settled(t, ctx, c).HeadRevision}
			writeFile(t, a, "file", []byte("new"))
			lockstep(t, ctx, a, 0, "wait")
			b, err := c.Add(ctx, "b")
			must(t, err)
			bring(t, ctx, b)
			everywhere(t, ctx, c, a)
			lockstep(t, ctx, a, 0, "folder", "set", folderName, "retention=last=1")

			must(t, read(ctx, b.Client(), rev, sync.OnceFunc(func() {
				r, err := a.Run(ctx, "gc")
				if err != nil || r.Code != 1 || !strings.Contains(r.Stderr, "nothing was freed: b is reading") {
					t.Errorf("gc: exit %d, %v: %s%s", r.Code, err, r.Stdout, r.Stderr)
				}
			})))
			if res := collected(t, ctx, a); res.Freed < int64(len(old)) {
				t.Errorf("gc after the read freed too little: %+v", res)
			}
		})
	}
}

// A version stored only on a peer is readable before the first heartbeat from that peer
// arrives.
func TestReadRightAfterAStart(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	c := shared(t, ctx, 1)
	a := c.Nodes[0]
	for _, text := range []string{"old", "new"} {
		writeFile(t, a, "file", []byte(text))
		lockstep(t, ctx, a, 0, "wait")
	}
	b, err := c.Add(ctx, "b")
	must(t, err)
	bring(t, ctx, b)
	everywhere(t, ctx, c, a)
	must(t, errors.Join(b.Stop(ctx), a.Stop(ctx)))
	for _, n := range c.Nodes {
		must(t, n.Start(ctx, failpoint.Env+"=peers/heartbeat=error"))
	}
	if got := lockstep(t, ctx, b, 0, "cat", folderName+":file@1").Stdout; got != "old" {
		t.Errorf("got %q", got)
	}
}
