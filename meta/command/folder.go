package command

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// FolderOp is the operation of a FolderCmd. The values are part of the stored format.
type FolderOp uint8

// Folder operations.
const (
	FolderCreate FolderOp = 1
	FolderRemove FolderOp = 2
	FolderSet    FolderOp = 3
	// FolderRestore undoes FolderRemove. FolderDestroy makes it final, and releases the content.
	FolderRestore FolderOp = 4
	FolderDestroy FolderOp = 5
)

// OptionDirectory is the folder option that suggests a name for the folder's directory on other machines.
const OptionDirectory = "directory"

// OptionPerson is the folder option that names the person whose own folder it is, or was. PersonAdd sets it.
const OptionPerson = "person"

// FolderCmd creates, removes or updates a folder. It is refused if another folder has the same
// name. Options are merged into the existing ones, and an empty value removes an option.
type FolderCmd struct {
	Op      FolderOp
	ID      id.Folder
	Name    string
	Options map[string]string
	// RemovedAt must match the folder's record in FolderDestroy, so that a delayed command does not
	// apply to a later removal.
	RemovedAt time.Time
}

func (FolderCmd) isCommand() {}

type wireFolderCmd struct {
	Op        uint8             `codec:"o"`
	ID        []byte            `codec:"i"`
	Name      string            `codec:"n,omitempty"`
	Options   map[string]string `codec:"p,omitempty"`
	RemovedAt int64             `codec:"r,omitempty"`
}

func toWireFolderCmd(c FolderCmd) *wireFolderCmd {
	return &wireFolderCmd{uint8(c.Op), wire.PutFixed(c.ID), c.Name, c.Options, wire.Nanos(c.RemovedAt)}
}

func fromWireFolderCmd(w *wireFolderCmd) (c FolderCmd, err error) {
	c = FolderCmd{Op: FolderOp(w.Op), Name: w.Name, RemovedAt: wire.FromNanos(w.RemovedAt)}
	if len(w.Options) > 0 {
		c.Options = w.Options // an empty map always decodes as nil
	}
	c.ID, err = wire.GetFixed[id.Folder](w.ID)
	return c, err
}
