package folder

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// TestSwitchedToAndFro: branches between which a directory has another name are switched several
// times in a few seconds. What is back was not deleted.
func TestSwitchedToAndFro(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	a := c.nodes[0]
	const files = 40
	a.write("stays", "0")
	names := []string{"lib", "core"}
	for i := range 6 {
		for k := range files { // new files, as git makes them: no renames
			a.write(fmt.Sprintf("%s/f%d", names[i%2], k), fmt.Sprint("text ", k))
		}
		a.captured()
		a.remove(names[(i+1)%2])
		a.captured()
		if in, err := a.engine.Info(); err != nil || in.Held != nil {
			t.Fatalf("after %d: held %+v, %v", i, in.Held, err)
		}
	}
	c.done()
}

// TestSwitchedToAnotherName: the branch that is switched to has all files in a directory of another
// name. Nothing is lost by that, so nobody is asked.
func TestSwitchedToAnotherName(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, slow := range []bool{false, true} {
		t.Run(fmt.Sprint("slowly ", slow), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 2)
			a, b := c.nodes[0], c.nodes[1]
			a.many(120)
			c.settled()
			if slow {
				c.ok(os.Rename(a.path("t"), a.root+"-t")) // at once: the first of a slow deletion may go through
				a.holds(120)
			} else {
				a.remove("t")
			}
			for i := range 120 { // new files, as git makes them: no renames
				a.write(fmt.Sprintf("core/f%d", i), fmt.Sprint("text ", i))
			}
			eventually(t, "the brake to let go", func() error { // it may hold for a moment, until all new files are recorded
				ctx, cancel := context.WithTimeout(context.Background(), patience)
				defer cancel()
				_, err := a.engine.Wait(ctx)
				return err
			})
			c.settled()
			b.has("core/f7", "text 7")
			b.gone("t")
		})
	}
}

// TestSwitchedOnASlowDisk: the files of a directory's new name were written a minute ago, for it took so long to read
// them. They stand for those that are gone all the same, whether they are recorded by now or come with the same batch.
func TestSwitchedOnASlowDisk(t *testing.T) {
	t.Parallel()
	for _, recorded := range []bool{false, true} {
		t.Run(fmt.Sprint("recorded ", recorded), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, t.TempDir(), 1)
			t.Cleanup(c.close)
			a := c.nodes[0]
			a.calm = time.Nanosecond
			a.openRoot = (&reads{ctime: func(_ id.Path, ns int64) int64 { return ns - int64(time.Minute) }}).open
			c.start()
			const files = 100
			a.many(files + 20)
			core := func(i int) string { return fmt.Sprintf("core/f%d", i) }
			if recorded {
				for i := range files {
					a.write(core(i), fmt.Sprint("text ", i))
				}
			}
			c.settled()
			a.cancel()
			<-a.done // it takes no batches of its own
			c.ok(os.Rename(a.path("t"), a.root+"-t"))
			f, err := a.engine.openFS()
			c.ok(err)
			defer f.Close()
			batch := []*found{{path: "t"}}
			for i := 0; i < files && !recorded; i++ {
				text := fmt.Sprint("text ", i)
				a.write(core(i), text)
				st, err := f.Lstat(id.Path(core(i)))
				c.ok(err)
				batch = append(batch, &found{path: id.Path(core(i)), told: st, disk: reconcile.Disk{Stat: st, Hashed: true, Entry: meta.Entry{Kind: meta.File, Content: id.Sum([]byte(text))}}})
			}
			began := time.Now().Add(-2 * time.Minute)
			var gone []*found
			for range 2 { // the first count has to stand still
				gone, err = a.engine.checkBrake(f, slices.Clone(batch), 0, began)
				c.ok(err)
			}
			if a.engine.brake.on || len(gone) != len(batch) {
				t.Errorf("held: %+v; %d of %d paths go", a.engine.brake.held, len(gone), len(batch))
			}
		})
	}
}
