package notify

import (
	"context"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// reconnectDelay gives a machine that has just started or woken time to deliver its saves. It is also the time between
// two searches of a folder's history.
const reconnectDelay = 5 * time.Minute

// unsentFinder finds the folders with saves that have reached no other machine for a day. It takes the age of a save
// from the folder's history or from a stored sentMark. A timer would not do, because it would leave out the time for
// which the machine was off.
type unsentFinder struct {
	node    api.Service
	marks   map[string]sentMark     // by folder ID
	folders map[string]*folderWatch // by folder ID
}

// sentMark records when a folder's saves were last delivered, and since when they have been stuck. It is stored on
// disk, because the node's status has neither fact after a restart.
type sentMark struct {
	// Delivered is a time at which another machine had all of this machine's saves. Older saves need no warning.
	Delivered time.Time `json:"delivered,omitzero"`
	// Stuck is when changes began to wait for the end of a pause, or for the owner of a share.
	Stuck time.Time `json:"stuck,omitzero"`
}

type folderWatch struct {
	delivered saveCount // at the time of sentMark.Delivered
	searched  time.Time
	found     bool // the result of that search
}

type saveCount struct {
	head   uint64
	queued int
}

// find returns an item for each folder in st whose saves have been undelivered for a day. changed is true if it has
// updated u.marks, which the caller must then save.
func (u *unsentFinder) find(ctx context.Context, st api.Status, now time.Time) (out []item, changed bool) {
	for _, f := range st.Folders {
		before := u.marks[f.ID]
		others := othersOf(f, st.Node.Name)
		mayBeForgotten := !before.Delivered.IsZero() && len(st.Cluster.Unreported) > 0
		hasReceiver := others.exist || mayBeForgotten || f.Share != nil
		if !hasReceiver || f.State == api.StateHalted { // A halt has its own notification.
			continue
		}
		watch := u.folders[f.ID]
		if watch == nil {
			watch = &folderWatch{}
			u.folders[f.ID] = watch
		}
		mark := sentMark{Delivered: before.Delivered, Stuck: stuckSince(f, before.Stuck, now)}
		switch saves := (saveCount{f.HeadRevision, f.QueuedSaves}); {
		case f.Share != nil:
		case others.haveAll(f):
			if watch.delivered != saves || mark.Delivered.IsZero() { // An idle folder causes no writes.
				mark.Delivered = now
			}
			*watch = folderWatch{delivered: saves}
		case others.receiving && f.QueuedSaves == 0 && f.State != api.StatePaused:
			watch.found = false
		case !isWithin(reconnectDelay, watch.searched, now):
			save, err := u.lastSaveBefore(ctx, f, now.Add(-day))
			if err != nil { // The next check tries again.
				break
			}
			isMissing := save.Queued != "" || save.Revision > others.revision
			watch.found = isMissing && save.Node == st.Node.Name && savedAt(save).After(mark.Delivered)
			watch.searched = now
		}
		if mark != before {
			u.marks[f.ID] = mark
			changed = true
		}
		isStuck := !mark.Stuck.IsZero() && now.Round(0).Sub(mark.Stuck) >= day
		if isStuck || watch.found {
			out = append(out, unsentItem(f))
		}
	}
	return out, changed
}

// lastSaveBefore returns the newest save in folder f that was made before t, or the zero value if there is none.
func (u *unsentFinder) lastSaveBefore(ctx context.Context, f api.FolderStatus, t time.Time) (api.LogCommit, error) {
	var save api.LogCommit
	request := api.LogRequest{Target: api.Target{Folder: f.Name}, Until: t, Limit: 1, Steps: true}
	_, err := api.OpLog.Call(ctx, u.node, request, func(e api.LogEntry) error {
		if e.Commit != nil {
			save = *e.Commit
		}
		return nil
	})
	return save, err
}

func savedAt(c api.LogCommit) time.Time {
	if c.Saved.IsZero() {
		return c.Time
	}
	return c.Saved
}

// stuckSince returns the new value of sentMark.Stuck for f, given its old value since. The mark is cleared only when
// the folder can send again. It is not enough that the folder reports no changes, because one that is still starting
// reports none either.
func stuckSince(f api.FolderStatus, since, now time.Time) time.Time {
	canSend := f.State != api.StatePaused
	if f.Share != nil {
		canSend = canSend && f.Share.State == api.LinkConnected && f.Share.Cause == nil
	}
	// A paused folder is not watched, so nobody knows what was saved in it.
	mayHaveChanges := f.State == api.StatePaused || f.QueuedSaves > 0 || f.LocalChanges > len(f.LocalOnly)
	switch {
	case canSend && f.State != api.StateScanning:
		return time.Time{}
	case !canSend && mayHaveChanges && since.IsZero():
		return now
	}
	return since
}

// otherMachines describes the other machines that sync a folder or store its history.
type otherMachines struct {
	exist     bool
	receiving bool   // one of them is syncing now
	revision  uint64 // the newest that one of them is known to have
}

func othersOf(f api.FolderStatus, self string) (o otherMachines) {
	for _, n := range f.Nodes {
		if n.Self || n.Unknown {
			continue
		}
		o.exist = true
		o.revision = max(o.revision, n.AppliedRevision)
		if n.Active() && !n.Halted {
			o.receiving = true
		}
	}
	if f.Replication == nil {
		return o
	}
	for _, k := range f.Replication.Keepers {
		if k.Name != self && !k.Backup {
			o.exist = true
			o.revision = max(o.revision, k.Revision)
		}
	}
	return o
}

func (o otherMachines) haveAll(f api.FolderStatus) bool {
	switch {
	case !o.exist, f.State == api.StateScanning, f.State == api.StatePaused:
		// A folder that is scanning or paused may have changes that it has not counted yet.
		return false
	case f.QueuedSaves == 0:
		// While the log is being replayed, f.HeadRevision is too low, and an offline machine could seem to have
		// everything. So also require that another machine is online and syncing.
		return o.receiving && o.revision >= f.HeadRevision
	case f.Tentative == nil:
		return false
	}
	return slices.ContainsFunc(f.Tentative.Peers, func(p api.TentativePeer) bool { return p.Exchanged })
}
