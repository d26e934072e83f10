package mappings

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/rootdir"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Two daemons that synced one directory would take each other's downloads for the user's edits, and remove each
// other's temporary files. A lock in the directory would prevent that, but would keep its disk from being unmounted,
// and not every filesystem has locks. So the directory only names the home directory that last synced it. That claim
// counts while a daemon holds the lock of that home, and has the directory among its folders. It therefore needs no
// release, and means nothing in a copy of the directory.

// claimPath returns the file in which the daemon of h finds the claim to root. That of a read-only directory is in h,
// so any number of daemons can read such a directory.
func claimPath(h home.Dir, root string) string {
	return filepath.Join(rootdir.Find(h, root).Own(), id.ReservedName, "home")
}

// InUse returns a reason if a running daemon other than that of h syncs the directory root. Otherwise it returns nil.
func InUse(h home.Dir, root string) *reason.Reason {
	claim, err := atomicfile.ReadSmall(claimPath(h, root))
	other := home.Dir(claim)
	if err != nil || !filepath.IsAbs(string(other)) || isSameDir(string(other), string(h)) {
		return nil
	}
	isRoot := func(m Mapping) bool { return isSameDir(m.Root, root) }
	if !slices.ContainsFunc(List(other), isRoot) {
		return nil
	}
	if running, err := other.Locked(); err != nil || !running {
		return nil
	}
	return reason.RootInUse(root, string(other))
}

// Claim records that the daemon of h syncs root. The caller must have checked the folder's marker, and InUse.
func Claim(h home.Dir, root string) error {
	dir, err := filepath.Abs(string(h))
	if err != nil {
		return fmt.Errorf("claim %s: %w", root, err)
	}
	path := claimPath(h, root)
	if claim, err := atomicfile.ReadSmall(path); err == nil && string(claim) == dir {
		return nil
	}
	return atomicfile.Write(path, []byte(dir), 0o600)
}

func isSameDir(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}
