package rewind

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestShareStopsPlanningBeyondOneCommit(t *testing.T) {
	read := 0
	endless := func(fn func(folder.Edit) error) error {
		for ; read < 2*command.MaxChanges; read++ {
			if err := fn(folder.Edit{Path: "f"}); err != nil {
				return err
			}
		}
		t.Fatal("all edits were held in memory")
		return nil
	}
	limits := guestLimits{oneCommit: true}
	if _, err := limits.limitRollback(endless, 1); err == nil {
		t.Error("the rollback was not refused")
	}
}
