package purge

import (
	"cmp"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// store is a machine or a backup, with its last report of what it has erased. Without a report, it counts as having
// erased nothing.
type store struct {
	// machine is the name of the machine. For a backup, it is the name of the machine that writes the backup.
	machine string
	// backup is the name of the backup. It is empty for a machine.
	backup string
	// self is true for this machine. Its checkpoints do not delay the erasure of what its own user purges.
	self      bool
	reachable bool
	report    peers.Erasure
}

// remaining says which of the stores may still have content of the purge with the given number.
func remaining(stores []store, f id.Folder, number uint64, now time.Time) api.Remaining {
	res := api.Remaining{Holders: []api.Holder{}}
	for _, s := range stores {
		if progress := s.report.Folders[f]; progress.Erased < number {
			res.Holders = append(res.Holders, s.describe(progress, number, now))
		}
	}
	summary.CompleteRemaining(&res)
	return res
}

// describe says why s has not erased the content of a purge.
func (s store) describe(progress peers.FolderErasure, number uint64, now time.Time) api.Holder {
	h := api.Holder{Name: cmp.Or(s.backup, s.machine), Backup: s.backup != "", Machine: s.machine, State: api.HolderErasing}
	known := progress.Known >= number
	state := "erases it in the background"
	switch {
	case !s.reachable:
		h.State = api.HolderOffline
		state = "is offline, and has not confirmed that it is erased"
		if known && progress.Until.After(now) {
			h.Until = progress.Until
			state = "is offline, and keeps it at least until " + render.Date(h.Until)
		} else if !known && s.report.Delay > 0 {
			state = "is offline, and keeps it for " + render.Duration(s.report.Delay) + " after it returns"
		}
	case known && progress.Held:
		h.State = api.HolderHolding
		h.Until = progress.Until
		state = "keeps it until " + render.Date(h.Until)
		if h.Until.IsZero() {
			state = "keeps it in a checkpoint that does not expire"
		}
	case !known && !s.self && s.report.Delay > 0:
		h.State = api.HolderHolding
		h.Until = now.Add(s.report.Delay).Round(0)
		state = "may keep it until about " + render.Date(h.Until)
	}
	name := h.Name
	if h.Backup {
		name = "backup " + name
	}
	h.Cause = reason.Saying(name + " " + state)
	return h
}
