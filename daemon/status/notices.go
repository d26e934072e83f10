package status

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/daemon/home/quarantine"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// Notices describes incidents that the node handled by itself but that the user
// should know about. All fields are required.
type Notices struct {
	Checkpoints *checkpoint.Store
	Home        home.Dir
	Local       *local.DB
	Chunks      *chunks.Store
	Machine     *meta.StateMachine
	Raft        *raftnode.Node
	Folders     *manager.Registry
	DiskErrors  *DiskErrors
	// Forecast names the disks that history is about to fill.
	Forecast func() []*reason.Reason
	// Repair describes the repair of lost chunks, or returns nil if there is none.
	Repair func() *reason.Reason
	// Purge says why purged data remains on this node, or returns nil.
	Purge func() *reason.Reason
	// Refusals returns the folders whose queued saves the cluster refuses to commit. See propose.Proposer.Refusals.
	Refusals func() []propose.Refusal
	// Visitors says why this node has stopped serving its shares to other people, or returns nil.
	Visitors func() *reason.Reason
	// Apps says why this node keeps people's apps waiting, or returns nil.
	Apps func() *reason.Reason
	// Unaware names the machines that have not heard that a share was revoked, and so may still serve it.
	Unaware func() []*reason.Reason
}

// Storage returns the notices about this node's data: damage and its repair, lack of space, saves that were refused,
// folders that were removed, shares that this node has stopped serving, and revoked shares that other machines may
// still serve.
func (n *Notices) Storage() []*reason.Reason {
	out := slices.Concat(quarantineNotices(n.Home), n.savedRefs(), n.refusedSaves(), n.refusedMountSaves(), n.space(), n.Forecast())
	out = slices.Concat(out, n.historyInTheWay(), n.removedFolders(), n.Unaware())
	for _, r := range []*reason.Reason{n.Repair(), n.Purge(), n.Visitors(), n.Apps(), n.DiskErrors.notice(time.Now())} {
		if r != nil {
			out = append(out, r)
		}
	}
	byRoot := func(a, b *folder.Engine) int { return strings.Compare(a.Root(), b.Root()) }
	for _, e := range slices.SortedFunc(maps.Values(n.Folders.Engines()), byRoot) {
		out = append(out, e.Inspect().DamagedDatabases()...)
	}
	if found, repaired := n.Raft.SnapshotCorruption(); !found.IsZero() {
		corrupt := render.Date(found) + ": a Raft snapshot was corrupt"
		if repaired {
			out = append(out, reason.Note(corrupt+" and has been replaced; nothing was lost"))
		} else {
			out = append(out, reason.Saying(corrupt+" and is being replaced"))
		}
	}
	if err := n.Raft.SnapshotError(); err != nil {
		code := reason.SnapshotFailed.Code()
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
			code = reason.SnapshotDiskFull.Code()
		}
		out = append(out, &reason.Reason{Code: code, Detail: err.Error()})
	}
	return out
}

// space names the folders whose history has no room or is on a disk that is not available.
func (n *Notices) space() (out []*reason.Reason) {
	v := n.Machine.View()
	defer v.Close()
	all, _ := v.Folders()
	for _, f := range all {
		switch e, left := n.Folders.Engine(f.ID), n.Folders.HistoryLeft(f.ID); {
		case left != "":
			out = append(out, reason.HistoryLeft(f.Name, left))
		case e == nil || e.Halted():
			if !f.Removed && n.Chunks.Verifier().CheckFolder(f.ID) != nil {
				out = append(out, reason.HistoryDetached(f.Name))
			}
		case n.Chunks.For(f.ID).Space().Full:
			out = append(out, reason.HistoryDiskFull(f.Name))
		}
	}
	return out
}

// historyInTheWay returns a notice for each folder whose incoming files wait for disk space while stored history takes
// a noticeable part of the same disk. The user could then make room by moving the history elsewhere.
func (n *Notices) historyInTheWay() (out []*reason.Reason) {
	for _, state := range n.Folders.States() {
		if !state.AwaitsRoom() {
			continue
		}
		diskSize := n.Chunks.For(state.Folder).FolderCapacity().Total
		dirs, _ := n.Chunks.PackDirs() // Failures of the stores are reported elsewhere.
		var packs int64
		for _, dir := range dirs {
			if dir.Total == diskSize {
				// Two disks of exactly the same size are assumed to be the same disk.
				packs += dir.Packs
			}
		}
		if chunks.IsImport(packs, diskSize) {
			name := n.Folders.Name(state.Folder)
			out = append(out, reason.HistoryBlocksFiles(name, packs))
		}
	}
	slices.SortFunc(out, func(a, b *reason.Reason) int { return strings.Compare(a.Folder, b.Folder) })
	return out
}

// savedRefs names the Git repositories in which a ref, such as a branch, lost a conflict and was saved under another
// name. It ignores errors from the databases, which are reported elsewhere.
func (n *Notices) savedRefs() (out []*reason.Reason) {
	v := n.Machine.View()
	defer v.Close()
	all, _ := v.Folders()
	for _, f := range all {
		dirs, _ := gitrepo.WithSavedRefs(n.Local, f.ID)
		for _, dir := range dirs {
			out = append(out, reason.GitRefsSaved(f.Name, string(dir)))
		}
	}
	return out
}

// quarantineNotices describes the most recently quarantined copy of each store.
func quarantineNotices(dir home.Dir) (out []*reason.Reason) {
	entries, err := os.ReadDir(dir.QuarantineDir())
	if err != nil {
		return nil // nothing has been quarantined
	}
	// Names start with a timestamp, so the entries are in chronological order.
	latest := make(map[string]string)
	for _, e := range entries {
		_, part, _ := strings.Cut(e.Name(), "-")
		part, _, _ = strings.Cut(part, ".")
		latest[part] = e.Name()
	}
	for _, p := range []struct{ part, outcome string }{
		{quarantine.PartLocal, "the local index was corrupt and is rebuilt from the files on disk; " +
			"uncommitted edits are committed in their current state"},
		{quarantine.PartMappings, "the backup copy of the folder locations was corrupt and was rewritten; nothing was lost"},
		{quarantine.PartMeta, "the metadata store was corrupt and is rebuilt from the Raft log and other members"},
	} {
		name := latest[p.part]
		stamp := name[:min(len(name), len(quarantine.TimeFormat))]
		if at, err := time.Parse(quarantine.TimeFormat, stamp); err == nil {
			out = append(out, reason.Note(fmt.Sprintf("%s: %s (you can delete the corrupt copy at %s)",
				render.Date(at), p.outcome, filepath.Join(dir.QuarantineDir(), name))))
		}
	}
	return out
}

// Cluster describes recent rejoins, recoveries and pending folders.
func (n *Notices) Cluster() []*reason.Reason {
	out := append(n.rejoin(), n.pendingFolders()...)
	v := n.Machine.View()
	defer v.Close()
	if lost, err := v.Members().Lost(); err == nil && len(lost) > 0 {
		var names []string
		for _, r := range lost {
			names = append(names, r.Name)
		}
		out = append(out, reason.RecoveredWithout(names))
	}
	return out
}

// removedFolders returns a notice for each folder that stopped syncing here because it was removed from all machines.
// The notice lasts for a day. If the folder has been restored since, the notice says that instead, and does not expire.
func (n *Notices) removedFolders() (out []*reason.Reason) {
	v := n.Machine.View()
	defer v.Close()
	all, _ := v.Folders()
	removed := n.Folders.Removed()
	for _, f := range all {
		if r, ok := removed[f.ID]; ok && !f.Removed {
			out = append(out, reason.FolderRestored(f.Name, r.Root))
		} else if ok && time.Since(r.At) < 24*time.Hour {
			out = append(out, reason.FolderRemoved(f.Name, r.Root))
		}
	}
	return out
}

func (n *Notices) rejoin() []*reason.Reason {
	var r cluster.RejoinRecord
	if _, err := n.Local.ReadNote(cluster.RejoinNote, &r); err != nil || time.Since(r.At) > cluster.RejoinNoticePeriod {
		return nil
	}
	if r.Alone {
		return []*reason.Reason{reason.Note(fmt.Sprintf("this machine carried on alone at %s because %s", render.Date(r.At), r.Why))}
	}
	out := []*reason.Reason{reason.Note(fmt.Sprintf("this machine rejoined the others at %s because %s; its files and edits were kept",
		render.Date(r.At), r.Why))}
	if n.Checkpoints.HasPermanent() {
		out = append(out, reason.Note("old versions that only this machine had are kept in a checkpoint").
			WithActions(action.ShowCheckpoints()))
	}
	return out
}

func (n *Notices) pendingFolders() (out []*reason.Reason) {
	all, _ := mappings.LoadPending(n.Home) // an unreadable list stops the node
	for _, p := range all {
		notice := manager.PendingReason(p)
		notice.Title = spelling.Title(p.Name, filepath.Base(p.Root))
		out = append(out, notice)
	}
	return out
}

// refusedMountSaves returns a notice for each folder whose queued saves the cluster refuses to commit. This node does
// not sync these folders; the saves were made through a mount.
func (n *Notices) refusedMountSaves() (out []*reason.Reason) {
	v := n.Machine.View()
	defer v.Close()
	for _, r := range n.Refusals() {
		if n.Folders.SyncsAnew(r.Folder) {
			continue
		}
		f, _, _ := v.Folder(r.Folder) // Failures of the store are reported elsewhere.
		out = append(out, reason.DriveSavesRefused(f.Name, r.Reason))
	}
	slices.SortFunc(out, func(a, b *reason.Reason) int { return strings.Compare(a.Folder, b.Folder) })
	return out
}

// refusedSavesPeriod is how long the status says where refused versions were kept.
const refusedSavesPeriod = 7 * 24 * time.Hour

// refusedSaves tells a guest which directory holds the versions that the share's owner has refused. The notice ends
// when the user removes that directory, or after refusedSavesPeriod.
func (n *Notices) refusedSaves() []*reason.Reason {
	var kept outbox.Kept
	if _, err := n.Local.ReadNote(outbox.KeptNote, &kept); err != nil || time.Since(kept.At) > refusedSavesPeriod {
		return nil
	}
	if _, err := os.Lstat(kept.Dir); err != nil {
		return nil
	}
	versions := english.Plural(kept.Versions,
		"version that you have since replaced or deleted is", "versions that you have since replaced or deleted are")
	return []*reason.Reason{reason.Sayingf("the owner refused some saves; %s kept in %s", versions, render.Quoted(kept.Dir))}
}
