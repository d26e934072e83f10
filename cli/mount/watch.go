//go:build linux || darwin

package mount

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/retry"
)

// lastWatchPause is the longest pause between attempts to reach a daemon that has stopped.
const lastWatchPause = 5 * time.Second

// watch tells the kernel of changes until ctx is done.
func (v *volume) watch(ctx context.Context) {
	pauses := retry.Doubling(firstPause, lastWatchPause)
	for {
		reconnected := sync.OnceFunc(v.reconnected)
		err := api.OpDriveWatch.Call(ctx, v.service, api.DriveWatchRequest{Folder: v.folder}, func(event api.DriveEvent) error {
			pauses.Reset()
			reconnected()
			if event.All {
				v.answered("", nil)
				v.root.invalidateAll()
			}
			for _, changed := range event.Paths {
				v.invalidatePath(string(changed))
			}
			return nil
		})
		v.log.Debug("the watch for changes has ended", "error", err)
		if ctxutil.Sleep(ctx, pauses.NextBackOff()) != nil {
			return
		}
	}
}

// invalidatePath makes the kernel look up a path again, if it knows the path.
func (v *volume) invalidatePath(changed string) {
	names := strings.Split(changed, "/")
	dir := v.root
	for _, name := range names[:len(names)-1] {
		known := dir.GetChild(name)
		if known == nil || !known.IsDir() {
			return
		}
		dir = nodeOf(known.Operations()).dir
	}
	dir.invalidate(names[len(names)-1])
}

// invalidateAll makes the kernel look up everything below d again.
func (d *directory) invalidateAll() {
	d.node.volume.mu.Lock()
	d.changes++
	d.node.volume.mu.Unlock()
	for name, known := range d.Children() {
		d.invalidate(name)
		if known.IsDir() {
			nodeOf(known.Operations()).dir.invalidateAll()
		}
	}
}

// invalidate makes the kernel look up a name in d again. It waits for requests on d, so no
// request may wait for it.
func (d *directory) invalidate(name string) {
	v := d.node.volume
	v.mu.Lock()
	d.changes++
	v.mu.Unlock()
	known := d.GetChild(name)
	if known == nil {
		return
	}
	// Notifications fail if the kernel has nothing to forget.
	if known.IsDir() && nodeOf(known.Operations()).dir.refresh() {
		_ = known.NotifyContent(-1, 0) // Only the attributes.
		return
	}
	_ = d.NotifyEntry(name)
}

// refresh updates the attributes of a directory, and reports whether it is still in its place. Dropping
// its name would make getcwd fail for the programs that work in it.
func (d *directory) refresh() bool {
	v := d.node.volume
	s := d.node.snapshot()
	if s.state == ignored {
		return true
	}
	entry, err := v.stat(context.Background(), v.tree, s.path)
	if err != nil {
		return !isAnswer(err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if !d.node.canShow(entry) {
		return false
	}
	if d.node.entry.Version == s.entry.Version { // Otherwise the mount has changed it meanwhile.
		d.node.entry = entry
	}
	return true
}
