package home

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// A switch replaces the node in a home directory with one that has just joined a cluster. The new
// node is prepared in Staged, where writing node.json commits the switch. FinishSwitch then archives
// the old node, renames the staging directory to record that, and moves the new node into place.
const (
	stagedName     = "joining"
	installingName = "joined"
	previousPrefix = "previous-"
)

// Staged returns the directory in which the node that will replace this one is prepared.
func (h Dir) Staged() Dir { return Dir(h.Path(stagedName)) }

// Previous returns the home directory to which the node replaced by next is moved. Only the user
// deletes it.
func (h Dir) Previous(next id.Node) Dir { return Dir(h.Path(previousPrefix + next.Short())) }

// PreviousHomes lists the home directories of the nodes that joins have replaced.
func (h Dir) PreviousHomes() []string {
	all, _ := filepath.Glob(h.Path(previousPrefix) + "*")
	return all
}

// FinishSwitch completes a committed switch, if there is one. It can be repeated after a crash.
// The caller must hold the lock, and the node must be stopped.
func (h Dir) FinishSwitch() error {
	next := Dir(h.Path(installingName))
	if _, err := os.Lstat(h.Staged().ConfigFile()); err == nil {
		if err := h.archiveNode(); err != nil {
			return fmt.Errorf("archive the previous node: %w", err)
		}
		if err := os.Rename(string(h.Staged()), string(next)); err != nil {
			return fmt.Errorf("install the new node: %w", err)
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := os.Lstat(string(next)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := atomicfile.SyncDir(string(h)); err != nil {
		return err
	}
	if err := next.moveTo(h, next.IdentityDir(), next.AddressBookFile(), next.PendingFoldersFile(), next.ConfigFile()); err != nil {
		return fmt.Errorf("install the new node: %w", err)
	}
	return os.RemoveAll(string(next))
}

// archiveNode moves the node to Previous. It can be started there to read its history, but it
// syncs no folders and does not compete for the port.
func (h Dir) archiveNode() error {
	next, err := transport.LoadIdentity(h.Staged().IdentityDir())
	if err != nil {
		return err
	}
	c, err := h.LoadConfig()
	if err != nil {
		return err
	}
	to := h.Previous(next.ID())
	if err := os.MkdirAll(string(to), 0o700); err != nil {
		return err
	}
	for _, p := range []string{h.MappingsFile(), h.PendingFoldersFile(), h.IntroductionFile(), h.AddressBookFile(), h.NextIdentityDir()} {
		if err := os.RemoveAll(p); err != nil {
			return err
		}
	}
	parts := append(h.Branches(), h.IdentityDir(), h.MetaDir(), h.RaftDir(), h.LocalDir(), h.PacksDir(), h.ClonesDir(), h.QuarantineDir(), h.RemotesFile(), h.RemotesDir(), h.Path(recoveringName))
	if err := h.moveTo(to, parts...); err != nil {
		return err
	}
	if err := to.Guard(to.forgetFolders); err != nil && !IsCorrupt(err) {
		return err
	}
	return to.SaveConfig(Config{Cluster: c.Cluster, Name: c.Name, First: c.First, Members: c.Members, Listen: "127.0.0.1:0", Advertise: c.Advertise})
}

// forgetFolders removes all folders from the local store.
func (h Dir) forgetFolders(fatal func(error)) error {
	db, err := local.Open(h.LocalDir(), local.Options{Fatal: fatal})
	if err != nil {
		return err
	}
	all, err := db.Folders()
	for _, f := range all {
		err = errors.Join(err, content.Forget(db, nil, f.ID))
	}
	return errors.Join(err, db.Close())
}

// moveTo durably moves entries of h into another directory, skipping those that do not exist.
func (h Dir) moveTo(to Dir, paths ...string) error {
	for _, p := range paths {
		if _, err := os.Lstat(p); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := os.Rename(p, to.Path(filepath.Base(p))); err != nil {
			return err
		}
		if err := failpoint.Hit("join/moved"); err != nil {
			return err
		}
	}
	return errors.Join(atomicfile.SyncDir(string(to)), atomicfile.SyncDir(string(h)))
}

// PendingFolder is a folder of the previous node that the new node has yet to add.
type PendingFolder struct {
	ID       id.Folder      `json:"id"` // on the previous node
	Name     string         `json:"name"`
	Root     string         `json:"root"`
	Settings local.Settings `json:"settings"`
	// Prefer is as in api.FolderAddRequest.
	Prefer string `json:"prefer,omitempty"`
	// Error says why the last attempt to add the folder failed.
	Error string `json:"error,omitempty"`
}

// PendingFoldersFile holds a JSON list of PendingFolder.
func (h Dir) PendingFoldersFile() string { return h.Path("pending-folders.json") }

// PendingFolders reads PendingFoldersFile. A missing file counts as empty.
func (h Dir) PendingFolders() (all []PendingFolder, err error) {
	err = ReadJSON(h.PendingFoldersFile(), &all)
	return all, err
}

// FoldersToKeep returns the folders that a node replacing this one must add. A folder that is
// missing from names is named after its root.
func (h Dir) FoldersToKeep(names map[id.Folder]string) ([]PendingFolder, error) {
	m, err := h.readMappings()
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", h.MappingsFile(), err)
	}
	all, err := h.PendingFolders()
	for _, f := range m.Folders {
		all = append(all, PendingFolder{
			ID: f.ID, Name: cmp.Or(names[f.ID], id.MakeName(filepath.Base(f.Root), "folder")), Root: f.Root,
			// Thin history relies on the other members, so the user must choose it again.
			Settings: local.Settings{Mode: f.Settings.Mode, Only: f.Settings.Only, Paused: f.Settings.Paused},
		})
	}
	return all, err
}
