package sim

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
)

// The disk fails to write a file, and says so once. What it has lost is no edit when that shows: whatever name the file has
// by then, and also where the node has ended in order.
func TestSyncFailedLongBefore(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"changed places", "ended in order", "mounted elsewhere"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, 2, func(w *world) {
				a := w.machines[0]
				u := newUser(a)
				u.do(errors.Join(u.write("f", "one"), u.write("d/g", "other")))
				w.quiet()
				time.Sleep(time.Minute) // it is durable by now
				a.disk.Fail(memfs.OpSync, "f", 1, syscall.EIO)
				u.do(u.write("f", "the second"))
				time.Sleep(time.Minute)
				at := id.Path("f")
				switch how {
				case "mounted elsewhere": // which leaves in memory what is there
					a.shutdown()
					a.mounts++
					a.start()
					time.Sleep(time.Minute)
					a.off(memfs.PowerCut, 1)
				case "changed places":
					at = "d"
					u.do(u.exchange("f", "d"))
					time.Sleep(time.Minute)
					a.off(memfs.PowerCut, 1)
				default:
					a.shutdown()
					a.disk = a.disk.Crash(memfs.PowerCut, 1)
					a.boots++
				}
				a.start()
				w.quiet()
				for _, m := range w.machines {
					if got, _ := read(m.disk.Root(), at); got != "the second" {
						w.failf("%s has %q", m.name, got)
					}
				}
			})
		})
	}
}
