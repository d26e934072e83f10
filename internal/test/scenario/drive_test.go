//go:build unix

package scenario

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// nodeDrive changes a node's folder as a mount does.
type nodeDrive struct {
	cluster *cluster
	trees   *drive.Trees
	writer  *drive.Writer
	// opened is the file of the "mount open" command, as it was last saved. It outlasts a restart.
	opened api.DriveEntry
	path   api.RawPath
}

func (n *node) startDrive(proposer *propose.Proposer) {
	o := n.options
	trees := drive.NewTrees(drive.TreesOptions{
		Self: o.Self, Machine: o.Machine, Local: o.Local,
		Folder: func(name string) (meta.Folder, error) { return meta.Folder{ID: folderID, Name: name}, nil },
	})
	readSmallFile := func(ctx context.Context, _ id.Folder, file api.DriveEntry, _, _ int64, w io.Writer) error {
		for piece, err := range o.Chunks.Assemble(ctx, chunks.File{Size: file.Size, Content: file.Hash}, nil) {
			must(err)
			value(w.Write(value(o.Chunks.Get(ctx, piece.ID, chunks.Chunk, nil))))
		}
		return nil
	}
	writer := drive.NewWriter(drive.WriterOptions{
		Trees: trees, Machine: o.Machine, Local: o.Local, Chunks: o.Chunks, Proposer: proposer,
		ReadTo: readSmallFile, SpoolDir: n.path("../uploads"),
	})
	n.drive.cluster = n.cluster
	n.drive.trees = trees
	n.drive.writer = writer
}

// command runs the words after "mount".
func (d *nodeDrive) command(ctx context.Context, name string, args []string) {
	change := func(c api.DriveChange, text string) api.DriveEntry {
		d.cluster.digest([]byte(text)) // Checks can then name it.
		c.Size = int64(len(text))
		return value(d.writer.Change(ctx, c, strings.NewReader(text)))
	}
	switch name {
	case "write":
		for _, arg := range args {
			path, text, _ := strings.Cut(arg, "=")
			change(api.DriveChange{Action: api.DriveSave, Path: api.RawPath(path)}, text)
		}
	case "mkdir":
		change(api.DriveChange{Action: api.DriveMakeDirectory, Path: api.RawPath(args[0])}, "")
	case "mv":
		change(api.DriveChange{Action: api.DriveRename, From: api.RawPath(args[0]), Path: api.RawPath(args[1])}, "")
	case "rm":
		change(api.DriveChange{Action: api.DriveRemove, Path: api.RawPath(args[0]), Recursive: true}, "")
	case "open":
		d.path = api.RawPath(args[0])
		d.opened = value(d.trees.Stat(ctx, api.DriveStatRequest{Path: d.path}))
	case "open-copy":
		for _, e := range value(d.trees.List(ctx, api.DriveListRequest{})).Entries {
			if strings.Contains(string(e.Name), "conflict") {
				d.path = e.Name
				d.opened = e
			}
		}
	case "save":
		for _, text := range args {
			d.opened = change(api.DriveChange{Action: api.DriveSave, Path: d.path, Base: new(d.opened)}, text)
		}
	default:
		require(false, "unknown command: mount %s", name)
	}
}

func TestRefusedMountSaveIsRetriedInOrder(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("a: offline", "a: mount write f=1 f=2; mount mv f g; mount write g=3")
		c.node("a").refuseContent("1", 1)
		c.run("sync", "tree g=3; conflicts 0; log g 1 2 3")
	})
}
