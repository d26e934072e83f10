package admin

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (

	// catchUpTimeout limits how long a removal waits for the remaining members to sync.
	catchUpTimeout = 5 * time.Second
	// oldVersionsTimeout limits the search for old versions in a forced removal or a dry run.
	oldVersionsTimeout = 20 * time.Second
	// maxDrainRounds is how often a drain is attempted while the member keeps committing.
	maxDrainRounds    = 3
	drainPollInterval = 20 * time.Millisecond
)

// NodeRemove removes a member. The package comment describes the steps.
func (s *Service) NodeRemove(ctx context.Context, r control.NodeRemoveRequest) (control.NodeRemoveResult, error) {
	const action = "remove node"
	var none control.NodeRemoveResult
	if lost, ok, err := s.findLost(r.Name); err != nil || ok {
		res := control.NodeRemoveResult{Name: lost.Name, ID: lost.ID.String(), DryRun: r.DryRun}
		if err != nil || r.DryRun {
			return res, err
		}
		return res, s.commit(ctx, action, meta.NodeCmd{Op: meta.NodeRemove, Record: meta.NodeRecord{ID: lost.ID}})
	}
	rec, err := s.findMember(action, r.Name)
	if err != nil {
		return none, err
	}
	res := control.NodeRemoveResult{Name: rec.Name, ID: rec.ID.String(), Voter: s.opts.Quorum.IsVoter(rec.ID), DryRun: r.DryRun}
	if rec.ID == s.opts.Members.Self() {
		return none, control.Errorf(control.CodeUsage, "%s: %s cannot remove itself", action, rec.Name).
			WithHint("run this command on another node")
	}
	// Catch up first, so that the checks see the member's latest commits.
	if _, err := s.opts.Quorum.Freshness(ctx, true); err != nil && !r.DryRun {
		return none, err
	}
	v := s.opts.Machine.View()
	checked, err := heads(v)
	if err = errors.Join(err, v.Close()); err != nil {
		return none, err
	}
	if err := s.checkUniqueData(ctx, action, r, rec, nil, &res); err != nil {
		return none, err
	}
	if res.Voter && !s.hasSuccessor(rec.ID) {
		return none, s.noSuccessorError(action, rec.Name)
	}
	if r.DryRun {
		return res, nil
	}
	return s.remove(ctx, action, r, rec, checked, res)
}

// remove demotes, drains and removes a member whose history passed the checks up to the
// revisions in checked.
func (s *Service) remove(ctx context.Context, action string, r control.NodeRemoveRequest, rec meta.NodeRecord, checked map[id.Folder]id.Revision, res control.NodeRemoveResult) (none control.NodeRemoveResult, _ error) {
	commit, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := s.opts.Quorum.WaitLeader(commit); err != nil {
		return none, s.opts.Quorum.CommitError(action, err, "")
	}
	thin, err := s.opts.AnyThin()
	if err != nil {
		return none, err
	}
	// Demote even a learner, so that it is neither promoted nor relied on by thin nodes.
	if err := s.demote(ctx, action, rec); err != nil {
		return none, err
	}
	if err := failpoint.Hit("node/remove"); err != nil {
		return none, err
	}
	// Thin nodes may have evicted old versions until the demotion, so check all of history
	// again.
	if thin {
		checked = nil
	}
	cmd := meta.NodeCmd{Op: meta.NodeRemove, Record: meta.NodeRecord{ID: rec.ID}}
	if !r.Force {
		stored, err := s.proposals(ctx, rec.ID)
		if err == nil && s.opts.Peers.Online(rec.ID) { // an offline member cannot be drained, but the limit still applies
			stored, err = s.drain(ctx, action, rec)
			checked = nil // files overwritten during the drain are old versions now
		}
		if err != nil {
			return none, err
		}
		cmd.Limit = stored + 1
	}
	if err := s.checkUniqueData(ctx, action, r, rec, checked, &res); err != nil {
		return none, err
	}
	if now, err := s.opts.AnyThin(); err != nil || now && !thin {
		return none, errors.Join(err, control.Errorf(control.CodeFailed, "%s: a member switched a folder to thin history during the removal", action).WithHint("try again"))
	}
	if err := failpoint.Hit("node/removing"); err != nil {
		return none, err
	}
	res.Voters = s.voterNames()
	return res, s.commit(ctx, action, cmd)
}

// demote makes a member a learner and returns an error if it is still voting afterwards.
func (s *Service) demote(ctx context.Context, action string, rec meta.NodeRecord) error {
	if err := s.setRole(ctx, action, rec.ID, meta.RoleLearner); err != nil || !s.opts.Quorum.IsVoter(rec.ID) {
		return err
	}
	return control.Errorf(control.CodeTimeout, "%s: the node is still a voter", action).
		WithHint("try again in a few seconds; `lockstep node ls` shows the voters")
}

// findLost looks up a member that a recovery dropped, by name or ID prefix.
func (s *Service) findLost(name string) (meta.NodeRecord, bool, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	all, err := v.LostNodes()
	for _, r := range all {
		if r.Name == name || len(name) >= minIDPrefix && strings.HasPrefix(r.ID.String(), strings.ToLower(name)) {
			return r, true, err
		}
	}
	return meta.NodeRecord{}, false, err
}

// checkUniqueData records in res the folders and old versions that only the leaving node has.
// Finding any is an error, except in a forced removal or a dry run. History up to the revisions
// in checked is skipped.
func (s *Service) checkUniqueData(ctx context.Context, action string, r control.NodeRemoveRequest, rec meta.NodeRecord, checked map[id.Folder]id.Revision, res *control.NodeRemoveResult) (err error) {
	strict := !r.Force && !r.DryRun
	if res.Only, err = s.unreplicatedFolders(ctx, rec.ID); err != nil {
		return err
	}
	if len(res.Only) > 0 && strict {
		return unreplicatedError(action, rec, res.Only)
	}
	if !strict {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, oldVersionsTimeout)
		defer cancel()
	}
	old, err := s.opts.FetchOldVersions(ctx, rec.ID, checked, !r.DryRun)
	if err != nil {
		return err
	}
	if len(old) > 0 && strict {
		return control.Errorf(control.CodeFailed, "%s: some old versions of %s may exist only on %s and could not be copied to this node", action, strings.Join(old, ", "), rec.Name).
			WithHint("try again while %s is online to resume copying, or use --force to remove it anyway and leave those versions in its home directory", rec.Name)
	}
	res.History = append(res.History, old...)
	slices.Sort(res.History)
	res.History = slices.Compact(res.History)
	return nil
}

func unreplicatedError(action string, rec meta.NodeRecord, names []string) error {
	return control.Errorf(control.CodeFailed, "%s: %s may have the only up-to-date copy of %s", action, rec.Name, strings.Join(names, ", ")).
		WithHint("wait until `lockstep status` shows another node in sync, or use --force to remove it anyway; its files are not deleted")
}

// unreplicatedFolders returns the names of the folders in which node may have data that no
// remaining online member has on disk. It waits briefly for members that are catching up, and
// ignores the unresponsive ones.
func (s *Service) unreplicatedFolders(ctx context.Context, node id.Node, unresponsive ...id.Node) (out []string, err error) {
	need, err := s.latestRevisions(ctx, node)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for {
		states := s.remainingStates(ctx, append(unresponsive, node)...)
		catchingUp := true
		out = nil
		for f, want := range need {
			replicas := slices.DeleteFunc(slices.Clone(states), func(st peers.FolderState) bool { return st.Folder != f })
			if slices.ContainsFunc(replicas, func(st peers.FolderState) bool { return st.HasComplete(want) && !st.Halted }) {
				continue
			}
			out = append(out, s.opts.Folders.Name(f))
			catchingUp = catchingUp && slices.ContainsFunc(replicas, func(st peers.FolderState) bool { return st.HasComplete(0) && !st.Suspended() })
		}
		if len(out) == 0 || !catchingUp {
			break
		}
		if ctxutil.Sleep(ctx, pollInterval) != nil {
			break
		}
	}
	slices.Sort(out)
	return out, nil
}

// latestRevisions returns the highest revision that node may have of each of its folders. That
// can exceed what its heartbeat says, since it may just have committed. Without a heartbeat, it
// is assumed to have every folder.
func (s *Service) latestRevisions(ctx context.Context, node id.Node) (map[id.Folder]id.Revision, error) {
	if s.opts.Peers.Online(node) {
		s.opts.Quorum.Poll(ctx, []id.Node{node})
	}
	h, seen := s.opts.Peers.Last(node)
	v := s.opts.Machine.View()
	defer v.Close()
	all, err := v.Folders()
	if err != nil {
		return nil, err
	}
	out := make(map[id.Folder]id.Revision)
	for _, f := range all {
		i := slices.IndexFunc(h.Folders, func(st peers.FolderState) bool { return st.Folder == f.ID })
		if f.Removed || seen && i < 0 {
			continue
		}
		head, err := v.Head(f.ID)
		if err != nil {
			return nil, err
		}
		want := head.Revision
		if i >= 0 {
			want = max(want, h.Folders[i].Revision)
		}
		if want > 0 {
			out[f.ID] = want
		}
	}
	return out, nil
}

// remainingStates returns fresh folder states from this node and all responding members except
// those in without.
func (s *Service) remainingStates(ctx context.Context, without ...id.Node) []peers.FolderState {
	var others []id.Node
	for _, m := range s.opts.Members.Nodes() {
		if !slices.Contains(without, m) && m != s.opts.Members.Self() && s.opts.Peers.Online(m) {
			others = append(others, m)
		}
	}
	out := s.opts.Folders.States()
	for _, m := range s.opts.Quorum.Poll(ctx, others) {
		h, _ := s.opts.Peers.Last(m)
		out = append(out, h.Folders...)
	}
	return out
}

// drain makes the remaining members pack the latest versions that the leaving member stores,
// while it can still serve them. It repeats if the member commits in the meantime, and returns
// the number of its proposals that are covered.
func (s *Service) drain(ctx context.Context, action string, rec meta.NodeRecord) (id.Sequence, error) {
	step := peers.DrainStart
	checkReplicated := func(unresponsive ...id.Node) error {
		names, err := s.unreplicatedFolders(ctx, rec.ID, unresponsive...)
		switch {
		case err != nil || len(names) == 0:
			return err
		case len(unresponsive) > 0:
			return control.Errorf(control.CodeFailed, "%s: %s has not confirmed that it copied the data of %s", action, s.opts.Members.Name(unresponsive[0]), rec.Name).
				WithHint("try again, here or on that node, or use --force to skip this check")
		}
		return unreplicatedError(action, rec, names)
	}
	for range maxDrainRounds {
		before, err := s.proposals(ctx, rec.ID)
		if err == nil {
			err = checkReplicated() // members pack from their own files, so they must be in sync
		}
		if err != nil {
			return 0, err
		}
		unresponsive, err := s.runDrainStep(ctx, action, rec, step)
		halted := func(st peers.FolderState) bool { return st.Halted }
		if err == nil && step != peers.DrainAll && (len(unresponsive) > 0 || slices.ContainsFunc(s.remainingStates(ctx, rec.ID), halted)) {
			step = peers.DrainAll // the unavailable member may have been responsible for a folder
			unresponsive, err = s.runDrainStep(ctx, action, rec, step)
		}
		if err != nil {
			return 0, err
		}
		after, err := s.proposals(ctx, rec.ID)
		if err == nil && after == before && len(unresponsive) > 0 {
			err = checkReplicated(unresponsive...)
		}
		if err != nil || after == before {
			return after, err
		}
	}
	return 0, stillCommittingError(action, rec.Name)
}

func stillCommittingError(action, name string) error {
	return control.Errorf(control.CodeFailed, "%s: %s is still committing changes that no other node has stored", action, name).
		WithHint("run `lockstep folder pause` on it and try again, or use --force to remove it anyway")
}

// proposals returns the number of a member's folder proposals that the cluster has committed.
func (s *Service) proposals(ctx context.Context, node id.Node) (id.Sequence, error) {
	if _, err := s.opts.Quorum.Freshness(ctx, true); err != nil {
		return 0, err
	}
	v := s.opts.Machine.View()
	n, err := v.Proposals(node)
	return n, errors.Join(err, v.Close())
}

// runDrainStep runs a step on every remaining online member and waits for it. It returns the
// members that did not answer. They do their part when they learn of the removal.
func (s *Service) runDrainStep(ctx context.Context, action string, rec meta.NodeRecord, step peers.DrainStep) (unresponsive []id.Node, err error) {
	var mu sync.Mutex // guards unresponsive
	g, ctx := errgroup.WithContext(ctx)
	for _, m := range s.opts.Members.Records() {
		if m.ID == rec.ID || m.ID != s.opts.Members.Self() && !s.opts.Peers.Online(m.ID) {
			continue
		}
		ask := s.opts.Drain
		if m.ID != s.opts.Members.Self() {
			ask = func(ctx context.Context, leaving id.Node, step peers.DrainStep) (bool, error) {
				done, err := s.opts.Peers.Drain(ctx, m.ID, leaving, step)
				if err != nil && (!errors.Is(err, peers.ErrStatus) || errors.Is(err, peers.ErrOldVersion)) {
					mu.Lock()
					defer mu.Unlock()
					unresponsive = append(unresponsive, m.ID)
					return true, context.Cause(ctx)
				}
				return done, err
			}
		}
		g.Go(func() error {
			done, err := ask(ctx, rec.ID, step)
			for err == nil && !done {
				if err = ctxutil.Sleep(ctx, drainPollInterval); err == nil {
					done, err = ask(ctx, rec.ID, peers.DrainPoll)
				}
			}
			if err == nil || ctx.Err() != nil {
				return err
			}
			return control.Errorf(control.CodeFailed, "%s: %s cannot store the latest versions from %s: %w", action, m.Name, rec.Name, err).
				WithHint("fix the problem and try again (the node has already been demoted); with --force, versions that are overwritten before they are stored remain only on the removed node")
		})
	}
	err = g.Wait()
	return unresponsive, err
}

func heads(v *meta.View) (map[id.Folder]id.Revision, error) {
	list, err := v.Folders()
	if err != nil {
		return nil, err
	}
	out := make(map[id.Folder]id.Revision, len(list))
	for _, f := range list {
		c, err := v.Head(f.ID)
		if err != nil {
			return nil, err
		}
		out[f.ID] = c.Revision
	}
	return out, nil
}
