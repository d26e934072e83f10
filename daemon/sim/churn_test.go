package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// churn draws, now and then, what comes amid the disturbances of every fourth scenario: a machine joins, another
// is removed, single messages are lost, and chunks are slow to read.
func (s *scenario) churn() {
	switch s.amid.IntN(30) {
	case 0:
		s.joins()
	case 1:
		s.leaves()
	case 2, 3:
		one := []int{0, 2, 5, 20, 100}[s.amid.IntN(5)]
		s.w.tell("one of %d messages is lost", one)
		s.w.loses.Store(int64(one))
	case 4, 5:
		m := s.w.machines[s.amid.IntN(len(s.w.machines))]
		slow := []time.Duration{0, 20 * time.Millisecond, slowest, 3 * time.Second}[s.amid.IntN(4)]
		s.w.tell("the disk of %s's chunks takes up to %s to read", m.name, slow)
		m.drags.Store(int64(slow))
	}
}

// joins has a machine join, if there is a quorum for it; else it does once all is well.
func (s *scenario) joins() {
	by := s.w.machines[s.amid.IntN(len(s.w.machines))]
	m := s.w.newMachine()
	s.w.tell("%s asks %s to join", m.name, by.name)
	s.w.add(m)
	m.start()
	s.joining = append(s.joining, m)
	s.tries(by, func(ctx context.Context, p *process) error { return p.admit(ctx, m) })
}

// leaves has a machine removed that nobody writes on: what only its user's disk had could be lost with it.
func (s *scenario) leaves() {
	by, m := s.w.machines[s.amid.IntN(len(s.w.machines))], s.w.machines[s.amid.IntN(len(s.w.machines))]
	used := slices.ContainsFunc(s.w.users, func(u *user) bool { return u.m == m })
	if len(s.w.machines) < 3 || m == s.w.machines[0] || m == by || used || s.leaving != nil || slices.Contains(s.joining, m) {
		return
	}
	s.w.tell("%s asks for the removal of %s", by.name, m.name)
	s.w.left = true
	s.leaving = m
	s.tries(by, func(ctx context.Context, p *process) error { return p.dismiss(ctx, m) })
}

// tries has a machine's node do something for a while, whatever happens meanwhile.
func (s *scenario) tries(by *machine, do func(context.Context, *process) error) {
	p := by.running()
	if p == nil {
		return
	}
	p.ended.Add(1)
	s.w.rolling.Go(func() {
		defer p.ended.Done()
		ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
		defer cancel()
		if err := do(ctx, p); err == nil {
			s.w.tell("%s has done what it was asked for", by.name)
		}
	})
}

// members brings to their end the joins and the removal that were begun amid disturbances.
func (s *scenario) members() {
	finish := func(what string, do func(context.Context, *process) error) {
		s.w.eventually(what, func() error {
			first := s.w.machines[0]
			first.beganLate()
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
		finish(m.name+" is removed", func(ctx context.Context, p *process) error { return p.dismiss(ctx, m) })
		s.w.end(m, memfs.Kill, 0)
		s.w.forget(m)
		s.leaving = nil
	}
}

// member reports whether a machine is one, as far as this node knows.
func (p *process) member(m *machine) bool {
	v := p.machine.View()
	defer v.Close()
	_, ok, err := v.Node(m.id)
	return ok && err == nil
}

// admit has a machine join. It can be asked again when nobody knows what became of it, and on another node too: each
// has an invite of its own, for those of a node that is removed are void.
func (p *process) admit(ctx context.Context, m *machine) error {
	secret := id.Digest(blake3.Sum256(slices.Concat(m.id[:], p.m.id[:])))
	for _, c := range []meta.Command{
		meta.InviteCmd{Op: meta.InviteAdd, Hash: secret, Expires: time.Now().Add(100 * year)},
		meta.NodeCmd{Op: meta.NodeAdmit, Invite: secret, Record: meta.NodeRecord{ID: m.id, Name: m.name, Address: m.name}},
	} {
		if p.member(m) {
			return nil
		}
		if _, err := p.propose.Do(ctx, c); err != nil {
			return err
		}
	}
	if !p.member(m) {
		return errors.New("it was refused")
	}
	return nil
}

// dismiss has a machine removed: its vote goes first, as daemon/node does it. It asks also where this node knows no such
// member: after a power cut it may know none yet (seed 38248).
func (p *process) dismiss(ctx context.Context, m *machine) error {
	if _, err := p.propose.Do(ctx, meta.NodeCmd{Op: meta.NodeUpdate, Record: meta.NodeRecord{ID: m.id, Role: meta.RoleLearner}}); err != nil {
		return err
	}
	for p.votes(m) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
	_, err := p.propose.Do(ctx, meta.NodeCmd{Op: meta.NodeRemove, Record: meta.NodeRecord{ID: m.id}})
	if err == nil && p.member(m) {
		err = errors.New("it was refused")
	}
	return err
}

// votes reports whether a machine has a vote, as far as this node knows.
func (p *process) votes(m *machine) bool {
	for _, s := range p.raft.Status().Servers {
		if s.Node == m.id && s.Voter {
			return true
		}
	}
	return false
}
