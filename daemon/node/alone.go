package node

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (

	// catchUpTime is how long a node that is removed is kept for those who are about to
	// have what it has.
	catchUpTime = 5 * time.Second
)

// onThemAlone looks for what only a node has that is to be removed, and refuses that unless it is forced.
// Old versions are those after what was looked at before.
func (s service) onThemAlone(ctx context.Context, what string, r control.NodeRemoveRequest, rec meta.NodeRecord, looked map[id.Folder]id.Revision, res *control.NodeRemoveResult) (err error) {
	asks := !r.Force && !r.DryRun
	if res.Only, err = s.onlyThere(ctx, rec.ID); err != nil {
		return err
	}
	if len(res.Only) > 0 && asks {
		return nobodyElse(what, rec, res.Only)
	}
	if !asks {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, takeTime)
		defer cancel()
	}
	old, err := s.n.thin.OldVersions(ctx, rec.ID, looked, !r.DryRun)
	if err != nil {
		return err
	}
	if len(old) > 0 && asks {
		return control.Errorf(control.CodeFailed, "%s: old versions of %s may be on %s alone, and could not all be brought here", what, strings.Join(old, ", "), rec.Name).
			WithHint("run it again while %s is on: it goes on where it was; --force removes it all the same, and its home keeps them", rec.Name)
	}
	res.History = append(res.History, old...)
	slices.Sort(res.History)
	res.History = slices.Compact(res.History)
	return nil
}

// nobodyElse refuses a removal for the folders that onlyThere has listed.
func nobodyElse(what string, rec meta.NodeRecord, only []string) error {
	return control.Errorf(control.CodeFailed, "%s: no other node that is online is known to have all that %s has of %s", what, rec.Name, strings.Join(only, ", ")).
		WithHint("wait until `lockstep status` says that another is in sync; --force removes it all the same: its files stay on it")
}

// onlyThere lists the folders of which no member that stays and answers has all on its disk,
// while node may have more. Those who are about to have it are waited for; the silent do not count.
func (s service) onlyThere(ctx context.Context, node id.Node, silent ...id.Node) (out []string, err error) {
	need, err := s.newest(ctx, node)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	for {
		states := s.staying(ctx, append(silent, node)...)
		soon := true
		out = nil
		for f, want := range need {
			of := slices.DeleteFunc(slices.Clone(states), func(st peers.FolderState) bool { return st.Folder != f })
			if slices.ContainsFunc(of, func(st peers.FolderState) bool { return st.Whole(want) && !st.Halted }) {
				continue
			}
			out = append(out, s.n.folders.Name(f))
			soon = soon && slices.ContainsFunc(of, func(st peers.FolderState) bool { return st.Whole(0) && !st.Rests() })
		}
		if len(out) == 0 || !soon {
			break
		}
		if ctxutil.Sleep(ctx, pollVotes) != nil {
			break
		}
	}
	slices.Sort(out)
	return out, nil
}

// newest returns, of each folder that node may keep, the newest revision that it may have:
// what it has committed is on its disk before it says so. Of one that was not heard of
// since this node's start that is every folder.
func (s service) newest(ctx context.Context, node id.Node) (map[id.Folder]id.Revision, error) {
	if s.n.peers.Online(node) {
		s.n.quorum.Poll(ctx, []id.Node{node})
	}
	h, heard := s.n.peers.Last(node)
	v := s.n.machine.View()
	defer v.Close()
	all, err := v.Folders()
	if err != nil {
		return nil, err
	}
	out := make(map[id.Folder]id.Revision)
	for _, f := range all {
		i := slices.IndexFunc(h.Folders, func(st peers.FolderState) bool { return st.Folder == f.ID })
		if f.Removed || heard && i < 0 {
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

// staying returns how far this node is with its folders, and the members that answer, but
// for some.
func (s service) staying(ctx context.Context, without ...id.Node) []peers.FolderState {
	var others []id.Node
	for _, m := range s.n.members.Nodes() {
		if !slices.Contains(without, m) && m != s.n.self && s.n.peers.Online(m) {
			others = append(others, m)
		}
	}
	out := s.n.folders.States()
	for _, m := range s.n.quorum.Poll(ctx, others) {
		h, _ := s.n.peers.Last(m)
		out = append(out, h.Folders...)
	}
	return out
}
