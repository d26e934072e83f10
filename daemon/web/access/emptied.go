package access

import (
	"context"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/appgate"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Newer desktop clients delete a directory that the server no longer lists together with their user's unsent work in it.
// So a directory that someone else has deleted is first shown to them as empty. They then delete only the files that they
// had synced, and upload the others, which makes the directory again.

// maxEmptied limits the deleted directories that one sync is shown. The others are simply missing.
const maxEmptied = 20_000

// errSyncOvertaken has a status below 403, because the client would skip only one directory for any other, and go on.
var errSyncOvertaken = &publicError{http.StatusBadRequest, "A folder has just been moved or deleted. The next sync continues here."}

// BeginSync is like appgate.Visit.BeginSync, and finds the directories that the sync is to see as empty.
func (n *Namespace) BeginSync(root id.Path) error {
	since, err := n.visit.BeginSync(root)
	if err != nil {
		return err
	}
	n.arrangeMounts()
	emptied := appgate.Emptied{}
	err = n.lookAtEach(since, func(s *sight, listed id.Revision) {
		backlog{sight: s, app: n.credential, taken: listed}.addDeletedDirectories(emptied, id.Path(s.access.share.Mount))
	})
	if err != nil {
		return err
	}
	if len(n.unshown) > 0 {
		emptied.Add("") // The client must come back for that folder.
	}
	n.visit.SetEmptied(emptied)
	return nil
}

// lookAtEach calls fn for each of the app's folders that has a revision in revisions, and is not suspended.
func (n *Namespace) lookAtEach(revisions appgate.Revisions, fn func(*sight, id.Revision)) error {
	for _, a := range slices.Concat([]*Access{n.root}, n.mounts) {
		revision, ok := revisions[a.share.Folder]
		if !ok || a.share.Suspended {
			continue
		}
		err := a.lookAtBacklog(func(s *sight) error {
			fn(s, revision)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// addDeletedDirectories adds the directories that the app has, and that were deleted in the backlog. mount is where the app
// has the folder.
func (b backlog) addDeletedDirectories(emptied appgate.Emptied, mount id.Path) {
	for revision, i := range b.tree.ChangedSince(b.taken) {
		x := b.tree.Head(i)
		if x.Kind != entry.Dir || x.State != entry.Deleted || !b.has(revision) {
			continue
		}
		held := b.versions(i)
		isKnownToApp := len(held) > 0 && !b.has(held[len(held)-1].Revision)
		if p := mount.Join(string(b.tree.Path(i))); isKnownToApp && p.Check() == nil {
			emptied.Add(p)
		}
		if len(emptied) >= maxEmptied {
			return
		}
	}
}

// ShowForSync makes Stat, List and Version follow the appgate.SyncView of the latest sync. It is for that sync's listings.
func (n *Namespace) ShowForSync() { n.syncView = n.visit.SyncView() }

// EndListing is like appgate.Visit.EndListing. It also ends a sync during which a directory has been deleted or moved. That
// is not shown as empty, and the client may have listed its new place too early.
func (n *Namespace) EndListing(dir id.Path) error {
	start, since, err := n.visit.ChangedDuringSync()
	if err != nil {
		return err
	}
	hasLostDirectory := false
	err = n.lookAtEach(since, func(s *sight, checked id.Revision) {
		hasLostDirectory = hasLostDirectory || s.hasLostDirectory(start[s.share.Folder], checked)
	})
	if err != nil {
		return err
	}
	if hasLostDirectory {
		return errSyncOvertaken
	}
	at := n.resolve(dir)
	return n.visit.EndListing(at.access.share.Folder, at.path)
}

// hasLostDirectory reports whether a directory that existed at the revision start has left its place after the revision since.
func (s *sight) hasLostDirectory(start, since id.Revision) bool {
	for _, i := range s.tree.ChangedSince(since) {
		now := s.tree.Head(i)
		if now.Kind != entry.Dir {
			continue
		}
		before := s.tree.At(i, start)
		isInPlace := now.IsLive() && now.Location == before.Location
		if before.IsLive() && !isInPlace {
			return true
		}
	}
	return false
}

// StandIn describes a directory that is shown at p, although none is stored there. With the ID of a real entry, a client
// would see a rename.
func StandIn(p id.Path) api.DriveEntry {
	sum := id.Sum([]byte(p))
	return api.DriveEntry{ID: hex.EncodeToString(sum[:16]), Name: api.RawPath(p.Base()), Kind: api.DriveDirectory, Mode: rootMode}
}

// listWithEmptied is List for a directory that has emptied ones below it, or is one.
func (n *Namespace) listWithEmptied(ctx context.Context, p id.Path, fn func(api.DriveEntry) error) error {
	isTaken := map[string]bool{} // The client's disk may ignore letter case.
	err := n.listStored(ctx, p, func(e api.DriveEntry) error {
		isTaken[strings.ToLower(string(e.Name))] = true
		return fn(e)
	})
	if err != nil && !isNotFound(err) {
		return err
	}
	for _, name := range n.syncView.Emptied[p] {
		if isTaken[strings.ToLower(name)] {
			continue
		}
		if err := fn(StandIn(p.Join(name))); err != nil {
			return err
		}
	}
	return nil
}
