package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestFolderDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	c := command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{0x22}, Name: "meine-bucher"}
	c.Options = map[string]string{command.OptionDirectory: "Meine Bücher"}
	w.must(w.do(nodeA, c))
	w.equal("directory", w.record(c.ID).Directory(), "Meine Bücher")

	c.Op = command.FolderSet
	c.Options = map[string]string{command.OptionDirectory: ".ssh"}
	w.must(w.do(nodeB, c))
	w.equal("hidden directory", w.record(c.ID).Directory(), "")
}
