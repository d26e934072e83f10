package meta

import (
	"math"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

const (
	// GuestChangeOverhead is the usage in bytes that each change of a save costs, apart from its content. It pays
	// for the change's record, and for the disk block that a directory or the last bytes of a file take.
	// Proposers put it into GuestCommitCmd.Charge. No rule reads it, so it can change without a new level.
	GuestChangeOverhead = leastChangeOverhead + 4096
	// leastChangeOverhead is the part that the state machine insists on. Existing logs have saves that paid no more.
	leastChangeOverhead = 1024
)

// Values of Outcome.Reason for a GuestCommitCmd, besides ReasonShareEnded. Any other reason means that
// the save is malformed, and must not be passed to the guest.
const (
	ReasonReadOnly  = "the share is read-only"
	ReasonOverQuota = "the share's quota is used up"
	// ReasonForbidden means that the save fails GuestPaths or MakesSidecar, or is beyond Share.Root or
	// Share.UploadOnly. Outcome.Detail is the path or empty. A guest may know it, but a login or link may not.
	ReasonForbidden = "a guest may not change this path"
	// ReasonNotVisible means that the save needs an entry or content that the guest cannot see, or that is gone.
	ReasonNotVisible = "the guest cannot see this version"
)

// Modes of what a guest creates, and the bits that its content never gets: execute, setuid, setgid and sticky.
const (
	guestFileMode  = 0o644
	guestDirMode   = 0o755
	executableBits = 0o7111
)

// Limits on the work for one save.
const (
	// maxGuestLookback is the number of versions to read. It is divided among the changes. A VersionFinder has as many.
	maxGuestLookback = 1 << 18
	// maxGuestSteps is far above the need of an honest save: one for each change and each of their ancestors.
	maxGuestSteps = 16 * command.MaxChanges
)

func (w shareWriter) guestCommit(e logEntry, cmd command.GuestCommitCmd) (Outcome, error) {
	s, ok, err := w.txn.shares().AsUsedBy(cmd.Share, cmd.Guest)
	if err != nil {
		return Outcome{}, err
	}
	if !ok {
		return refused(ReasonShareEnded), nil
	}
	header := Commit{
		Folder: s.Folder, Origin: command.OriginEdit, Carrier: e.env.Node, ID: scopeToShare(s.ID, saveDomain, cmd.Save),
		Move: cmd.Move,
	}
	_, known, err := w.txn.Get(commitIDKey(s.Folder, header.ID))
	overhead := int64(max(len(cmd.Changes), 1)) * leastChangeOverhead
	charge := max(cmd.Charge, overhead)
	switch {
	case err != nil:
		return Outcome{}, err
	case known:
		return Outcome{Kind: Unchanged}, nil
	case s.State(e.timestamp()) != ShareActive:
		return refused(ReasonShareEnded), nil
	}

	e.env = Envelope{Node: s.Guest, Lane: s.Folder}
	paths := s.Paths()
	if cmd.PersonalNames {
		paths = s.PathsAt(level.PersonalNames)
	}
	paths.beforeNameChecks = !cmd.CheckNames
	paths.beforePathChecks = !cmd.CheckPaths
	rights := Rights{Share: s, Paths: paths, Shares: w.txn.shares()}
	if _, refusal := rights.decide(nil, nil, charge); refusal.Lacks != 0 {
		return refused("%s", refusal.reason()), nil
	}
	var save guestSave
	out, err := w.revisions.runCommit(e, header, func(c *commit) error {
		lookback := maxGuestLookback / max(len(cmd.Changes), 256)
		tree := &guestTree{Tree: c.base, share: s, lookback: lookback}
		save = guestSave{c: c, tree: tree, rights: rights, least: overhead}
		return save.apply(cmd.Changes)
	})
	if err != nil || out.Kind == Refused {
		out.Detail = wire.BytesOrNil(save.forbidden)
		return out, err
	}
	charge = max(charge, save.least)
	w.txn.set(commitIDKey(s.Folder, header.ID), []byte{})
	w.txn.set(shareKey(keyUsage, s.ID), packRow(&rowUsage{Used: s.Used + min(charge, math.MaxInt64-s.Used)}))
	if out.Revision != 0 {
		w.txn.set(guestRevisionKey(s.Folder, e.timestamp(), out.Revision), []byte{})
	}
	return out, nil
}

// guestSave applies one GuestCommitCmd. It completes the changes, runs the ordinary rules on what the guest
// can see, and then judges their result, so it does not matter by which route a change has its effect.
type guestSave struct {
	c      *commit
	tree   *guestTree
	rights Rights
	// available has the content that the guest has supplied, or has shown that it can read.
	available map[entry.Content]bool
	// targets has the entries that the changes so far will be merged with.
	targets map[entry.ID]bool
	// based has the changes whose old content is visible. Only they can give a conflict a base.
	based     []entry.Change
	forbidden id.Path
	// least is the lowest possible charge: the overhead, and the growth of each file.
	least int64
}

func (g *guestSave) apply(proposed []entry.Change) error {
	c := g.c
	g.available = map[entry.Content]bool{}
	g.targets = map[entry.ID]bool{}
	changes := slices.Clone(proposed)
	for i := range changes {
		if err := g.complete(&changes[i]); err != nil {
			return err
		}
	}
	result, err := rules.Apply(g.tree, rules.Commit{
		Changes: changes, Author: g.tree.share.Name, Revision: c.header.Revision, KeepLastEdit: true,
		HideCopies: c.folder.Options[optionConflicts] == conflictsHistory, MaxSteps: maxGuestSteps,
	})
	if g.tree.trespassed {
		return refusalError(ReasonNotVisible)
	}
	if err != nil {
		return err
	}
	var refusal SaveRefusal
	if result.Versions, refusal = g.rights.decide(c.base, result.Versions, g.least); refusal.Lacks != 0 {
		g.forbidden = refusal.detail
		return refusalError(refusal.reason())
	}
	for i := range result.Versions {
		if err := g.checkValue(&result.Versions[i]); err != nil {
			return err
		}
	}
	g.chargeGrowth(result.Versions)
	if !g.tree.share.affords(g.least) {
		return refusalError(ReasonOverQuota)
	}
	if err := g.checkLimit(result.Versions); err != nil {
		return err
	}
	for i, alias := range result.Aliases {
		result.Aliases[i].Version = scopeToShare(g.tree.share.ID, aliasDomain, alias.Version)
	}
	c.conflicts.reported = g.withoutRevivals(result.Conflicts, changes)
	c.conflicts.changes = g.based
	c.proposed = changes
	g.markProtected(result.Versions)
	return c.write(result)
}

// markProtected marks the entries that have passed Rights only because they will be withheld.
func (g *guestSave) markProtected(versions []entry.Version) {
	if !g.rights.Paths.own {
		return
	}
	for _, v := range versions {
		if !g.rights.Paths.mayName(v.Name, v.Kind) && g.rights.Paths.mayWithhold(g.c.base, v.ID) {
			g.c.mark(v.ID)
		}
	}
}

// withoutRevivals leaves out the conflicts of changes that are based on a deletion, and so mean to take it back.
// Other kinds of share keep them, because the saves in old logs must keep their effect.
func (g *guestSave) withoutRevivals(conflicts []rules.Conflict, changes []entry.Change) []rules.Conflict {
	share := g.tree.share
	isDirectoryLogin := share.Kind == command.ShareLogin && share.Root != entry.Root
	if !share.Kind.SeesHistory() && !isDirectoryLogin {
		return conflicts
	}
	revived := make(map[entry.ID]bool)
	for _, change := range changes {
		head := g.c.base.Head(change.ID)
		revived[change.ID] = head.State == entry.Deleted && head.Version == change.Base
	}
	return slices.DeleteFunc(conflicts, func(x rules.Conflict) bool {
		return x.Kind == rules.DeleteConflict && revived[x.ID]
	})
}

// chargeGrowth adds the growth of each file to g.least. A login's rename over a file deletes one entry and
// edits another. That costs nothing, because the folder does not grow.
func (g *guestSave) chargeGrowth(versions []entry.Version) {
	kind := g.tree.share.Kind
	usesDrive := kind == command.ShareLogin || kind.SeesHistory()
	deleted := make(map[entry.Content]int)
	for _, v := range versions {
		old := g.c.base.Head(v.ID)
		if usesDrive && old.IsLive() && !v.IsLive() {
			deleted[old.Content]++
		}
	}
	for _, v := range versions {
		if v.IsLive() && deleted[v.Content] > 0 {
			deleted[v.Content]--
			continue
		}
		growth := liveSize(v) - liveSize(g.c.base.Head(v.ID))
		g.least += min(max(0, growth), math.MaxInt64-g.least)
	}
}

// checkLimit refuses versions that would make a person's own folder larger than its limit. A save that does not make
// the folder grow always passes, so that the person can make room.
func (g *guestSave) checkLimit(versions []entry.Version) error {
	room, isLimited, err := g.c.t.shares().RoomInFolder(g.tree.share)
	if err != nil || !isLimited {
		return err
	}
	var added, removed int64
	for _, v := range versions {
		added += min(liveSize(v), math.MaxInt64-added)
		removed += min(liveSize(g.c.base.Head(v.ID)), math.MaxInt64-removed)
	}
	if added-removed > room {
		return refusalError(ReasonOverQuota)
	}
	return nil
}

func liveSize(v entry.Version) int64 {
	if !v.IsLive() {
		return 0
	}
	return v.Size
}

// complete fills in what a guest does not know, so that the rules see an ordinary change.
func (g *guestSave) complete(change *entry.Change) error {
	if change.Old.Kind == entry.Symlink || change.New.Kind == entry.Symlink {
		return refusalError(ReasonForbidden)
	}
	if err := change.Check(); err != nil {
		return refusef("%v", err)
	}
	if _, taken := g.c.base.Alias(change.Version); taken { // A member's edit of the new version would go astray.
		return refusef("version %s exists", change.Version)
	}
	change.Saved = entry.TimeOf(g.c.header.Time)
	change.HideCopy = false

	head := g.target(change)
	if head.State != 0 && !entry.OnlyDirTime(change.Old, change.New) {
		if g.targets[head.ID] { // The value between the two changes would escape checkValue.
			return refusef("entry %s is changed twice", head.ID)
		}
		g.targets[head.ID] = true
	}
	attributes := head.Attributes
	if !head.Exists() {
		attributes.Mode = guestFileMode
		if change.New.Kind == entry.Dir {
			attributes.Mode = guestDirMode
		}
	}
	for _, value := range []*entry.Entry{&change.Old, &change.New} {
		if value.Exists() {
			value.Attributes = value.With(entry.Mode|entry.Owner|entry.Xattrs, attributes)
		}
	}
	g.completeContent(change, head.ID)
	return nil
}

// target returns the head of the entry that the rules will merge a change with.
func (g *guestSave) target(change *entry.Change) entry.Version {
	i := change.ID
	if alias, ok := g.tree.Alias(change.Base); ok && change.Old.Exists() {
		i = alias.ID
	}
	head := g.tree.Head(i)
	if head.State == entry.Redirected {
		return g.tree.Head(head.Redirect)
	}
	return head
}

// completeContent looks for the old content by its hash, because Base may be pruned or may never have been stored.
func (g *guestSave) completeContent(change *entry.Change, target entry.ID) {
	keeps := change.New.SameContent(change.Old)
	if !keeps && change.New.Exists() {
		g.available[change.New.Content] = true
	}
	if !change.Old.Exists() {
		return
	}
	change.Old.Manifest = id.Digest{}
	visible := false
	for x := range g.tree.records(target) {
		if !x.SameContent(change.Old) {
			continue
		}
		visible = true
		change.Old.Content = x.Content
		if isReadable(x) && !x.Purged {
			g.available[x.Content] = true
			break
		}
	}
	if keeps {
		change.New.Content = change.Old.Content
	}
	if visible {
		g.based = append(g.based, *change)
	}
}

// checkValue refuses a version with content that the guest only claims to have, or with a name that is
// in use. It also keeps new content from being executable.
func (g *guestSave) checkValue(v *entry.Version) error {
	old := g.c.base.Head(v.ID)
	if setsOnlyDirTime(old, *v) {
		return nil
	}
	if _, used := g.tree.find(v.ID, func(x history.Record) bool { return x.Version.Version == v.Version }); used {
		return refusef("version %s exists", v.Version)
	}
	if v.Kind != entry.File {
		return nil
	}
	keeps := old.Exists() && old.Content == v.Content
	if !keeps {
		v.Mode &^= executableBits
	}
	switch {
	case keeps && old.IsLive(), g.available[v.Content]:
		return nil
	case keeps && v.State == entry.Deleted, keeps && g.c.base.CanUndelete(v.ID):
		return nil
	}
	return refusalError(ReasonNotVisible)
}
