package scrub

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestRemovableDiskMayHoldVersion(t *testing.T) {
	t.Parallel()
	disk := command.Keeper{ID: id.Node{1}, Writer: id.Node{2}, Watermark: 5, Removable: true}
	c := contentCheck{replication: meta.Replication{Removable: []command.Keeper{disk}}}
	if writer, _ := c.unansweredKeeper(&incomplete{rev: 5}); writer != disk.Writer {
		t.Error("a version on the disk of an offline machine counts as lost")
	}
}
