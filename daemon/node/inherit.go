package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folders"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// inherit has newest versions packed here that were in the packs of members that have gone: what only files hold is
// lost to history when somebody writes over them. One member does that for each folder. Who keeps a folder thin sees
// to his own, too: they may have promised to keep that.
func (n *Node) inherit(gone []id.Node) error {
	gone, err := n.left(gone)
	if err != nil || len(gone) == 0 || n.members.SelfRemoved() {
		return err
	}
	return n.takeOver(gone, false)
}

// takeOver begins this node's part of that, for members that have gone or are about to. all: it leaves no folder to another.
func (n *Node) takeOver(gone []id.Node, all bool) error {
	maps, err := n.local.Folders()
	if err != nil {
		return err
	}
	for _, f := range maps {
		set, err := n.local.Settings(f.ID)
		if err != nil {
			return err
		}
		var from []id.Node
		if other, err := n.otherHeir(f.ID, gone); err != nil {
			return err
		} else if all || !other {
			from = gone
		}
		if set.History == folders.HistoryThin && !set.Lossy {
			from = append(slices.Clone(from), n.self)
		}
		for _, m := range from {
			if err := n.local.TakeOver(f.ID, m); err != nil {
				return err
			}
		}
		if n.folders != nil {
			if e := n.folders.Engine(f.ID); e != nil && len(from) > 0 {
				e.TakeOver()
			}
		}
	}
	return nil
}

// takingOverPoll is how often who waits for newest versions to be stored looks, and heirTime for how long before it answers another member.
const (
	takingOverPoll = 20 * time.Millisecond
	heirTime       = 2 * time.Second
)

// bequeathRounds is how often those who stay store what a member has kept, where it goes on committing, and maxTakingOver how
// many requests for that a folder notes.
const bequeathRounds, maxTakingOver = 3, 64

// takenOver waits until the newest versions of a folder that are to be stored here are, or cannot be.
func (n *Node) takenOver(ctx context.Context, f id.Folder) error {
	for {
		e := n.folders.Engine(f)
		if e == nil {
			return nil
		}
		if pending, _, err := e.TakingOver(); err != nil || !pending {
			return err
		}
		if err := ctxutil.Sleep(ctx, takingOverPoll); err != nil {
			return err
		}
	}
}

// Inherit implements peers.Heir.
func (b backend) Inherit(ctx context.Context, leaving id.Node, step peers.InheritStep) (done bool, err error) {
	if leaving == b.n.self || !slices.Contains(b.n.members.Nodes(), leaving) {
		return true, nil // it has nothing of one that it does not know yet
	}
	if step != peers.InheritAsk {
		if err := b.n.mayInherit(); err != nil {
			return false, err
		}
		if err := b.n.takeOver([]id.Node{leaving}, step == peers.InheritAll); err != nil {
			return false, err
		}
	}
	wait, cancel := context.WithTimeout(ctx, heirTime)
	defer cancel()
	for f, e := range b.n.folders.Engines() {
		if e.Halted() && !e.Thin() {
			continue // the others do not count on it: see otherHeir
		}
		if err := b.n.takenOver(wait, f); errors.Is(err, context.DeadlineExceeded) {
			return false, context.Cause(ctx)
		} else if err != nil {
			return false, fmt.Errorf("folder %q: %w", b.n.folders.Name(f), err)
		}
	}
	return true, nil
}

// mayInherit says why another member's word that one is leaving is not acted upon: each is noted, and costs a pass.
func (n *Node) mayInherit() error {
	for f := range n.folders.Engines() {
		if from, err := n.local.TakingOver(f); err != nil {
			return err
		} else if len(from) >= maxTakingOver {
			return fmt.Errorf("it was asked %d times, and is not done with that", len(from))
		}
	}
	return nil
}

// bequeath has those who stay store the newest versions that a member has kept, while it can still give what is written over
// meanwhile. That takes as long as it takes, and is done again for what that member commits in the meantime. It returns
// how many proposals of that member this is good for.
func (s service) bequeath(ctx context.Context, what string, rec meta.NodeRecord) (id.Sequence, error) {
	step := peers.InheritBegin
	elsewhere := func(silent ...id.Node) error {
		only, err := s.onlyThere(ctx, rec.ID, silent...)
		switch {
		case err != nil || len(only) == 0:
			return err
		case len(silent) > 0:
			return control.Errorf(control.CodeFailed, "%s: %s has not said that it has stored what %s has kept", what, s.n.members.Name(silent[0]), rec.Name).
				WithHint("run it again, or there; --force removes it all the same")
		}
		return nobodyElse(what, rec, only)
	}
	for range bequeathRounds {
		before, err := s.proposals(ctx, rec.ID)
		if err == nil {
			err = elsewhere() // an heir stores what its disk has
		}
		if err != nil {
			return 0, err
		}
		silent, err := s.askHeirs(ctx, what, rec, step)
		halted := func(st peers.FolderState) bool { return st.Halted }
		if err == nil && step != peers.InheritAll && (len(silent) > 0 || slices.ContainsFunc(s.staying(ctx, rec.ID), halted)) {
			step = peers.InheritAll // others may have left it to that one
			silent, err = s.askHeirs(ctx, what, rec, step)
		}
		if err != nil {
			return 0, err
		}
		after, err := s.proposals(ctx, rec.ID)
		if err == nil && after == before && len(silent) > 0 {
			err = elsewhere(silent...)
		}
		if err != nil || after == before {
			return after, err
		}
	}
	return 0, goesOnCommitting(what, rec.Name)
}

func goesOnCommitting(what, name string) error {
	return control.Errorf(control.CodeFailed, "%s: %s goes on committing, and what it commits is in its home alone", what, name).
		WithHint("`lockstep folder pause` there, and run it again; --force removes it all the same")
}

// proposals counts what a member has proposed for folders, as far as the cluster has committed by now.
func (s service) proposals(ctx context.Context, node id.Node) (id.Sequence, error) {
	if _, err := s.n.quorum.Freshness(ctx, true); err != nil {
		return 0, err
	}
	v := s.n.machine.View()
	n, err := v.Proposals(node)
	return n, errors.Join(err, v.Close())
}

// askHeirs has each member that is online do a step, and waits until it is done. Those who have not answered are
// silent: they do their part when they hear of the removal.
func (s service) askHeirs(ctx context.Context, what string, rec meta.NodeRecord, step peers.InheritStep) (silent []id.Node, err error) {
	var mu sync.Mutex // guards silent
	g, ctx := errgroup.WithContext(ctx)
	for _, m := range s.n.members.Records() {
		if m.ID == rec.ID || m.ID != s.n.self && !s.n.peers.Online(m.ID) {
			continue
		}
		ask := backend(s).Inherit
		if m.ID != s.n.self {
			ask = func(ctx context.Context, leaving id.Node, step peers.InheritStep) (bool, error) {
				done, err := s.n.peers.Inherit(ctx, m.ID, leaving, step)
				if err != nil && (!errors.Is(err, peers.ErrStatus) || errors.Is(err, peers.ErrOldVersion)) {
					mu.Lock()
					defer mu.Unlock()
					silent = append(silent, m.ID)
					return true, context.Cause(ctx)
				}
				return done, err
			}
		}
		g.Go(func() error {
			done, err := ask(ctx, rec.ID, step)
			for err == nil && !done {
				if err = ctxutil.Sleep(ctx, takingOverPoll); err == nil {
					done, err = ask(ctx, rec.ID, peers.InheritAsk)
				}
			}
			if err == nil || ctx.Err() != nil {
				return err
			}
			return control.Errorf(control.CodeFailed, "%s: %s cannot store the newest versions that %s has kept: %w", what, m.Name, rec.Name, err).
				WithHint("mend that and run it again (it has no vote meanwhile); --force removes it all the same, and what is written over until they are stored is in its home alone")
		})
	}
	err = g.Wait()
	return silent, err
}

// left returns those of gone that are members under no new key.
func (n *Node) left(gone []id.Node) (out []id.Node, err error) {
	v := n.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	for _, g := range gone {
		back := slices.ContainsFunc(n.members.Records(), func(m meta.NodeRecord) bool {
			same, serr := v.Same(m.ID, g)
			err = errors.Join(err, serr)
			return same
		})
		if !back {
			out = append(out, g)
		}
	}
	return out, err
}

// otherHeir reports whether another member that stays and has all of a folder comes before this one.
func (n *Node) otherHeir(f id.Folder, gone []id.Node) (is bool, err error) {
	if n.peers == nil {
		return false, nil // it does not know them yet
	}
	v := n.machine.View()
	head, err := v.Head(f)
	if err = errors.Join(err, v.Close()); err != nil {
		return false, err
	}
	return slices.ContainsFunc(n.members.Nodes(), func(m id.Node) bool {
		if bytes.Compare(m[:], n.self[:]) > 0 || !n.peers.Online(m) || slices.Contains(gone, m) {
			return false
		}
		h, ok := n.peers.Last(m)
		return ok && slices.ContainsFunc(h.Folders, func(st peers.FolderState) bool {
			return st.Folder == f && st.Whole(head.Revision) && !st.Rests()
		})
	}), nil
}
