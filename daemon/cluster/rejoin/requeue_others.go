package rejoin

import (
	"encoding/json"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// This file decides which commits of other authors a rejoining node queues again.

// holding says how much of a folder's content this node has.
type holding uint8

const (
	// holdsPart means that the node may lack the content of other authors' saves.
	holdsPart holding = iota
	// holdsInDirectory means that it receives all files into a directory. A file whose commit is not brought is still
	// there afterwards, and is found as an edit.
	holdsInDirectory
	// holdsInStore means that it is a keeper, and has no such directory. That is usual for a person's own folder.
	holdsInStore
)

func (p *queuePlanner) holding(db *local.DB, f id.Folder) (holding, error) {
	record, _, err := p.old.Folder(f)
	if err != nil || record.IsMirror() { // The owner of the folder has the others' saves.
		return holdsPart, err
	}
	settings, err := db.Settings(f)
	if err != nil {
		return holdsPart, err
	}
	_, synced, err := db.Folder(f)
	if err != nil {
		return holdsPart, err
	}
	if synced && settings.Paused { // A pause also stops a keeper from fetching content.
		return holdsPart, nil
	}
	if synced && settings.Only == "" && settings.Mode != "send" {
		return holdsInDirectory, nil
	}
	keeps, err := p.keeps(f)
	if err != nil || !keeps {
		return holdsPart, err
	}
	return holdsInStore, nil
}

// keeps reports whether, in the old history, this node is a keeper of a folder that has not been removed.
func (p *queuePlanner) keeps(f id.Folder) (bool, error) {
	record, _, err := p.old.Folder(f)
	if err != nil || record.Removed {
		return false, err
	}
	replication, err := p.old.Keepers(f).Replication()
	return replication.Keeper(p.self).Active, err
}

// authorInFolder is a key of queuePlanner.brought.
type authorInFolder struct {
	author id.Node
	folder id.Folder
}

// bringsSavesOf reports whether the forked commits of author in a folder are queued again. This node's own always are.
//
// After a recovery from a backup, the other authors may never return. Leaving out their commits would repeat a deletion
// without the undo that followed it, and turn their edits into conflicts. A person's device never sends a save again,
// and may have deleted its original, so its commits are brought after any recovery. But the commits arrive under this
// node's name, so it brings none by an author whom either history has shut out.
func (p *queuePlanner) bringsSavesOf(author id.Node, f id.Folder) (bool, error) {
	if author == p.self {
		return true, nil
	}
	key := authorInFolder{author, f}
	if brought, ok := p.brought[key]; ok {
		return brought, nil
	}
	brought, err := p.isTrusted(author, f)
	if err != nil {
		return false, err
	}
	p.brought[key] = brought
	return brought, nil
}

func (p *queuePlanner) isTrusted(author id.Node, f id.Folder) (bool, error) {
	shutOut, err := p.old.ShutOut(author, f)
	if err != nil || shutOut {
		return false, err
	}
	// A node that was shut out may have followed a thief, who can forge any author.
	ofSelf, err := p.remote.judge(p.self, f)
	if err != nil || ofSelf.ShutOut {
		return false, err
	}
	ofAuthor, err := p.remote.judge(author, f)
	if err != nil || ofAuthor.ShutOut {
		return false, err
	}
	share, _, err := p.old.Shares().OfAuthor(author)
	if err != nil {
		return false, err
	}
	if !share.IsPersonal() {
		leftOutByBackup := ofSelf.Welcome
		return leftOutByBackup && ofAuthor.Welcome, nil
	}
	if ofAuthor.Welcome {
		return true, nil
	}
	if share.Suspended {
		return false, nil
	}
	return p.trustsAdders(share, f)
}

// trustsAdders judges a person's device or link that the cluster has never heard of. It is only as trustworthy as the
// machines that added it and the devices before it, and as the cluster finds the first of those devices that it knows.
// A revocation in the old history does not count here, because people remove the phone from which they added the next.
func (p *queuePlanner) trustsAdders(share meta.Share, f id.Folder) (bool, error) {
	visited := make(map[command.ShareID]bool) // A forged history could have devices that have added each other.
	for !visited[share.ID] {
		visited[share.ID] = true
		trustsMachine, err := p.bringsSavesOf(share.CreatedBy, f)
		if err != nil || !trustsMachine {
			return false, err
		}
		adder, hasAdder, err := p.old.Shares().Get(share.AddedBy)
		if err != nil {
			return false, err
		}
		if !hasAdder {
			return true, nil
		}
		ofAdder, err := p.remote.judge(adder.Guest, f)
		if err != nil || ofAdder.ShutOut {
			return false, err
		}
		if ofAdder.Welcome {
			return true, nil
		}
		share = adder
	}
	return false, nil
}

// checkLeftBehind adds a folder to queuePlan.notBrought if it has saves that neither this node nor their author will
// bring. shared is the result of lastShared.
func (p *queuePlanner) checkLeftBehind(folder *meta.FolderView, shared id.Revision) error {
	record, _, err := p.old.Folder(folder.ID())
	if err != nil {
		return err
	}
	head, err := folder.Head()
	if err != nil {
		return err
	}
	// No commit has a zero hash, so a history that knows the folder always lacks this one.
	clusterHasFolder, err := p.remote.lacks(join.Commit{Folder: record.ID, Revision: 1})
	if err != nil {
		return err
	}
	if !clusterHasFolder {
		shared = 0
	}
	for r := shared + 1; r <= head.Revision; r++ {
		c, _, err := folder.Commit(r)
		if err != nil {
			return err
		}
		brought, err := p.bringsSavesOf(c.Node, record.ID)
		if err != nil {
			return err
		}
		if brought && clusterHasFolder {
			continue
		}
		isShare, err := p.old.Shares().IsGuest(c.Node)
		if err != nil {
			return err
		}
		// A machine has its saves in its own directory, but an own folder normally has none.
		if isShare || record.Person() != "" {
			p.plan.notBrought = append(p.plan.notBrought, record.Name)
			return nil
		}
	}
	return nil
}

// notBroughtNote is the key of queuePlan.notBrought in the local store.
const notBroughtNote = "not-brought"

// noteNotBrought stores the names of folders for TellNotBrought. It keeps an earlier note if there are none, because
// an interrupted rejoin may have set the old history aside already.
func noteNotBrought(db *local.DB, folders []string) error {
	if len(folders) == 0 {
		return nil
	}
	note, err := json.Marshal(folders)
	if err != nil {
		return err
	}
	return db.SetNote(notBroughtNote, note, true)
}

// TellNotBrought raises an alert, once, for each folder with saves that a rejoin has left in the old history. Their
// content stays, because that history becomes a checkpoint that does not expire.
func TellNotBrought(db *local.DB, raise func(...*reason.Reason)) error {
	var folders []string
	if found, err := db.ReadNote(notBroughtNote, &folders); err != nil || !found {
		return err
	}
	for _, name := range folders {
		raise(reason.SavesNotBrought(name))
	}
	return db.SetNote(notBroughtNote, nil, true)
}
