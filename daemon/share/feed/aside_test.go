package feed_test

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestGuestLearnsNothingThatWasSetAside(t *testing.T) {
	t.Parallel()
	s := grant(newOwner(t))
	s.owner.write("d/plan", "shared")
	s.sync()
	aside := s.owner.plan(0, func(e *pathedit.Editor) { e.Put("d/plan", file("private")) })
	aside.Origin = command.OriginSetAside
	s.owner.do(aside)
	s.sync()
	s.owner.purge("d/plan")
	s.owner.write("d/plan", "shared again")
	s.sync()
	equal(t, "the guest has it", s.guest.stores("private"), false)
}
