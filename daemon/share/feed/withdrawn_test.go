package feed_test

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// moveStep commits one step of a move between folders.
func (m *machine) moveStep(step command.MoveStep, edit func(*pathedit.Editor)) {
	m.t.Helper()
	cmd := m.plan(m.head().Revision, edit)
	cmd.Move = command.Move{ID: command.MoveID{1}, Step: step, Other: id.Folder{0xf1}}
	m.do(cmd)
}

// syncWithout is like sync, and checks that the feed sends no value with the given names from now on.
func (s *sharing) syncWithout(isPrivate func(name string) bool) {
	s.t.Helper()
	s.sent = nil
	s.sync()
	for _, item := range s.sent {
		if item.Batch == nil {
			continue
		}
		for _, v := range item.Batch.Versions {
			if isPrivate(v.Value.Name) || v.Value.Hash == file("private").Hash {
				s.t.Fatalf("the guest was sent %+v", v)
			}
		}
	}
}

func TestGuestGetsNothingMoreOfWhatIsWithdrawn(t *testing.T) {
	t.Parallel()
	steps := []func(*machine){
		func(m *machine) { m.write("album/theirs", "x") },
		func(m *machine) {
			m.moveStep(command.MoveArrive, func(e *pathedit.Editor) {
				e.Put("album/trip/secret", file("private"))
				e.Put("album/trip/secret2", file("draft"))
			})
		},
		func(m *machine) { m.write("album/trip/secret2", "private") },
		func(m *machine) { m.edit(func(e *pathedit.Editor) { e.Move("album/trip", "secret-trip") }) },
		func(m *machine) { m.write("album/trip", "the name is free") },
		func(m *machine) { m.remove("album") },
		func(m *machine) {
			m.moveStep(command.MoveWithdraw, func(e *pathedit.Editor) { e.Remove("secret-trip/secret") })
		},
	}
	for granted := range len(steps) + 1 {
		for synced := granted - 1; synced <= len(steps); synced++ {
			owner := newOwner(t)
			var s *sharing
			for done := 0; done <= len(steps); done++ {
				if done == granted {
					s = grant(owner)
				}
				if done == synced && s != nil {
					s.sync()
				}
				if done < len(steps) {
					steps[done](owner)
				}
			}
			owner.moveStep(command.MoveWithdraw, func(e *pathedit.Editor) { e.Remove("secret-trip") })
			s.syncWithout(func(name string) bool { return name == "secret" || name == "secret2" || name == "secret-trip" })
			owner.do(command.RollbackCmd{Folder: folder, Target: 2, TargetHash: owner.hashOf(2)})
			s.sync()
		}
	}
}

func (m *machine) hashOf(r id.Revision) [8]byte {
	c, _, err := m.view().In(folder).Commit(r)
	must(m.t, err)
	return c.Hash.Prefix()
}

func TestWithdrawalRestartsAPartlySentRevision(t *testing.T) {
	t.Parallel()
	s := grant(newOwner(t))
	s.owner.write("first", "x")
	s.sync()
	s.owner.moveStep(command.MoveArrive, func(e *pathedit.Editor) {
		for i := range 600 {
			e.Put(id.Path(fmt.Sprintf("d%d/f", i)), file("private"))
		}
	})
	s.step()
	s.owner.moveStep(command.MoveWithdraw, func(e *pathedit.Editor) {
		for i := range 600 {
			e.Remove(id.Path(fmt.Sprint("d", i)))
		}
	})
	s.syncWithout(func(name string) bool { return name != "" })
	equal(t, "the guest has it", s.guest.stores("private"), false)
}
