package meta

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Temporary names for what has moved to package command.
type (
	Body           = command.Body
	Command        = command.Command
	Origin         = command.Origin
	CommitCmd      = command.CommitCmd
	ConflictKind   = command.ConflictKind
	Keep           = command.Keep
	ResolveCmd     = command.ResolveCmd
	FolderOp       = command.FolderOp
	FolderCmd      = command.FolderCmd
	Base           = command.Base
	RollbackCmd    = command.RollbackCmd
	TagCmd         = command.TagCmd
	RevisionRange  = command.RevisionRange
	PruneCmd       = command.PruneCmd
	PurgeCmd       = command.PurgeCmd
	Offer          = command.Offer
	Keeper         = command.Keeper
	Span           = command.Span
	KeeperOp       = command.KeeperOp
	KeeperCmd      = command.KeeperCmd
	Role           = command.Role
	NodeRecord     = command.NodeRecord
	Session        = command.Session
	NodeOp         = command.NodeOp
	NodeCmd        = command.NodeCmd
	InviteOp       = command.InviteOp
	InviteCmd      = command.InviteCmd
	ClusterCmd     = command.ClusterCmd
	RecoverCmd     = command.RecoverCmd
	MirrorCmd      = command.MirrorCmd
	MirrorPage     = command.MirrorPage
	MirrorConflict = command.MirrorConflict
	CommitID       = command.CommitID
	ShareID        = command.ShareID
	ShareKind      = command.ShareKind
	ShareOp        = command.ShareOp
	ShareFields    = command.ShareFields
	ShareCmd       = command.ShareCmd
	GuestCommitCmd = command.GuestCommitCmd
)

// Temporary names for what has moved to package command.
const (
	MaxCommand           = command.MaxCommand
	MaxPart              = command.MaxPart
	MaxParts             = command.MaxParts
	MaxMessage           = command.MaxMessage
	MaxChanges           = command.MaxChanges
	MaxChangeBytes       = command.MaxChangeBytes
	OriginEdit           = command.OriginEdit
	OriginRollback       = command.OriginRollback
	OriginResolve        = command.OriginResolve
	OriginMerge          = command.OriginMerge
	OriginImport         = command.OriginImport
	OriginForget         = command.OriginForget
	OriginTransaction    = command.OriginTransaction
	OriginUndo           = command.OriginUndo
	ConflictEditEdit     = command.ConflictEditEdit
	ConflictEditDelete   = command.ConflictEditDelete
	ConflictCreateCreate = command.ConflictCreateCreate
	ConflictRenameRename = command.ConflictRenameRename
	ConflictKinds        = command.ConflictKinds
	KeepWinner           = command.KeepWinner
	KeepLoser            = command.KeepLoser
	KeepBoth             = command.KeepBoth
	KeepWith             = command.KeepWith
	KeepMerged           = command.KeepMerged
	FolderCreate         = command.FolderCreate
	FolderRemove         = command.FolderRemove
	FolderSet            = command.FolderSet
	FolderRestore        = command.FolderRestore
	FolderDestroy        = command.FolderDestroy
	MaxPurge             = command.MaxPurge
	MaxMissing           = command.MaxMissing
	OfferNone            = command.OfferNone
	OfferAuto            = command.OfferAuto
	OfferFull            = command.OfferFull
	KeeperOffer          = command.KeeperOffer
	KeeperAdvance        = command.KeeperAdvance
	KeeperVoid           = command.KeeperVoid
	KeeperDrop           = command.KeeperDrop
	KeeperAssign         = command.KeeperAssign
	KeeperResign         = command.KeeperResign
	KeeperLeave          = command.KeeperLeave
	KeeperClaim          = command.KeeperClaim
	KeeperGone           = command.KeeperGone
	RoleAuto             = command.RoleAuto
	RoleVoter            = command.RoleVoter
	RoleLearner          = command.RoleLearner
	NodeAdmit            = command.NodeAdmit
	NodeUpdate           = command.NodeUpdate
	NodeRemove           = command.NodeRemove
	NodeReplace          = command.NodeReplace
	NodeSetRole          = command.NodeSetRole
	NodeAdmitCopy        = command.NodeAdmitCopy
	InviteAdd            = command.InviteAdd
	InviteRevoke         = command.InviteRevoke
	MaxMirrorPages       = command.MaxMirrorPages
	MaxPageRecords       = command.MaxPageRecords
	MaxMirrorConflicts   = command.MaxMirrorConflicts
	ShareWithGuest       = command.ShareWithGuest
	ShareLogin           = command.ShareLogin
	ShareLink            = command.ShareLink
	ShareAdd             = command.ShareAdd
	ShareAccept          = command.ShareAccept
	ShareSet             = command.ShareSet
	ShareRevoke          = command.ShareRevoke
	ShareSalt            = command.ShareSalt
	SetWrite             = command.SetWrite
	SetQuota             = command.SetQuota
	SetExpires           = command.SetExpires
	SetAllowHooks        = command.SetAllowHooks
)

// Temporary names for what has moved to package command.
var (
	EncodeCommand = command.Encode
	ErrTooLarge   = command.ErrTooLarge
	UnmarshalBody = command.UnmarshalBody
	ChangeSize    = command.ChangeSize
	Edits         = command.Edits
	SpanOf        = command.SpanOf
)

// Nodes is temporary.
func (v *View) Nodes() ([]command.NodeRecord, error) {
	return v.Members().All()
}

// Node is temporary.
func (v *View) Node(n id.Node) (command.NodeRecord, bool, error) {
	return v.Members().Get(n)
}

// LostNodes is temporary.
func (v *View) LostNodes() (out []command.NodeRecord, err error) {
	return v.Members().Lost()
}

// SameNode is temporary.
func (v *View) SameNode(n, author id.Node) (bool, error) {
	return v.Members().SameNode(n, author)
}

// Invites is temporary.
func (v *View) Invites() ([]Invite, error) {
	return v.Members().Invites()
}

// Invite is temporary.
func (v *View) Invite(h id.Digest) (Invite, bool, error) {
	return v.Members().Invite(h)
}

// HasStarted is temporary.
func (v *View) HasStarted(n id.Node) (bool, error) {
	return v.Members().HasStarted(n)
}

// MemberNames is temporary.
func (v *View) MemberNames() (map[id.Node]string, error) {
	return v.Members().Names()
}

// FormerNodes is temporary.
func (v *View) FormerNodes() (map[id.Node]bool, error) {
	return v.Members().Former()
}

// KnowsKey is temporary.
func (v *View) KnowsKey(n id.Node) (bool, error) {
	return v.Members().KnowsKey(n)
}

// Uninvited is temporary.
func (v *View) Uninvited() (out []Uninvited, err error) {
	return v.Members().Uninvited()
}

// Admissions is temporary.
func (v *View) Admissions() ([]Admission, error) {
	return v.Members().Admissions()
}

// Removal is temporary.
func (v *View) Removal(n id.Node) (Removal, bool, error) {
	return v.Members().Removal(n)
}

// Share is temporary.
func (v *View) Share(i command.ShareID) (Share, bool, error) {
	return v.Shares().Get(i)
}

// ShareOfGuest is temporary.
func (v *View) ShareOfGuest(n id.Node) (Share, bool, error) {
	return v.Shares().OfGuest(n)
}

// ShareOfInvitation is temporary.
func (v *View) ShareOfInvitation(h id.Digest) (Share, bool, error) {
	return v.Shares().OfInvitation(h)
}

// ShareOfSecret is temporary.
func (v *View) ShareOfSecret(kind command.ShareKind, h id.Digest) (Share, bool, error) {
	return v.Shares().OfSecret(kind, h)
}

// IsGuest is temporary.
func (v *View) IsGuest(n id.Node) (bool, error) {
	return v.Shares().IsGuest(n)
}

// LinkedRevisions is temporary.
func (v *View) LinkedRevisions(f id.Folder, now time.Time) ([]id.Revision, error) {
	return v.Shares().LinkedRevisions(f, now)
}

// RevisionsBeforeGuests is temporary.
func (v *View) RevisionsBeforeGuests(f id.Folder, now time.Time) ([]id.Revision, error) {
	return v.Shares().RevisionsBeforeGuests(f, now)
}

// Authored is temporary.
func (v *View) Authored(s Share, x history.Record) (bool, error) {
	return v.Shares().Authored(s, x)
}

// HasGuestSave is temporary.
func (v *View) HasGuestSave(s Share, save [16]byte) (bool, error) {
	return v.Shares().HasGuestSave(s, save)
}

// VisibleVersions is temporary.
func (v *View) VisibleVersions(s Share) *VersionFinder {
	return s.VisibleVersions(v.In(s.Folder).Entries())
}

// Replication is temporary.
func (v *View) Replication(f id.Folder) (Replication, error) {
	return v.Keepers(f).Replication()
}

// Head is temporary.
func (v *View) Head(f id.Folder) (Commit, error) {
	return v.In(f).Head()
}

// Commit is temporary.
func (v *View) Commit(f id.Folder, r id.Revision) (Commit, bool, error) {
	return v.In(f).Commit(r)
}

// Commits is temporary.
func (v *View) Commits(f id.Folder, newest, oldest id.Revision, fn func(Commit) error) error {
	return v.In(f).Commits(newest, oldest, fn)
}

// Totals is temporary.
func (v *View) Totals(f id.Folder) (Totals, error) {
	return v.In(f).Totals()
}

// OpenConflicts is temporary.
func (v *View) OpenConflicts(f id.Folder) (int, error) {
	return v.In(f).OpenConflicts()
}

// Tags is temporary.
func (v *View) Tags(f id.Folder) (out []Tag, err error) {
	return v.In(f).Tags()
}

// Tag is temporary.
func (v *View) Tag(f id.Folder, name string) (Tag, bool, error) {
	return v.In(f).Tag(name)
}

// ConflictsDigest is temporary.
func (v *View) ConflictsDigest(f id.Folder) (id.Digest, error) {
	return v.In(f).ConflictsDigest()
}

// OpenConflictRecords is temporary.
func (v *View) OpenConflictRecords(f id.Folder) ([]Conflict, error) {
	return v.In(f).OpenConflictRecords()
}

// PurgedBy is temporary.
func (v *View) PurgedBy(f id.Folder, p Purge, fn func(history.Record)) error {
	return v.In(f).PurgedBy(p, fn)
}

// Conflicts is temporary.
func (v *View) Conflicts(f id.Folder, fn func(Conflict) error) (err error) {
	return v.In(f).Conflicts(fn)
}

// Conflict is temporary.
func (v *View) Conflict(f id.Folder, n uint64) (Conflict, bool, error) {
	return v.In(f).Conflict(n)
}

// Contents is temporary.
func (v *View) Contents(f id.Folder, after, upTo id.Revision, fn func(Content) error) error {
	return v.In(f).Contents(after, upTo, fn)
}

// ContentsIn is temporary.
func (v *View) ContentsIn(f id.Folder, s command.Span, fn func(Content) error) error {
	return v.In(f).ContentsIn(s, fn)
}

// EachContent is temporary.
func (v *View) EachContent(f id.Folder, fn func(Content) error) error {
	return v.In(f).EachContent(fn)
}

// ProtectedRevisions is temporary.
func (v *View) ProtectedRevisions(f id.Folder) ([]id.Revision, error) {
	return v.In(f).ProtectedRevisions()
}

// Unswept is temporary.
func (v *View) Unswept(f id.Folder, limit uint64) (until Position, ok bool, err error) {
	return v.In(f).Unswept(limit)
}

// PrunedRanges is temporary.
func (v *View) PrunedRanges(f id.Folder) ([]command.RevisionRange, error) {
	return v.In(f).PrunedRanges()
}

// Retained is temporary.
func (v *View) Retained(f id.Folder, r id.Revision) (ok bool, before, after id.Revision, err error) {
	return v.In(f).Retained(r)
}

// Purges is temporary.
func (v *View) Purges(f id.Folder) (out []Purge, err error) {
	return v.In(f).Purges()
}

// PlanPurge is temporary.
func (v *View) PlanPurge(f id.Folder, root id.Path) (PurgePlan, error) {
	return v.In(f).PlanPurge(root)
}

// MirrorCursor is temporary.
func (v *View) MirrorCursor(f id.Folder) (command.Base, error) {
	return v.In(f).MirrorCursor()
}

// MirrorSource is temporary.
func (v *View) MirrorSource(f id.Folder, content id.Digest) (entry.ID, entry.VersionID, bool, error) {
	return v.In(f).MirrorSource(content)
}

// Entries is temporary.
func (v *View) Entries(f id.Folder) *history.Tree {
	return v.In(f).Entries()
}

// At is temporary.
func (v *View) At(f id.Folder, p id.Path, r id.Revision) (Version, bool, error) {
	return v.In(f).At(p, r)
}

// Paths is temporary.
func (v *View) Paths(f id.Folder) (*Paths, error) {
	return v.In(f).Paths()
}

// PathOf is temporary.
func (v *View) PathOf(f id.Folder, p Position) (id.Path, error) {
	return v.In(f).PathOf(p)
}

// PathAt is temporary.
func (v *View) PathAt(f id.Folder, p id.Path, oldRev, newRev id.Revision) (before id.Path, err error) {
	return v.In(f).PathAt(p, oldRev, newRev)
}

// Tree is temporary.
func (v *View) Tree(f id.Folder, root id.Path, r id.Revision, fn func(Version) error) error {
	return v.In(f).Tree(root, r, fn)
}

// List is temporary.
func (v *View) List(f id.Folder, in ListRange, r id.Revision, fn func(Version) error) error {
	return v.In(f).List(in, r, fn)
}

// History is temporary.
func (v *View) History(f id.Folder, p id.Path, fn func(Version) error) error {
	return v.In(f).History(p, fn)
}

// HistoryUpTo is temporary.
func (v *View) HistoryUpTo(f id.Folder, p id.Path, newest id.Revision, fn func(Version) error) error {
	return v.In(f).HistoryUpTo(p, newest, fn)
}

// Lineage is temporary.
func (v *View) Lineage(
	f id.Folder, p id.Path, isSave func(id.Revision) bool, fn func(p id.Path, newest, oldest id.Revision) error,
) error {
	return v.In(f).Lineage(p, isSave, fn)
}

// Log is temporary.
func (v *View) Log(f id.Folder, root id.Path, newest, oldest id.Revision, group int, fn func(before, after Version) error) error {
	return v.In(f).Log(root, newest, oldest, group, fn)
}

// Versions is temporary.
func (v *View) Versions(f id.Folder, root id.Path, newest, oldest id.Revision, fn func(Version) error) error {
	return v.In(f).Versions(root, newest, oldest, fn)
}

// Changes is temporary.
func (v *View) Changes(f id.Folder, r id.Revision, fn func(Version) error) error {
	return v.In(f).Changes(r, fn)
}

// Compare is temporary.
func (v *View) Compare(f id.Folder, root id.Path, oldRev, newRev id.Revision, fn func(before, after Version) error) error {
	return v.In(f).Compare(root, oldRev, newRev, fn)
}

// Diff is temporary.
func (v *View) Diff(f id.Folder, root id.Path, oldRev, newRev id.Revision, fn func(before, after Version) error) error {
	return v.In(f).Diff(root, oldRev, newRev, fn)
}

// HasCommit is temporary.
func (v *View) HasCommit(f id.Folder, c command.CommitID) (bool, error) {
	return v.In(f).HasCommit(c)
}

// LateRevisions is temporary.
func (v *View) LateRevisions(f id.Folder, after id.Revision) (out []id.Revision, err error) {
	return v.In(f).LateRevisions(after)
}

// CheckChain is temporary.
func (v *View) CheckChain(f id.Folder, from id.Revision, fn func(ChainCheck) error) error {
	return v.In(f).CheckChain(from, fn)
}

// Queued is temporary.
func (v *View) Queued(f id.Folder) []Commit {
	return v.In(f).Queued()
}

// CommitsBetween is temporary.
func (v *View) CommitsBetween(f id.Folder, newest, oldest id.Revision, since, until time.Time, fn func(Commit) error) error {
	return v.In(f).CommitsBetween(newest, oldest, since, until, fn)
}

// RevisionAt is temporary.
func (v *View) RevisionAt(f id.Folder, t time.Time) (r id.Revision, later []id.Revision, err error) {
	return v.In(f).Times().RevisionAt(t)
}

// NewestUntil is temporary.
func (v *View) NewestUntil(f id.Folder, t time.Time) (id.Revision, error) {
	return v.In(f).Times().NewestUntil(t)
}

// NewestSaved is temporary.
func (v *View) NewestSaved(f id.Folder, t time.Time) (id.Revision, error) {
	return v.In(f).Times().NewestSaved(t)
}

// OldestSince is temporary.
func (v *View) OldestSince(f id.Folder, t time.Time) (id.Revision, error) {
	return v.In(f).Times().OldestSince(t)
}

// Sides is temporary.
func (v *View) Sides(x Conflict) (Sides, error) {
	return v.In(x.Folder).Sides(x)
}

// OriginalSides is temporary.
func (v *View) OriginalSides(x Conflict) (winner, loser Version, err error) {
	return v.In(x.Folder).OriginalSides(x)
}
