package history

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// burstPause is the pause that ends a burst.
	burstPause = 2 * time.Minute
	// maxListed is the size of the largest burst whose files are listed one by one.
	maxListed = 5
	// maxListedDeletions replaces maxListed for deletions. Each listed file needs an undo of its own, and whoever
	// deletes several files by mistake wants them all back.
	maxListedDeletions = 2
	// maxRecentCommits limits the commits whose headers are read in one folder. Examining the changes of a commit costs
	// far more, so maxExaminedCommits limits that, and maxBurstCommits limits it for one burst.
	maxRecentCommits   = 10_000
	maxExaminedCommits = 1000
	maxBurstCommits    = 500
	// maxRecentChanges limits the changes that are examined, after which large commits are only counted.
	maxRecentChanges = 10_000
	// maxCompared limits the earlier versions of a file that isRestore reads.
	maxCompared = 20
	// actionRecover takes the place of "create" or "modify" for a file that has come back from history.
	actionRecover = "recover"
)

// Recent handles api.OpRecent.
func (l *Library) Recent(ctx context.Context, r api.RecentRequest) (api.RecentResult, error) {
	res := api.RecentResult{Items: []api.RecentChange{}}
	var moves recentMoves
	err := l.current.eachHead(r.Folder, r.Folders, func(h *folderHead) error {
		q := recentQuery{
			folderHead: h, limit: api.FindLimit(r.Limit),
			open: map[burstKey]*burst{}, seenEntries: map[entry.ID]bool{}, seenPaths: map[id.Path]bool{},
		}
		part, err := q.run(ctx)
		if err != nil {
			return err
		}
		part.Items, err = moves.take(h, part.Items)
		res.Merge(part, r.Limit)
		return err
	})
	res.Merge(moves.all(), r.Limit)
	return res, err
}

// burstKey is what the changes of a burst have in common. The action keeps an edit or a deletion from
// disappearing in an import.
type burstKey struct {
	author id.Node
	action string
	move   command.Move
}

type burst struct {
	action         string
	newest, oldest meta.Commit
	commits        int // those that were examined
	// count is the number of its changes that are news, which decides how it is shown.
	count  uint64
	dir    id.Path
	listed []api.RecentChange // its changes, unless it is summarized
	// files has all that its commits have changed by its action, whether or not that is news, unless isEstimate is set.
	// uncounted estimates how many more there are in commits that were not read.
	files      map[entry.ID]bool
	isEstimate bool
	uncounted  uint64
	// whole is the size of the newest commit if no other burst has a part of that, and else nil.
	whole *api.Tally
}

func (b *burst) continuesWith(c meta.Commit) bool {
	return b != nil && b.oldest.SavedAt().Sub(c.SavedAt()).Abs() <= burstPause
}

// onlyCounts reports whether c is one more small commit of a burst that is too long to examine, such as the uploads
// of a phone.
func (b *burst) onlyCounts(c meta.Commit) bool {
	if !b.continuesWith(c) || b.commits < maxBurstCommits {
		return false
	}
	isAlike := c.Node == b.oldest.Node && c.Origin == b.oldest.Origin && c.Move == b.oldest.Move
	return isAlike && c.Changes <= maxListed
}

// addEstimate counts the changes of c without knowing what they are.
func (b *burst) addEstimate(c meta.Commit) {
	b.action = api.ActionMixed
	b.dir = ""
	b.oldest = c
	b.uncounted += c.Changes
	b.isEstimate = true
}

// isSummarized reports whether the burst is reported as one change, instead of one for each file.
func (b *burst) isSummarized() bool {
	if b.action == "delete" {
		return b.count > maxListedDeletions
	}
	return b.count > maxListed
}

// countable is a commit that is part of bursts. Counting it is slow, and is put off until it is known that one of them
// shows a number.
type countable struct {
	commit meta.Commit
	bursts []*burst
	// byAction has the bursts by the actions that they had when the commit was added.
	byAction map[string]*burst
	// owners has the burst of each entry that is news. It is nil if the commit was too large to examine.
	owners map[entry.ID]*burst
}

// recentQuery groups the changes of one folder, from the newest back.
type recentQuery struct {
	*folderHead
	limit int

	bursts   []*burst
	open     map[burstKey]*burst // the oldest burst of each kind
	growing  *burst              // the one that was last added to
	examined uint64              // changes
	commits  int                 // those that were examined
	budget   revisions.Budget
	// toCount has the commits whose bursts may lack files, newest first.
	toCount []countable
	// owners has the burst of each entry that is news in the current commit.
	owners map[entry.ID]*burst
	// A file keeps its entry when it is renamed, and its path when it is replaced.
	seenEntries map[entry.ID]bool
	seenPaths   map[id.Path]bool
}

func (q *recentQuery) run(ctx context.Context) (res api.RecentResult, err error) {
	oldest := max(q.revision, maxRecentCommits) - maxRecentCommits + 1
	err = q.folder.Commits(q.revision, oldest, func(c meta.Commit) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if len(q.bursts) > q.limit && !q.growing.continuesWith(c) {
			return errStop
		}
		switch {
		case q.growing.onlyCounts(c):
			q.growing.addEstimate(c)
			return nil
		case q.isSuperseded(c):
			return nil
		case q.commits == maxExaminedCommits:
			res.More = true
			if q.growing.continuesWith(c) {
				q.growing.isEstimate = true
			}
			return errStop
		}
		q.commits++
		return q.addCommit(c)
	})
	if err := ignoreStop(err); err != nil {
		return res, err
	}
	for _, c := range q.toCount {
		if err := errors.Join(ctx.Err(), q.countFiles(c)); err != nil {
			return res, err
		}
	}
	for _, b := range q.bursts {
		if !b.isSummarized() {
			res.Items = append(res.Items, b.listed...)
		} else if summary := q.summarize(b); summary.Count > 0 {
			res.Items = append(res.Items, summary)
		}
	}
	return res, q.tree.Err()
}

// isSuperseded reports whether c changes only one file, of which a newer change has been found. That is cheap to tell,
// so an editor that saves every few seconds does not push older changes out of reach.
func (q *recentQuery) isSuperseded(c meta.Commit) bool {
	if c.Changes != 1 {
		return false
	}
	for p := range q.tree.Between(c.Revision, c.Revision) {
		if q.seenEntries[p.ID] {
			return c.DirTimes == 0 || q.tree.Get(p).Kind != entry.Dir
		}
	}
	return false
}

func (q *recentQuery) addCommit(c meta.Commit) error {
	if c.Origin == command.OriginForget || c.Origin == command.OriginSetAside { // No disk has changed.
		return nil
	}
	q.owners = map[entry.ID]*burst{}
	if c.Changes > maxListed && q.examined+c.Changes > maxRecentChanges {
		q.addUnexamined(c)
		return nil
	}
	q.examined += c.Changes
	save := q.saves.Of(c.Revision)
	if save == nil {
		err := q.folder.Log("", c.Revision, c.Revision, command.MaxChanges, func(before, after meta.Version) error {
			q.addChange(c, before, after)
			return nil
		})
		if err != nil {
			return err
		}
		for e, b := range q.owners {
			if c.Changes == 1 && b.files[e] { // Most commits are such saves of one file.
				return nil
			}
		}
		q.countLater(c, slices.Collect(maps.Values(q.owners)), q.owners)
		return nil
	}
	if q.saves.Last(save) != c.Revision {
		return nil
	}
	before, after, err := versionsOf(q.folder, save)
	if err != nil {
		return err
	}
	after.Revision = c.Revision
	q.addChange(c, before, after)
	return nil
}

// countLater notes the bursts that have a part of c, which may be named repeatedly.
func (q *recentQuery) countLater(c meta.Commit, bursts []*burst, owners map[entry.ID]*burst) {
	byAction := map[string]*burst{}
	for _, b := range bursts {
		byAction[b.action] = b
	}
	q.toCount = append(q.toCount, countable{commit: c, bursts: bursts, byAction: byAction, owners: owners})
}

// countFiles gives the files that a commit has changed to its bursts. It includes the files that are not news, because
// the log and an undo count those too.
func (q *recentQuery) countFiles(c countable) error {
	if !slices.ContainsFunc(c.bursts, (*burst).isSummarized) {
		return nil
	}
	counter, err := q.budget.Count(q.folder, c.commit)
	if err != nil {
		return err
	}
	if counter == nil {
		for _, b := range c.byAction {
			b.isEstimate = true
			if c.owners == nil { // Otherwise the burst already has the files that are news.
				b.uncounted += c.commit.Changes
			}
		}
		return nil
	}
	for x := range counter.Entries() {
		b := cmp.Or(c.owners[x.ID], c.byAction[x.Action], c.byAction[api.ActionMixed])
		if b == nil && x.Action != "delete" {
			b = c.byAction[actionRecover]
		}
		if b != nil && x.Kind != entry.Dir {
			b.files[x.ID] = true
		}
	}
	if b := c.bursts[0]; len(c.byAction) == 1 && b.newest.Revision == c.commit.Revision {
		b.whole = new(counter.Tally())
	}
	return nil
}

// addUnexamined counts the changes of c, as part of the large burst that follows it if there is one.
func (q *recentQuery) addUnexamined(c meta.Commit) {
	b := q.growing
	isSameImport := b.continuesWith(c) && b.count > maxListed && b.newest.Node == c.Node && b.newest.Move == c.Move
	if !isSameImport {
		b = q.extend(c, api.ActionMixed)
	}
	b.action = api.ActionMixed
	b.dir = ""
	b.oldest = c
	b.count += c.Changes
	q.countLater(c, []*burst{b}, nil)
}

// extend returns the burst to which a change of c belongs.
func (q *recentQuery) extend(c meta.Commit, action string) *burst {
	key := burstKey{c.Node, action, c.Move}
	b := q.open[key]
	if !b.continuesWith(c) {
		b = &burst{action: action, newest: c, files: map[entry.ID]bool{}}
		q.open[key] = b
		q.bursts = append(q.bursts, b)
	}
	if b.oldest.Revision != c.Revision {
		b.commits++
	}
	b.oldest = c
	q.growing = b
	return b
}

func (q *recentQuery) addChange(c meta.Commit, before, after meta.Version) {
	if before.ID != after.ID { // A conflict copy has a From too, but is a new file.
		after.From = ""
	}
	action := revisions.Action(before.Entry, after.Entry, after.From)
	subject := after
	if !after.Entry.Exists() {
		subject = before
	}
	if !isNews(action, subject) {
		return
	}
	path := q.tree.Path(subject.ID)
	isGoneSince := after.Entry.Exists() && !q.tree.Head(subject.ID).IsLive()
	if isGoneSince || q.seenEntries[subject.ID] || q.seenPaths[path] {
		return
	}
	q.seenEntries[subject.ID] = true
	q.seenPaths[path] = true

	isEarlierVersion := action == "modify" && q.isRestore(c, before, after)
	isUndeleted := action == "create" && q.isRecovery(c, after)
	if isEarlierVersion || isUndeleted {
		action = actionRecover
	}
	b := q.extend(c, action)
	q.owners[subject.ID] = b
	if subject.Entry.Kind != entry.Dir {
		b.files[subject.ID] = true
	}
	if b.count == 0 {
		b.dir = path.Dir()
	}
	for !path.Within(b.dir) {
		b.dir = b.dir.Dir()
	}
	b.count++
	if b.isSummarized() {
		return
	}
	change := api.RecentChange{Folder: q.name, LogVersion: *q.reader.logVersion(q.view, c, after, before)}
	if action == actionRecover {
		change.Action = action
	}
	if after.Entry.Exists() && path != after.Path {
		change.CurrentPath, change.CurrentPathB64 = api.EncodePath(string(path))
	}
	b.listed = append(b.listed, change)
}

// isRestore reports whether an edit brings back an earlier version of its file.
func (q *recentQuery) isRestore(c meta.Commit, before, after meta.Version) bool {
	if c.Origin.Restores() {
		return true
	}
	if after.Entry.Size == 0 { // Many files start out empty, but emptying one brings nothing back.
		return false
	}
	// Phones and guests restore a version by saving it again. On a member, that is as likely an editor or Git.
	isGuest, err := q.view.Shares().IsGuest(c.Node)
	if err != nil || !isGuest {
		return false
	}
	compared := 0
	for earlier := range q.tree.Records(before.ID, before.Revision) {
		if !earlier.Purged && earlier.SameContent(after.Entry) {
			return true
		}
		compared++
		if compared == maxCompared {
			break
		}
	}
	return false
}

// isRecovery reports whether the new file x brings back a deleted one. The answer only chooses a word, so history
// that cannot be read counts as no.
func (q *recentQuery) isRecovery(c meta.Commit, x meta.Version) bool {
	if c.Origin.Restores() {
		return true
	}
	// Phones, guests and offline machines recover a file by saving it again. Its directory may have been renamed since
	// the deletion, so look for its place there first. Only the path is left if the directory is a new one.
	place := q.tree.At(x.ID, c.Revision).Location
	former, left := q.tree.PreviousChild(place, c.Revision)
	wasDeletedHere := left != 0 && left < c.Revision && q.tree.At(former, left).State == entry.Deleted
	if wasDeletedHere && q.tree.At(former, left-1).SameContent(x.Entry) {
		return true
	}
	previous, found, err := q.folder.At(x.Path, c.Revision-1)
	if err != nil || !found {
		return false
	}
	deletion, found, err := revisions.DeletionOf(q.folder, previous)
	return err == nil && found && deletion.Last.Entry.SameContent(x.Entry)
}

// isNews reports whether a person would want to hear of an action on x.
func isNews(action string, x meta.Version) bool {
	isInHiddenDirectory := strings.Contains("/"+string(x.Path.Dir()), "/.")
	switch {
	case !x.Entry.Exists(), x.Purged, isInHiddenDirectory, onlyScratch(x):
		return false
	case x.Entry.Kind == entry.Dir: // Otherwise its files tell the story.
		return action == "rename"
	}
	return action != "attributes"
}

func (q *recentQuery) summarize(b *burst) api.RecentChange {
	dir := meta.Version{Path: b.dir, Revision: b.newest.Revision, Entry: entry.Entry{Kind: entry.Dir}}
	change := api.RecentChange{
		Folder: q.name, LogVersion: *q.reader.logVersion(q.view, b.newest, dir, dir),
		FirstRevision: revisions.PublicNumber(q.folder, b.oldest.Revision),
		Count:         uint64(len(b.files)) + b.uncounted, IsEstimate: b.isEstimate,
	}
	change.Action = b.action
	if b.whole != nil && b.oldest.Revision == b.newest.Revision {
		if b.whole.Files > change.Count {
			change.Action = api.ActionMixed
		}
		change.Count = b.whole.Files
		change.IsWholeRevision = true
	}
	return change
}
