package meta

import "github.com/lockstep-sync/lockstep/meta/command"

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
