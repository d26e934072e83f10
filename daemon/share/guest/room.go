package guest

import (
	"errors"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// minRoom is enough for a few writes to the mirror, in case there is no reserve.
const minRoom = 16 << 20

// errNoRoom pauses the feed.
var errNoRoom = errors.New("the disk with the home directory is nearly full")

// lacksRoom reports whether less than twice the reserve is free, so that an owner who sends revisions
// without end leaves room for the machine's own folders. If that cannot be measured, a write fails instead.
func (l *Link) lacksRoom() bool {
	dir, err := vfs.OpenReal(string(l.share.home))
	if err != nil {
		return false
	}
	defer dir.Close()
	free, total, err := dir.Space()
	if err != nil || total == 0 {
		return false
	}
	return free/2 < max(l.opts.Reserve.Of(total), minRoom)
}
