package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	bequeathRounds = 3
	takingOverPoll = 20 * time.Millisecond
	takeTime       = 20 * time.Second
)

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
