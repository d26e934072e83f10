// Package statustest has statuses with the verdict on each. Everything that sums up a status is tested against this
// one table, so that `status --check`, `status --short`, the tray and the metrics agree.
package statustest

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

// Case is a complete status of a machine that syncs "docs" and "photos" with the server "nas".
type Case struct {
	Name   string
	Status api.Status
	// Failing counts the problems that fail the check, and Short is the line of `status --short`.
	Failing int
	Short   string
}

// Cases returns the table.
func Cases() []Case {
	const attention = "needs attention"
	return []Case{
		newCase("calm", 0, "in sync", func(*api.Status) {}),
		newCase("notices", 0, "in sync", func(st *api.Status) {
			st.NoticeReasons = []*reason.Reason{reason.Note("corrupt packs were repaired")}
			st.Alerts = []api.Alert{{ID: 1, Cause: reason.Other("look at this")}}
		}),
		newCase("receiving", 0, "syncing", func(st *api.Status) { st.Folders[1].PendingFiles = 1 }),
		newCase("away", 1, "waiting", loseServer),
		newCase("away for long", 1, "waiting", func(st *api.Status) {
			loseServer(st)
			st.Cluster.Reasons = []*reason.Reason{reason.ServerAbsent("nas", time.Now())}
		}),
		newCase("about to rejoin", 1, "waiting", func(st *api.Status) {
			loseServer(st)
			st.Cluster.Following = reason.FollowingRecovery([]string{"desktop"})
		}),
		newCase("no quorum although all are online", 1, attention, func(st *api.Status) { st.Cluster.HasQuorum = false }),
		newCase("removed", 1, attention, func(st *api.Status) {
			loseServer(st)
			st.Cluster.Removed = true
		}),
		newCase("machine halted", 1, attention, func(st *api.Status) {
			st.Cluster = api.ClusterStatus{Halted: true, Reasons: []*reason.Reason{reason.StoppedHistoryLost()}}
			setStates(st, api.StateHalted, api.StateHalted)
		}),
		newCase("folder paused", 1, "paused", func(st *api.Status) { setStates(st, api.StateIdle, api.StatePaused) }),
		newCase("machine paused", 1, "paused", func(st *api.Status) {
			st.Node.PausedBy = api.PausedByMachine
			setStates(st, api.StatePaused, api.StatePaused)
		}),
		newCase("paused and halted", 2, attention, func(st *api.Status) { setStates(st, api.StatePaused, api.StateHalted) }),
		newCase("conflict", 1, attention, func(st *api.Status) { st.Folders[1].ConflictsOpen = 1 }),
		newCase("blocked", 1, attention, func(st *api.Status) { st.Folders[0].Blocked = make([]api.BlockedPath, 2) }),
		newCase("corruption", 1, attention, func(st *api.Status) { st.Scrub.Problems = 1 }),
		newCase("backup full", 1, attention, func(st *api.Status) {
			st.Backups = []api.Backup{{Name: "usb", Writer: "nas", Cause: reason.BackupFull("nas", time.Time{})}}
		}),
		newCase("urgent alert", 1, attention, func(st *api.Status) {
			st.Alerts = []api.Alert{{ID: 1, Cause: reason.Other("history was erased"), Urgent: true}}
		}),
		newCase("unsaved files of a mount", 1, attention, func(st *api.Status) {
			st.Mounts = []api.Mount{{Folder: "films", Unsaved: 1}}
		}),
	}
}

func newCase(name string, failing int, short string, change func(*api.Status)) Case {
	st := api.Status{
		Node:    api.NodeStatus{Name: "laptop"},
		Cluster: api.ClusterStatus{HasQuorum: true, Nodes: []api.ClusterMember{{Name: "nas", Role: "voter", Online: true, Server: true}}},
	}
	for _, folder := range []string{"docs", "photos"} {
		self := api.FolderNode{Name: "laptop", Self: true, Online: true}
		st.Folders = append(st.Folders, api.FolderStatus{Name: folder, State: api.StateIdle, Nodes: []api.FolderNode{self}})
	}
	change(&st)
	summary.CompleteStatus(&st, time.Now())
	return Case{Name: name, Status: st, Failing: failing, Short: short}
}

func loseServer(st *api.Status) {
	st.Cluster.HasQuorum = false
	st.Cluster.Nodes[0].Online = false
	setStates(st, api.StateOffline, api.StateOffline)
}

func setStates(st *api.Status, docs, photos api.FolderState) {
	st.Folders[0].State = docs
	st.Folders[1].State = photos
}
