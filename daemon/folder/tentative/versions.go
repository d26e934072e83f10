package tentative

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// A queued edit can still lose a conflict and become a copy. The rules send later changes after it if they
// are based on its version. This file keeps such a series of edits together, in history and on disk.

// sources maps a version of a fork to the one that its content came from, if the author of the former has
// not seen that content. An example is a rename that is replayed after a concurrent edit.
type sources map[entry.VersionID]entry.VersionID

func (s sources) of(v entry.VersionID) entry.VersionID {
	if source, ok := s[v]; ok {
		return source
	}
	return v
}

// afterReplay adds the versions of a commit. remote includes the commit.
func (s sources) afterReplay(remote *history.Tree, c command.CommitCmd) {
	for i := range c.Changes {
		change := &c.Changes[i]
		now := remote.Head(change.ID)
		if !now.IsLive() || now.Version != change.Version || now.Content == change.New.Content {
			continue
		}
		previous := remote.At(change.ID, remote.Revision(change.ID)-1).Version
		s[change.Version] = s.of(previous.Version)
	}
}

// sourcedTree is a fork in which each entry has the version that its content came from.
type sourcedTree struct {
	*history.Tree
	sources sources
}

// Head implements reconcile.Remote.
func (t sourcedTree) Head(e entry.ID) entry.Version {
	v := t.Tree.Head(e)
	v.Version = t.sources.of(v.Version)
	return v
}

// ForPlanner returns reconcile.State.Remote, given the result of Remote or else the head. Its versions are
// those on which the next local change must be based.
func (t *Tree) ForPlanner(remote *history.Tree) reconcile.Remote {
	if t.fork == nil {
		return remote
	}
	return sourcedTree{remote, t.fork.sources}
}

// Originals implements reconcile.State.Originals for a remote tree. It reads nothing if the queue is empty.
func (t *Tree) Originals(remote *history.Tree, e entry.ID) (originals []entry.ID) {
	if t.outbox.Newest() == 0 {
		return nil
	}
	for original := recentOriginal(remote, e); original != entry.Root; original = originalOf(remote, original) {
		if slices.Contains(originals, original) { // Name conflicts can go both ways.
			break
		}
		originals = append(originals, original)
	}
	return originals
}

// recentOriginal is like originalOf, if all later versions of the copy were meant for another entry.
func recentOriginal(remote *history.Tree, e entry.ID) entry.ID {
	for x := range remote.Records(e, remote.Revision(e)) {
		if x.CopyOf != entry.Root {
			return x.CopyOf
		}
		if _, diverted := remote.Alias(x.Version.Version); !diverted {
			break
		}
	}
	return entry.Root
}

// originalOf returns the entry of which e is a conflict copy, or else entry.Root.
func originalOf(remote *history.Tree, e entry.ID) entry.ID {
	for x := range remote.Records(e, remote.Revision(e)) {
		if x.CopyOf != entry.Root {
			return x.CopyOf
		}
	}
	return entry.Root
}
