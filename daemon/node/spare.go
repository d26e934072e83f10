package node

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/needed"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// optionThin begins the options of a folder's record that name the members which may lack old versions that
	// they have made. They are never taken away: what was dropped does not come back. loses follows the name of one
	// that accepts that nobody has what it has made.
	optionThin = "thin."
	loses      = " loses"
	// promiseTime is how long a keeper looks at chunks before it answers for those that it has seen.
	promiseTime = 2 * time.Second
	// spareTime bounds how long one collection asks others: what is left to ask about stays.
	spareTime = 10 * time.Minute
	// leaveTime is how long a member without a vote is relied on by nobody after a folder has become thin: who
	// removes it takes its role first only where he knows of a thin folder. It is some times as long as that takes.
	leaveTime = 5 * time.Minute
)

// thinKey is the option that says that a member keeps a folder thin, or has.
func thinKey(n id.Node) string { return optionThin + hex.EncodeToString(n[:16]) }

// mayLack reports whether a member may have dropped old versions of a folder that it has made.
func mayLack(v *meta.View, f meta.Folder, n id.Node) (bool, error) {
	for key := range f.Options {
		if !strings.HasPrefix(key, optionThin) {
			continue
		}
		was, err := hex.DecodeString(strings.TrimSuffix(f.Options[key], loses))
		if err != nil || len(was) != len(id.Node{}) {
			return true, nil // of a later version: in doubt it lacks them
		}
		if same, err := v.Same(n, id.Node(was)); same || err != nil {
			return true, err
		}
	}
	return false, nil
}

// mayLose reports whether a member accepts, or has accepted, that nobody has some versions of a folder that it
// has made.
func mayLose(v *meta.View, f meta.Folder, n id.Node) (bool, error) {
	for key, name := range f.Options {
		if name, lossy := strings.CutSuffix(name, loses); lossy && strings.HasPrefix(key, optionThin) {
			was, err := hex.DecodeString(name)
			if err != nil || len(was) != len(id.Node{}) {
				continue
			}
			if same, err := v.Same(n, id.Node(was)); same || err != nil {
				return same, err
			}
		}
	}
	return false, nil
}

// everThin reports whether some member keeps a folder thin, or has.
func everThin(f meta.Folder) bool {
	for key := range f.Options {
		if strings.HasPrefix(key, optionThin) {
			return true
		}
	}
	return false
}

// everLossy reports whether some member accepts, or has accepted, that nobody has some versions of a folder.
func everLossy(f meta.Folder) bool {
	for key, name := range f.Options {
		if strings.HasPrefix(key, optionThin) && strings.HasSuffix(name, loses) {
			return true
		}
	}
	return false
}

// anyThin reports whether some member keeps a folder thin, or has.
func (n *Node) anyThin() (thin bool, err error) {
	v := n.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	return slices.ContainsFunc(all, everThin), err
}

// sparing is one collection's leave to drop old versions of thin folders that others keep.
type sparing struct {
	n     *Node
	dry   bool
	thin  needed.Thin
	over  func()    // promises are given again
	until time.Time // others are asked
	fails []id.Node // who could not answer: not asked again
}

// spare begins the part of a collection in which this node may rely on others. First it promises nothing
// more; then the log says that it may lack versions. Whoever removes a member has taken its role before
// he looks who has what: if that is not known here by now, the entry comes before his look, and he counts on
// nothing that this node has made.
func (n *Node) spare(ctx context.Context, dry bool) *sparing {
	s := &sparing{n: n, dry: dry, thin: make(needed.Thin), over: func() {}, until: time.Now().Add(spareTime)}
	for f, e := range n.folders.Engines() {
		if e.Thin() && (len(n.members.Nodes()) > 0 || e.Lossy()) {
			clones := !errors.Is(e.CanThin(), vfs.ErrNotSupported)
			leave := needed.Leave{Newest: !clones}
			if !clones && e.Lossy() {
				leave.Author, leave.InFile = n.self, e.Has
			}
			s.thin[f] = leave
		}
	}
	if len(s.thin) == 0 {
		return s
	}
	s.over = n.promises.Drop(s.thin)
	if dry {
		return s
	}
	for f := range s.thin {
		if err := n.declareThin(ctx, f, !s.thin[f].Author.IsZero()); err != nil {
			n.log.Warn("old versions of a thin folder stay for now", "folder", f, "error", err)
			delete(s.thin, f)
		}
	}
	return s
}

// declareThin has the log say that this node may lack versions of a folder that it has made, and with lossy that
// everybody may.
func (n *Node) declareThin(ctx context.Context, f id.Folder, lossy bool) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := n.quorum.WaitLeader(ctx); err != nil {
		return err
	}
	// A program that does not know this level would count on what is dropped here.
	if err := n.quorum.RaiseFeatureLevel(ctx, meta.LevelPrune, "leave old versions to other members"); err != nil {
		return err
	}
	v := n.machine.View()
	rec, _, err := v.Folder(f)
	if err = errors.Join(err, v.Close()); err != nil {
		return err
	}
	name := n.self.String()
	if lossy || strings.HasSuffix(rec.Options[thinKey(n.self)], loses) {
		name += loses
	}
	out, err := n.propose.Do(ctx, meta.FolderCmd{Op: meta.FolderSet, ID: f, Options: map[string]string{thinKey(n.self): name}})
	if err == nil && out.Kind == meta.Refused {
		err = errors.New(out.Reason)
	}
	if err != nil {
		return err
	}
	if n.declared == nil {
		n.declared = make(map[id.Folder]time.Time)
	}
	if n.declared[f].IsZero() {
		n.declared[f] = time.Now()
	}
	return nil
}

// keepers are the members that may keep a folder's history for others: not those whose role went, for they
// may be about to leave. The state machine says so, as it says what is old.
func (n *Node) keepers(but ...id.Node) (out []id.Node) {
	v := n.machine.View()
	defer v.Close()
	all, err := v.Nodes()
	if err != nil {
		return nil
	}
	for _, m := range all {
		if m.ID != n.self && m.Role != meta.RoleLearner && n.peers.Online(m.ID) && !slices.Contains(but, m.ID) {
			out = append(out, m.ID)
		}
	}
	return out
}

// silentKeepers names the members that might be keepers, and are offline.
func (n *Node) silentKeepers() (out []string) {
	for _, m := range n.members.Records() {
		if m.ID != n.self && m.Role != meta.RoleLearner && !n.peers.Online(m.ID) {
			out = append(out, m.Name)
		}
	}
	slices.Sort(out)
	return out
}

// kept implements needed.Kept.
func (s *sparing) kept(ctx context.Context, f id.Folder, upTo id.Revision, ids []id.Digest) []bool {
	if e := s.n.folders.Engine(f); e == nil || !e.Thin() || time.Now().After(s.until) {
		return nil // it is to keep everything now
	}
	keepers := s.n.keepers(s.fails...)
	if time.Since(s.n.declared[f]) < leaveTime {
		keepers = slices.DeleteFunc(keepers, func(m id.Node) bool { return !s.n.quorum.IsVoter(m) })
	}
	return s.n.keptBy(ctx, keepers, f, upTo, ids, s.dry, func(m id.Node, err error) {
		s.n.log.Info("a member keeps no old versions for this one now", "node", s.n.members.Name(m), "error", err)
		s.fails = append(s.fails, m)
	})
}

// keptBy reports for each chunk whether one of some members has just promised to keep it; with look they do nothing
// for that.
func (n *Node) keptBy(ctx context.Context, keepers []id.Node, f id.Folder, upTo id.Revision, ids []id.Digest, look bool, failed func(id.Node, error)) []bool {
	out := make([]bool, len(ids))
	for _, m := range keepers {
		var left []int
		for i := range ids {
			if !out[i] {
				left = append(left, i)
			}
		}
		for len(left) > 0 {
			want := make([]id.Digest, len(left))
			for i, at := range left {
				want[i] = ids[at]
			}
			kept, err := n.peers.Keeps(ctx, m, f, upTo, want, look)
			if err != nil {
				failed(m, err)
				break
			}
			for i, is := range kept {
				out[left[i]] = is
			}
			left = left[len(kept):]
		}
	}
	return out
}

var errKeepsNone = errors.New("this node keeps no old versions of the folder for others now")

// Keeps implements peers.Keeper. What it promises is in this node's packs and named by its history, so it
// goes only when history drops it, or when another member has promised the same to this one.
func (b backend) Keeps(ctx context.Context, from id.Node, f id.Folder, upTo id.Revision, want []id.Digest, look bool) (kept []bool, err error) {
	room := b.n.home.CheckSpaceForPeers
	if look {
		room = nil
	}
	if b.n.keepsHistory(f, upTo) {
		if err := b.n.bringManifests(ctx, from, f, upTo); err != nil {
			return nil, errors.Join(errKeepsNone, err)
		}
	}
	err = errKeepsNone
	b.n.promises.Give(f, func() bool {
		if !b.n.keepsHistory(f, upTo) {
			return false
		}
		vfs.Gently(func() { kept, err = b.n.chunks.Held(ctx, want, promiseTime, room) })
		return err == nil
	})
	return kept, err
}

// keepsHistory reports whether this node keeps all of a folder's history, and knows it up to a revision.
func (n *Node) keepsHistory(f id.Folder, upTo id.Revision) bool {
	e := n.folders.Engine(f)
	if e == nil || e.Thin() || !e.Whole() {
		return false
	}
	v := n.machine.View()
	defer v.Close()
	self, ok, err := v.Node(n.self)
	if err != nil || !ok || self.Role == meta.RoleLearner {
		return false
	}
	head, err := v.Head(f)
	return err == nil && head.Revision >= upTo
}

// hasKeeper reports whether some member that is online says that it keeps a folder's history.
func (n *Node) hasKeeper(ctx context.Context, f id.Folder) bool {
	for _, m := range n.keepers() {
		if _, err := n.peers.Keeps(ctx, m, f, 0, []id.Digest{{}}, true); err == nil {
			return true
		}
	}
	return false
}

// markSpared marks what old versions of thin folders need that nobody else keeps.
func (n *Node) markSpared(ctx context.Context, live *chunks.Live, s *sparing) error {
	if err := needed.Spare(ctx, live, n.local, n.machine, s.thin, s.kept); err != nil {
		return fmt.Errorf("ask who keeps old versions: %w", err)
	}
	return nil
}
