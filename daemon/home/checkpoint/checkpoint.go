// Package checkpoint keeps copies of a node's metadata from before history was destroyed, so that no
// other machine can erase what this one keeps. See docs/design/checkpoints.md.
//
// Each checkpoint is a directory:
//
//	checkpoints/NAME/
//	  meta/             a metadata store, which shares its tables with the live one through hard links
//	  checkpoint.json   the Checkpoint; it is written last and deleted first
//
// A checkpoint holds no content itself. The garbage collector treats it as a root.
package checkpoint

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// At most maxRecent checkpoints are taken within any recentPeriod.
	maxRecent    = 3
	recentPeriod = time.Hour
	// maxActions limits the actions that a checkpoint lists.
	maxActions = 32
)

// Checkpoint describes a copy of the metadata. Its slices and maps must not be modified.
type Checkpoint struct {
	Name string `json:"-"`
	// Actions lists what the checkpoint holds back, oldest first. Unlisted counts further actions.
	// Both are empty if its record is unreadable.
	Actions  []meta.Action `json:"actions"`
	Unlisted int           `json:"unlisted,omitempty"`
	// Taken and LastAction are from the local clock. The erase delay counts from LastAction.
	Taken      time.Time `json:"taken"`
	LastAction time.Time `json:"last_action"`
	// Permanent is true for an abandoned history that has versions which the cluster lacks.
	Permanent bool `json:"permanent,omitempty"`
	// Expires is zero if the checkpoint is permanent. It follows the current erase delay.
	Expires time.Time `json:"-"`
	// Index is that of the last log entry that the copy includes, or 0 if it is unknown.
	Index uint64 `json:"index,omitempty"`
	// Node is the ID that this node had. The checkpoint holds the content that this node could not have
	// evicted under the copy's keeper records. If Node is zero, it holds all content.
	Node id.Node `json:"node,omitzero"`
	// Kept has the folders of which Node was a keeper.
	Kept map[id.Folder]Position `json:"kept,omitempty"`
}

// Position says how far a folder's history had come.
type Position struct {
	// Head is the hash of the newest commit, and Purges is meta.Folder.Purges.
	Head   id.Digest `json:"head"`
	Purges uint64    `json:"purges,omitempty"`
}

// Stamp identifies c and the actions that it covers.
func (c Checkpoint) Stamp() string {
	return fmt.Sprintln(c.Name, len(c.Actions), c.Unlisted, c.LastAction.UnixNano())
}

// holdsAll reports whether a new checkpoint of the given folders would add nothing to c.
func (c Checkpoint) holdsAll(kept map[id.Folder]Position) bool {
	for f, p := range kept {
		if c.Kept[f].Head != p.Head {
			return false
		}
	}
	return true
}

// with returns c after it has covered one more action at the time now.
func (c Checkpoint) with(a meta.Action, now time.Time) Checkpoint {
	a.Pruned = nil // It can be large, and is not stored.
	if now.After(c.LastAction) {
		c.LastAction = now
	}
	switch {
	case slices.ContainsFunc(c.Actions, func(listed meta.Action) bool { return repeats(a, listed) }):
	case len(c.Actions) < maxActions:
		c.Actions = append(slices.Clip(c.Actions), a)
	default:
		c.Unlisted++
	}
	return c
}

// repeats reports whether a is a replay of an earlier action, or another batch of the same prune.
func repeats(a, earlier meta.Action) bool {
	if a.Kind != earlier.Kind || a.Folder != earlier.Folder || a.Author != earlier.Author {
		return false
	}
	if a.Kind == meta.ActionPrune {
		return true
	}
	return a.Index == earlier.Index && a.Proposal == earlier.Proposal
}

// endangers reports whether a lets node self free content of the folders that it keeps. Other
// actions, such as a change of retention, do harm only through one of these.
func endangers(a meta.Action, self id.Node, kept map[id.Folder]Position) bool {
	_, keepsFolder := kept[a.Folder]
	switch a.Kind {
	case meta.ActionPurge, meta.ActionPrune, meta.ActionFolderDestroy:
		return keepsFolder
	case meta.ActionKeeperResign, meta.ActionKeeperDrop:
		return keepsFolder && a.Node == self
	case meta.ActionNodeRemove, meta.ActionNodeReplace:
		// That deletes the records that the node writes, and a snapshot can make it the writer of any.
		return len(kept) > 0
	case meta.ActionRecover, meta.ActionSnapshot:
		return len(kept) > 0
	}
	return false
}

// covering returns the checkpoint that covers an action at the time now, or false if a new one is
// needed. all is ordered by age, and next describes the one that would be taken.
//
// A checkpoint from the last hour has every version that the node has kept for an hour, so it can
// always cover an action. An older one is never extended, except to replay the action for which it
// was taken. That bounds its life.
func covering(all []Checkpoint, next Checkpoint, now time.Time) (Checkpoint, bool) {
	var recent []Checkpoint
	for _, c := range all {
		if c.Node != next.Node {
			continue
		}
		if c.Index == next.Index && c.holdsAll(next.Kept) {
			return c, true
		}
		if age := now.Sub(c.Taken); age >= 0 && age < recentPeriod {
			recent = append(recent, c)
		}
	}
	if len(recent) == 0 {
		return Checkpoint{}, false
	}
	newest := recent[len(recent)-1]
	return newest, len(recent) >= maxRecent || newest.holdsAll(next.Kept)
}

// keptFolders returns the folders of which node self is a keeper, unless they have no history.
func keptFolders(v *meta.View, self id.Node) (map[id.Folder]Position, error) {
	all, err := v.Folders()
	if err != nil {
		return nil, err
	}
	kept := map[id.Folder]Position{}
	for _, f := range all {
		keepers, err := v.Keepers(f.ID).All()
		if err != nil {
			return nil, err
		}
		if !(meta.Replication{Keepers: keepers}).Keeper(self).Active {
			continue
		}
		head, err := v.In(f.ID).Head()
		if err != nil {
			return nil, err
		}
		if head.Revision > 0 {
			kept[f.ID] = Position{Head: head.Hash, Purges: f.Purges}
		}
	}
	return kept, nil
}
