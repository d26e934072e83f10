package status

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// lostAfter is how long downloads of a file must have failed before the file can count as lost. The delay avoids a
	// false alarm for a version that was overwritten before anyone fetched it: no machine has that content either, but
	// a newer version soon replaces it.
	lostAfter = 5 * time.Second
	// lostSearchTime limits how long a request asks the other members about one folder.
	lostSearchTime = 2 * time.Second
	// lostAnswerTime is how long the members' answers about some content are cached. Without the cache, an open web
	// page would make this node ask them again every second.
	lostAnswerTime = 30 * time.Second
)

// ContentSearch asks the members for content. It is implemented by *keeper.Service.
type ContentSearch interface {
	CanAskAll(f id.Folder) bool
	IsNowhere(ctx context.Context, f id.Folder, c meta.Content) (bool, error)
}

// Membership says which machines are in the cluster. It is implemented by *cluster.Members.
type Membership interface {
	IsMember(id.Node) bool
	Name(id.Node) string
}

// A LostFinder finds the files whose newest version no machine has. It is safe for concurrent use.
type LostFinder struct {
	search        ContentSearch
	lastHeartbeat func(id.Node) (peers.Heartbeat, bool)
	members       Membership

	mu      sync.Mutex
	answers map[id.Digest]lostAnswer // by the hash of the content
}

type lostAnswer struct {
	isNowhere bool
	expires   time.Time
}

// NewLostFinder returns a LostFinder.
func NewLostFinder(
	search ContentSearch, lastHeartbeat func(id.Node) (peers.Heartbeat, bool), members Membership,
) *LostFinder {
	return &LostFinder{search: search, lastHeartbeat: lastHeartbeat, members: members, answers: map[id.Digest]lostAnswer{}}
}

// find returns the lost files among those that e fails to download, sorted by path. It returns none unless this node
// knows the newest revision and can ask every member, because a newer version or an absent member could still supply
// the file.
func (l *LostFinder) find(
	ctx context.Context, view *meta.View, f id.Folder, e *folder.Engine, st api.FolderStatus, c api.ClusterStatus,
) (lost []api.LostFile, err error) {
	v := view.In(f)
	isRunning := st.State == api.StateSyncing || st.State == api.StateScanning
	knowsHead := c.HasQuorum && !c.Stale && st.Share == nil
	if !isRunning || !knowsHead || !l.search.CanAskAll(v.ID()) {
		return nil, nil
	}
	paths := e.Inspect().Unobtainable(lostAfter)
	if len(paths) == 0 {
		return nil, nil
	}
	head, err := v.Head()
	if err != nil {
		return nil, err
	}
	ofApps, err := view.Shares().OfApps()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lostSearchTime)
	defer cancel()
	for _, p := range paths {
		file, isLost, err := l.examine(ctx, v, p, head.Revision)
		if err != nil {
			return nil, err
		}
		if isLost {
			file.AppsMayHave = len(ofApps[f]) > 0
			lost = append(lost, file)
		}
	}
	return lost, nil
}

// examine reports whether the version of p at head is lost. If so, it also finds the newest earlier revision to which p
// can be rolled back. If a member does not answer, p does not count as lost, because a wrong guess could lead the user
// to give up a version that still exists.
func (l *LostFinder) examine(
	ctx context.Context, v *meta.FolderView, p id.Path, head id.Revision,
) (file api.LostFile, isLost bool, err error) {
	newest, _, err := v.At(p, head)
	if err != nil {
		return file, false, err
	}
	if newest.Entry.Kind != entry.File {
		// Only files have content to lose. This entry merely waits for another path.
		return file, false, nil
	}
	saved, err := savedContent(v, newest)
	if err != nil {
		return file, false, err
	}
	commit, _, err := v.Commit(saved.Revision)
	if err != nil {
		return file, false, err
	}
	if l.authorHasOnDisk(commit) {
		return file, false, nil
	}
	if isNowhere, isKnown := l.ask(ctx, v.ID(), saved); !isNowhere || !isKnown {
		return file, false, nil
	}
	file = api.LostFile{Revision: uint64(saved.Revision), Content: newest.Entry.Hash.String(), Deletes: true}
	file.Path, file.PathB64 = api.EncodePath(string(p))
	if l.authorStoppedSyncing(commit) {
		file.MayBeOn = l.members.Name(commit.Node)
	}

	for later := newest.Revision; later > 1; {
		_, target, _, err := v.Retained(later - 1)
		if err != nil {
			return file, false, err
		}
		if target == 0 {
			break
		}
		earlier, err := rollbackResult(v, p, target, head)
		if err != nil {
			return file, false, err
		}
		isGone := earlier.Purged
		if earlier.Entry.Kind == entry.File && !isGone {
			content, err := savedContent(v, earlier)
			if err != nil {
				return file, false, err
			}
			isNowhere, isKnown := l.ask(ctx, v.ID(), content)
			if !isKnown {
				return file, false, nil
			}
			isGone = isNowhere
		}
		if !isGone {
			file.Previous = uint64(target)
			file.Deletes = earlier.Entry.Kind == entry.Absent
			break
		}
		later = earlier.Revision
	}
	return file, true, nil
}

// authorHasOnDisk reports whether the machine that made commit c says that it has applied c. If so, the file is not
// lost: that machine either has the content or is about to commit a newer version, as happens while a program keeps
// writing to a large file.
func (l *LostFinder) authorHasOnDisk(c meta.Commit) bool {
	if !l.members.IsMember(c.Node) {
		return false
	}
	heartbeat, _ := l.lastHeartbeat(c.Node)
	st, _ := folderState(heartbeat, c.Folder)
	// A send-only machine counts the changes that it skips as applied, so its revision alone proves nothing.
	return st.Applied >= c.Revision && st.Problems.Skipped == 0
}

// authorStoppedSyncing reports whether the machine that made c is a member that no longer syncs the folder.
// Such a machine answers that it lacks the content, although removing a folder leaves its files on the disk.
func (l *LostFinder) authorStoppedSyncing(c meta.Commit) bool {
	if !l.members.IsMember(c.Node) {
		return false
	}
	heartbeat, isKnown := l.lastHeartbeat(c.Node)
	_, syncsFolder := folderState(heartbeat, c.Folder)
	return isKnown && !syncsFolder
}

// ask is ContentSearch.IsNowhere with a cache. isKnown is false if a member has not answered.
func (l *LostFinder) ask(ctx context.Context, f id.Folder, c meta.Content) (isNowhere, isKnown bool) {
	now := time.Now()
	l.mu.Lock()
	maps.DeleteFunc(l.answers, func(_ id.Digest, a lostAnswer) bool { return now.After(a.expires) })
	answer, isCached := l.answers[c.Hash]
	l.mu.Unlock()
	if isCached {
		return answer.isNowhere, true
	}
	isNowhere, err := l.search.IsNowhere(ctx, f, c)
	if err != nil {
		return false, false // The next request asks again.
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.answers[c.Hash] = lostAnswer{isNowhere: isNowhere, expires: now.Add(lostAnswerTime)}
	return isNowhere, true
}

// savedContent returns the content of the file version x, and the position in history at which that content was saved.
// The position is earlier than x.Revision if a parent directory has been moved since the save.
func savedContent(v *meta.FolderView, x meta.Version) (meta.Content, error) {
	entries := v.Entries()
	record := entries.At(x.ID, x.Revision)
	position := meta.Position{Revision: record.Revision, ID: x.ID}
	return meta.Content{Position: position, Content: x.Entry.Content}, entries.Err()
}

// rollbackResult returns the version that rolling p back to revision target would restore. If nothing was at p in that
// revision because the file was renamed later, it returns the version under the file's former name.
func rollbackResult(v *meta.FolderView, p id.Path, target, head id.Revision) (meta.Version, error) {
	then, _, err := v.At(p, target)
	if err != nil || then.Entry.Kind != entry.Absent {
		return then, err
	}
	former, err := v.PathAt(p, target, head)
	if err != nil || former == "" {
		return then, err
	}
	then, _, err = v.At(former, target)
	return then, err
}

// lostForApps tells of the lost files in the folders that apps sync and this machine does not, which LostFinder cannot
// see. It gives no names of files, because they may be private.
func lostForApps(v *meta.View, folders []meta.Folder, engines map[id.Folder]*folder.Engine) ([]*reason.Reason, error) {
	ofApps, err := v.Shares().OfApps()
	if err != nil {
		return nil, err
	}
	var notices []*reason.Reason
	for _, f := range folders {
		if f.Removed || len(ofApps[f.ID]) == 0 || engines[f.ID] != nil {
			continue
		}
		count, err := countLost(v, f.ID)
		if err != nil {
			return nil, err
		}
		if count > 0 {
			notices = append(notices, reason.AppFilesLost(f.Name, count))
		}
	}
	return notices, nil
}

// countLost counts the current files of f that a keeper has found to be lost, and that no other keeper holds.
func countLost(v *meta.View, f id.Folder) (int, error) {
	copies, err := v.Keepers(f).Replication()
	if err != nil {
		return 0, err
	}
	history := v.In(f)
	tree := history.Entries()
	lost := make(map[entry.ID]bool)
	for _, k := range copies.Keepers {
		for _, span := range k.Missing {
			if !span.Lost {
				continue
			}
			err := history.ContentsIn(span, func(c meta.Content) error {
				if c.IsCurrentIn(tree) && !copies.Claimed(c.Position) {
					lost[c.ID] = true
				}
				return nil
			})
			if err != nil {
				return 0, err
			}
		}
	}
	return len(lost), tree.Err()
}
