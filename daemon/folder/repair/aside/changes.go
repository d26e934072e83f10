package aside

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// maxChanges is the number of changes that fill a commit. That many fit in one command even if all are
// symlinks with the longest target, and so do the directories of one more file.
const maxChanges = 1000

// Commit collects what one revision sets aside. The content of its files must be in the chunk store.
type Commit struct {
	newID   func() [16]byte
	changes []entry.Change
	// dirs has the directories that changes create, by their paths in the folder.
	dirs map[id.Path]entry.ID
}

// NewCommit returns an empty Commit.
func NewCommit() *Commit { return &Commit{newID: workspace.NewIDs(), dirs: map[id.Path]entry.ID{}} }

// IsEmpty reports whether nothing has been added.
func (c *Commit) IsEmpty() bool { return len(c.changes) == 0 }

// IsFull reports whether further files need another Commit.
func (c *Commit) IsFull() bool { return len(c.changes) >= maxChanges }

// Add adds what was at p, and returns the ID that history gives it. The location of value is ignored. directory
// describes a directory above p that c does not have yet.
func (c *Commit) Add(p id.Path, value entry.Entry, directory func(id.Path) (entry.Entry, error)) (entry.ID, error) {
	if _, exists := c.dirs[p.Dir()]; !exists && p.Dir() != "" {
		parent, err := directory(p.Dir())
		if err != nil {
			return entry.ID{}, err
		}
		if _, err := c.Add(p.Dir(), parent, directory); err != nil {
			return entry.ID{}, err
		}
	}
	value.Location = entry.Location{Parent: c.dirs[p.Dir()], Name: p.Base()}
	change := entry.Change{ID: c.newID(), Version: c.newID(), New: value, Saved: entry.TimeOf(time.Now())}
	if err := change.Check(); err != nil { // The cluster would refuse the commit, and all later ones would wait behind it.
		return entry.ID{}, err
	}
	c.changes = append(c.changes, change)
	if value.Kind == entry.Dir {
		c.dirs[p] = change.ID
	}
	return change.ID, nil
}

// Command returns the command that adds c to the history of a folder. It needs level.Aside.
func (c *Commit) Command(f id.Folder) command.CommitCmd {
	return command.CommitCmd{Folder: f, Origin: command.OriginSetAside, Changes: c.changes}
}
