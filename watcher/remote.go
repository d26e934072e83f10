package watcher

import "github.com/lockstep-sync/lockstep/internal/vfs"

// pollingReason explains why the filesystem at root can change without events. It returns "" if
// no reason is known.
func pollingReason(root string) string {
	f, err := vfs.OpenReal(root)
	if err != nil {
		return ""
	}
	defer f.Close()
	if vfs.CapabilitiesOf(f).NoEvents {
		return "network and FUSE filesystems do not report every change"
	}
	return ""
}
