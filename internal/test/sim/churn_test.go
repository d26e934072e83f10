package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// churn occasionally starts a membership change, sets the message loss rate or slows chunk
// reads.
func (s *scenario) churn() {
	switch s.churnRNG.IntN(30) {
	case 0:
		s.startJoin()
	case 1:
		s.startRemoval()
	case 2, 3:
		oneIn := []int{0, 2, 5, 20, 100}[s.churnRNG.IntN(5)]
		s.w.logf("the network drops 1 in %d messages (0 means none)", oneIn)
		s.w.dropOneIn.Store(int64(oneIn))
	case 4, 5:
		m := s.w.machines[s.churnRNG.IntN(len(s.w.machines))]
		slow := []time.Duration{0, 20 * time.Millisecond, maxDiskLatency, 3 * time.Second}[s.churnRNG.IntN(4)]
		s.w.logf("chunk reads on %s take up to %s", m.name, slow)
		m.packLatency.Store(int64(slow))
	}
}

// startJoin tries to add a machine. If that fails, finishMembershipChanges completes it.
func (s *scenario) startJoin() {
	by := s.w.machines[s.churnRNG.IntN(len(s.w.machines))]
	m := s.w.newMachine()
	s.w.logf("%s asks %s to join", m.name, by.name)
	s.w.add(m)
	m.start()
	s.joining = append(s.joining, m)
	s.inBackground(by, func(ctx context.Context, p *process) error { return p.admit(ctx, m) })
}

// startRemoval tries to remove a machine. It skips machines with a user, which may have the
// only copy of some data.
func (s *scenario) startRemoval() {
	by, m := s.w.machines[s.churnRNG.IntN(len(s.w.machines))], s.w.machines[s.churnRNG.IntN(len(s.w.machines))]
	used := slices.ContainsFunc(s.w.users, func(u *user) bool { return u.m == m })
	if len(s.w.machines) < 3 || m == s.w.machines[0] || m == by || used || s.leaving != nil || slices.Contains(s.joining, m) {
		return
	}
	s.w.logf("%s asks for the removal of %s", by.name, m.name)
	s.w.hadRemoval = true
	s.leaving = m
	s.inBackground(by, func(ctx context.Context, p *process) error { return p.removeMember(ctx, m) })
}

// inBackground runs do on a node for up to a minute while the scenario continues. Errors are
// ignored.
func (s *scenario) inBackground(by *machine, do func(context.Context, *process) error) {
	p := by.running()
	if p == nil {
		return
	}
	p.tasks.Add(1)
	s.w.background.Go(func() {
		defer p.tasks.Done()
		ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
		defer cancel()
		if err := do(ctx, p); err == nil {
			s.w.logf("%s completed the membership change", by.name)
		}
	})
}

// finishMembershipChanges completes the joins and the removal that were started during faults.
func (s *scenario) finishMembershipChanges() {
	finish := func(what string, do func(context.Context, *process) error) {
		s.w.eventually(what, func() error {
			first := s.w.machines[0]
			first.restartIfFenced()
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			return do(ctx, first.running())
		})
	}
	for _, m := range s.joining {
		finish(m.name+" has joined", func(ctx context.Context, p *process) error { return p.admit(ctx, m) })
	}
	s.joining = nil
	if m := s.leaving; m != nil {
		finish(m.name+" is removed", func(ctx context.Context, p *process) error { return p.removeMember(ctx, m) })
		s.w.crash(m, memfs.Kill, 0)
		s.w.forget(m)
		s.leaving = nil
	}
}

// isMember reports whether this node considers m a member.
func (p *process) isMember(m *machine) bool {
	v := p.machine.View()
	defer v.Close()
	_, ok, err := v.Members().Get(m.id)
	return ok && err == nil
}

// admit adds m to the cluster. It can be retried on any node. Each node uses its own invite,
// because removing a node invalidates its invites.
func (p *process) admit(ctx context.Context, m *machine) error {
	secret := id.Digest(blake3.Sum256(slices.Concat(m.id[:], p.m.id[:])))
	for _, c := range []command.Command{
		command.InviteCmd{Op: command.InviteAdd, Hash: secret, Expires: time.Now().Add(100 * year)},
		command.NodeCmd{
			Op: command.NodeAdmit, Invite: secret, Record: command.NodeRecord{ID: m.id, Name: m.name, Address: m.name},
		},
	} {
		if p.isMember(m) {
			return nil
		}
		if _, err := p.propose.Do(ctx, c); err != nil {
			return err
		}
	}
	if !p.isMember(m) {
		return errors.New("the membership change was refused")
	}
	return nil
}

// removeMember demotes and then removes m, as the daemon does. It proposes the change even if
// this node does not know m, since it may still be catching up after a power loss (seed 38248).
func (p *process) removeMember(ctx context.Context, m *machine) error {
	if _, err := p.propose.Do(ctx, command.NodeCmd{Op: command.NodeUpdate, Record: command.NodeRecord{ID: m.id, Role: command.RoleLearner}}); err != nil {
		return err
	}
	for p.isVoter(m) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
	_, err := p.propose.Do(ctx, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: m.id}})
	if err == nil && p.isMember(m) {
		err = errors.New("the membership change was refused")
	}
	return err
}

// isVoter reports whether this node considers m a voter.
func (p *process) isVoter(m *machine) bool {
	for _, s := range p.raft.Status().Servers {
		if s.Node == m.id && s.Voter {
			return true
		}
	}
	return false
}
