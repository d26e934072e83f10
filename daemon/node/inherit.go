package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// inherit has newest versions packed here that were in the packs of members that have gone: what only files hold is
// lost to history when somebody writes over them. One member does that for each folder. Who keeps a folder thin sees
// to his own, too: they may have promised to keep that.
func (n *Node) inherit(gone []id.Node) error {
	gone, err := n.left(gone)
	if err != nil || len(gone) == 0 || n.members.removed() {
		return err
	}
	return n.takeOver(gone)
}

// takeOver begins this node's part of that, for members that have gone or are about to.
func (n *Node) takeOver(gone []id.Node) error {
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
		} else if !other {
			from = gone
		}
		if set.History == historyThin && !set.Lossy {
			from = append(slices.Clone(from), n.self)
		}
		for _, m := range from {
			if err := n.local.TakeOver(f.ID, m); err != nil {
				return err
			}
		}
		if n.folders != nil {
			if e := n.folders.engine(f.ID); e != nil && len(from) > 0 {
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

// takenOver waits until the newest versions of a folder that are to be stored here are, or cannot be.
func (n *Node) takenOver(ctx context.Context, f id.Folder) error {
	for {
		e := n.folders.engine(f)
		if e == nil {
			return nil
		}
		if pending, _, err := e.TakingOver(); err != nil || !pending {
			return err
		}
		if err := pause(ctx, takingOverPoll); err != nil {
			return err
		}
	}
}

// Inherit implements peers.Heir.
func (b backend) Inherit(ctx context.Context, leaving id.Node, begin bool) (done bool, err error) {
	if begin {
		if err := b.n.takeOver([]id.Node{leaving}); err != nil {
			return false, err
		}
	}
	wait, cancel := context.WithTimeout(ctx, heirTime)
	defer cancel()
	for f, e := range b.n.folders.all() {
		if e.Halted() && !e.Thin() {
			continue // the others do not count on it: see otherHeir
		}
		if err := b.n.takenOver(wait, f); errors.Is(err, context.DeadlineExceeded) {
			return false, context.Cause(ctx)
		} else if err != nil {
			return false, fmt.Errorf("folder %q: %w", service(b).folderName(f), err)
		}
	}
	return true, nil
}

// bequeath has those who stay store the newest versions that a member has kept, while it can still give what is written over
// meanwhile. That takes as long as it takes. One who does not answer does his part when he hears of the removal.
func (s service) bequeath(ctx context.Context, what string, rec meta.NodeRecord) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, m := range s.n.members.records() {
		if m.ID == rec.ID || m.ID != s.n.self && !s.n.peers.Online(m.ID) {
			continue
		}
		ask := backend(s).Inherit
		if m.ID != s.n.self {
			ask = func(ctx context.Context, leaving id.Node, begin bool) (bool, error) {
				done, err := s.n.peers.Inherit(ctx, m.ID, leaving, begin)
				if err != nil && (!errors.Is(err, peers.ErrStatus) || errors.Is(err, peers.ErrOldVersion)) {
					return true, context.Cause(ctx)
				}
				return done, err
			}
		}
		g.Go(func() error {
			done, err := ask(ctx, rec.ID, true)
			for err == nil && !done {
				done, err = ask(ctx, rec.ID, false)
			}
			if err == nil || ctx.Err() != nil {
				return err
			}
			return control.Errorf(control.CodeFailed, "%s: %s cannot store the newest versions that %s has kept: %w", what, m.Name, rec.Name, err).
				WithHint("mend that and run it again; --force removes it all the same, and what is written over until they are stored is in its home alone")
		})
	}
	return g.Wait()
}

// left returns those of gone that are members under no new key.
func (n *Node) left(gone []id.Node) (out []id.Node, err error) {
	v := n.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	for _, g := range gone {
		back := slices.ContainsFunc(n.members.records(), func(m meta.NodeRecord) bool {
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
