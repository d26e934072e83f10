package tentative

import (
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Waiting is a path that stays as it is until there is a leader. Its reason is reason.EditedOnBothSides,
// reason.ByFormerMachine, or for a Git directory reason.InGitDirectory or reason.InGitWorkTree.
type Waiting struct {
	Path   id.Path
	Reason *reason.Reason
}

// batch lists the entries of the commits that are replayed together, some more than once.
type batch []touch

type touch struct {
	id entry.ID
	// tentative is false if history has the commit, and carried is true if another node made it.
	tentative, carried bool
}

func (b *batch) add(c command.CommitCmd, result meta.Replayed) {
	if result.Known {
		for i := range c.Changes {
			*b = append(*b, touch{id: c.Changes[i].ID})
		}
	}
	for _, e := range result.Touched {
		*b = append(*b, touch{id: e, tentative: true, carried: c.IsCarried()})
	}
}

// holds has the entries that must not be installed from a fork. They stay held for as long as it exists.
type holds struct {
	entries map[entry.ID]struct{}
	// contested has those that are held because of a conflict or their author, each with the location
	// that its author gave it. That is zero if no commit names the entry.
	contested map[entry.ID]entry.Location
	// byFormer has those of them that a removed machine or a replaced key has changed.
	byFormer map[entry.ID]bool
	// repositories has the Git directories that other nodes have changed, and workTrees the working trees
	// that wait with them.
	repositories map[id.Path]reason.Code
	workTrees    reconcile.Subtrees
	// checkedOut has those of repositories in which another node has changed a HEAD or a branch.
	checkedOut map[id.Path]bool
}

func newHolds() holds {
	return holds{
		entries: map[entry.ID]struct{}{}, contested: map[entry.ID]entry.Location{},
		byFormer: map[entry.ID]bool{}, repositories: map[id.Path]reason.Code{}, checkedOut: map[id.Path]bool{},
	}
}

func (h *holds) has(e entry.ID) bool {
	_, ok := h.entries[e]
	return ok
}

func (h *holds) contest(e entry.ID) {
	h.entries[e] = struct{}{}
	if _, ok := h.contested[e]; !ok {
		h.contested[e] = entry.Location{}
	}
}

// afterReplay holds what a commit has left undecided. remote includes the commit.
func (h *holds) afterReplay(remote *history.Tree, c command.CommitCmd, result meta.Replayed) error {
	if result.Refusal != "" {
		for i := range c.Changes {
			h.entries[c.Changes[i].ID] = struct{}{}
		}
	}
	revived := revivedBy(remote, c)
	for _, e := range result.Contested {
		if !revived[e] {
			h.contest(e)
		}
	}
	if result.FormerAuthor {
		h.contestFormer(c)
	}
	if len(result.Touched) > len(c.Changes) {
		h.contestDiverted(remote, c, result.Touched)
	}
	for i := range c.Changes {
		change := &c.Changes[i]
		if _, ok := h.contested[change.ID]; !ok {
			continue
		}
		h.contested[change.ID] = change.Old.Location
		if change.New.Exists() {
			h.contested[change.ID] = change.New.Location
		}
	}
	return remote.Err()
}

// revivedBy returns the deleted entries that a commit has brought back just as its author wanted. The rules take
// that for an edit which conflicts with the deletion, but there is nothing left to decide.
func revivedBy(remote *history.Tree, c command.CommitCmd) map[entry.ID]bool {
	revived := map[entry.ID]bool{}
	for i := range c.Changes {
		change := &c.Changes[i]
		if change.Old.Exists() || change.Base == (entry.VersionID{}) {
			continue
		}
		now := remote.Head(change.ID)
		revived[change.ID] = now.IsLive() && now.Version == change.Version && now.Entry == change.New
	}
	return revived
}

// contestFormer holds what a commit by a former member changes, other than the times of directories. Its
// author may be a thief, and no alert is raised until the commit is in history.
func (h *holds) contestFormer(c command.CommitCmd) {
	for i := range c.Changes {
		change := &c.Changes[i]
		if entry.OnlyDirTime(change.Old, change.New) {
			continue
		}
		h.contest(change.ID)
		h.byFormer[change.ID] = true
	}
}

// contestDiverted holds both ends of a change that has ended up in another file, such as a conflict copy
// or an identical file that both sides created. The outbox does not name that file, so it would go back
// to its committed version when the fork is discarded.
func (h *holds) contestDiverted(remote *history.Tree, c command.CommitCmd, touched []entry.ID) {
	named := make(map[entry.ID]bool, len(c.Changes))
	for i := range c.Changes {
		named[c.Changes[i].ID] = true
	}
	diverted := false
	for _, e := range touched {
		if !named[e] && remote.Head(e).Kind != entry.Dir {
			h.contest(e)
			diverted = true
		}
	}
	if !diverted {
		return
	}
	for i := range c.Changes {
		change := &c.Changes[i]
		if now := remote.Head(change.ID); now.Kind != entry.Dir && now.Version != change.Version {
			h.contest(change.ID)
		}
	}
}

// inRepositories holds the entries of a batch that are in Git directories, because only commits can merge
// those.
func (h *holds) inRepositories(remote *history.Tree, b batch) {
	paths := reconcile.RemotePaths(remote)
	for _, x := range b {
		if !x.tentative {
			continue
		}
		if v := remote.Head(x.id); v.State != 0 {
			h.inGitDirectory(x, paths.Of(v.Location), v.Kind)
		}
	}
}

// inWorkTrees holds the entries of a batch that are in a working tree of a repository in which another node
// has moved a branch or switched to another. They would otherwise look like uncommitted changes to a branch
// that they do not belong to.
func (h *holds) inWorkTrees(remote *history.Tree, b batch, onDisk gitrepo.WorkTrees) {
	paths := reconcile.RemotePaths(remote)
	for _, x := range b {
		if !x.tentative {
			continue
		}
		p := paths.Of(remote.Head(x.id).Location)
		for _, tree := range onDisk.Around(p) {
			// A linked working tree can be anywhere, and only its ".git" file says to which repository it belongs.
			repository, _ := gitrepo.Classify(tree.GitDir.Join("HEAD"))
			if h.checkedOut[repository] && !h.workTrees.Contains(tree.Root) {
				h.holdWorkTree(tree.Root)
			}
		}
		if h.workTrees.Contains(p) {
			h.entries[x.id] = struct{}{}
		}
	}
}

func (h *holds) holdWorkTree(root id.Path) {
	h.repositories[root.Join(".git")] = reason.InGitWorkTree.Code()
	h.workTrees = append(h.workTrees, root)
}

func (h *holds) inGitDirectory(x touch, p id.Path, kind entry.Kind) {
	if kind == entry.Dir { // This includes the Git directory itself.
		p = p.Join("HEAD")
	}
	repository, _ := gitrepo.Classify(p)
	if repository == "" {
		return
	}
	h.entries[x.id] = struct{}{}
	if !x.carried || h.checkedOut[repository] {
		return
	}
	h.repositories[repository] = reason.InGitDirectory.Code()
	if kind == entry.Dir || !gitrepo.IsHeadFile(repository, p) {
		return
	}
	h.checkedOut[repository] = true
	if repository.Base() == ".git" {
		h.holdWorkTree(repository.Dir())
	}
}

// report lists the Git directories and the contested entries outside of them, under the paths that they
// have on this node. Conflict copies are left out, because their names are not final.
func (h *holds) report(synced reconcile.Synced, remote *history.Tree) (list []Waiting) {
	codes := maps.Clone(h.repositories)
	syncedPaths, remotePaths := reconcile.SyncedPaths(synced), reconcile.RemotePaths(remote)
	for e, proposed := range h.contested {
		var p id.Path
		switch row := synced.Get(e); {
		case row.Exists():
			p = syncedPaths.Of(row.Location)
		case proposed.Name != "" && synced.Get(proposed.Parent).Exists():
			p = syncedPaths.Of(proposed)
		case proposed.Name != "":
			p = remotePaths.Of(proposed)
		case remote.Head(e).Kind == entry.Dir:
			p = remotePaths.Of(remote.Head(e).Location)
		default:
			continue
		}
		if repository, _ := gitrepo.Classify(p); repository != "" {
			continue
		}
		if h.byFormer[e] {
			codes[p] = reason.ByFormerMachine.Code()
		} else if codes[p] == "" {
			codes[p] = reason.EditedOnBothSides.Code()
		}
	}
	for _, p := range slices.Sorted(maps.Keys(codes)) {
		list = append(list, Waiting{p, reason.New(codes[p])})
	}
	return list
}
