package status

import (
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// addPrivateFolders lists the given folders in st, with their size and their health. It needs st.Backups. name returns
// the name of a member.
func addPrivateFolders(st *api.Status, v *meta.View, folders []meta.Folder, name func(id.Node) string) error {
	slices.SortFunc(folders, func(a, b meta.Folder) int { return strings.Compare(a.Name, b.Name) })
	for _, f := range folders {
		totals, err := v.In(f.ID).Totals()
		if err != nil {
			return err
		}
		copies, err := v.Keepers(f.ID).Replication()
		if err != nil {
			return err
		}
		folder := api.PrivateFolder{
			Name: f.Name, Title: manager.Title(f, ""), PrivateTo: f.Person(), Files: totals.Files, Bytes: totals.Bytes,
		}
		for _, k := range copies.Records() {
			hasBegun := k.Complete() > 0 || copies.Head == 0
			switch {
			case !k.Active || !hasBegun:
			case k.IsBackup():
				folder.Backups = append(folder.Backups, k.Name)
			case len(k.Missing) == 0:
				folder.StoredOn = append(folder.StoredOn, name(k.ID))
			}
		}
		slices.Sort(folder.Backups)
		slices.Sort(folder.StoredOn)
		st.PrivateFolders = append(st.PrivateFolders, folder)
		st.NoticeReasons = append(st.NoticeReasons, privateNotices(folder, copies, len(st.Backups) > 0, name)...)
	}
	return nil
}

// privateNotices says what a private folder lacks: a machine that stores it, a server, room, some of its content, or a
// backup. hasBackups is true if the cluster has a backup, even one that lacks this folder.
func privateNotices(
	f api.PrivateFolder, copies meta.Replication, hasBackups bool, name func(id.Node) string,
) (notices []*reason.Reason) {
	machines := slices.DeleteFunc(slices.Clone(copies.Keepers), func(k command.Keeper) bool {
		return k.IsBackup() || !k.Active
	})
	if len(machines) == 0 && copies.Head > 0 {
		return []*reason.Reason{reason.OwnFolderUnstored(f.Name)} // A new backup would have nothing to copy.
	}
	if len(copies.Servers) == 0 {
		notices = append(notices, reason.OwnFolderNeedsServer(f.Name))
	}
	for _, k := range machines {
		machine := []string{name(k.ID)}
		if k.NoRoom {
			notices = append(notices, reason.FolderProblem(f.Name, reason.KeepersFull(machine)))
		} else if len(k.Missing) > 0 {
			notices = append(notices, reason.FolderProblem(f.Name, reason.KeepersIncomplete(f.Name, machine)))
		}
	}
	switch {
	case len(f.Backups) > 0:
	case hasBackups:
		notices = append(notices, reason.OwnFolderAwaitsBackup(f.Name))
	default:
		notices = append(notices, reason.OwnFolderNotBackedUp(f.Name))
	}
	return notices
}

// sharesOutside returns the shares that are not in any of the given folders.
func sharesOutside(folders []meta.Folder, shares []cluster.NamedShare) []cluster.NamedShare {
	return slices.DeleteFunc(slices.Clone(shares), func(share cluster.NamedShare) bool {
		return slices.ContainsFunc(folders, func(f meta.Folder) bool { return f.ID == share.Folder })
	})
}
