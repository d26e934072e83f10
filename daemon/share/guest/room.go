package guest

import (
	"errors"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// minRoom is the smallest reserve that lacksRoom assumes, even if the machine is set to keep no space free. It is
// enough for a few writes to the mirror.
const minRoom = 16 << 20

// errNoRoom means that the disk is too full to import more of the feed. The Link retries until there is room.
var errNoRoom = errors.New("the disk with the home directory is nearly full")

// lacksRoom reports whether the free space on the disk with the share's home is below twice the reserve. The feed then
// pauses, so that an owner who sends endless revisions cannot use up the space that this machine's own folders need.
// If the space cannot be measured, lacksRoom returns false, and a full disk shows up as a failed write.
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
