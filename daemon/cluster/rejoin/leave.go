package rejoin

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/rootdir"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/fileops"
)

// BeginLeave durably records that the node in h has left its cluster. It returns the home
// directory to which FinishLeave moves the node.
func BeginLeave(h home.Dir) (previous home.Dir, err error) {
	ident, err := transport.LoadIdentity(h.IdentityDir())
	if err != nil {
		return "", err
	}
	name := home.PreviousPrefix + "left-" + ident.ID().Short()
	return home.Dir(h.Path(name)), h.UpdateConfig(func(c *home.Config) { c.LeftTo = name })
}

// FinishLeave archives the node if it has left its cluster, so that h can be set up again. It can
// be repeated after a crash. The caller must hold the lock, and the node must be stopped.
func FinishLeave(h home.Dir) error {
	c, err := h.LoadConfig()
	if errors.Is(err, home.ErrNoNode) {
		return nil
	}
	if err != nil || c.LeftTo == "" {
		return err
	}
	removeMarkers(h)
	to := home.Dir(h.Path(c.LeftTo))
	if err := archiveNode(h, to); err != nil {
		return fmt.Errorf("archive the machine that has left: %w", err)
	}
	if err := moveEntries(h, to, h.Path(home.AlertsFile), h.Path(home.BackupRecoveryFile)); err != nil {
		return fmt.Errorf("archive the machine that has left: %w", err)
	}
	if err := fileops.RemoveAll(h.Path(home.UploadsDir)); err != nil {
		return fmt.Errorf("delete unfinished uploads: %w", err)
	}
	return atomicfile.Remove(h.ConfigFile())
}

// removeMarkers lets the node's directories be added to another cluster. It skips those that it
// cannot change, because an attempt to add one of them explains which file to remove.
func removeMarkers(h home.Dir) {
	folders, _ := mappings.ToKeep(h, nil)
	for _, f := range folders {
		_ = rootdir.Find(h, f.Root).RemoveAnnex() // Adding the directory tries again.
		if folder.CheckRoot(f.Root, f.ID) == nil && mappings.InUse(h, f.Root) == nil {
			_ = fileops.Remove(folder.MarkerPath(f.Root))
		}
	}
}
