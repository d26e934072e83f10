package command

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Offer says whether a member or backup is willing to store a folder's history. The values are
// part of the stored format.
type Offer uint8

// Offers. With OfferAuto the leader decides. OfferFull makes a keeper active at once.
const (
	OfferNone Offer = 0
	OfferAuto Offer = 1
	OfferFull Offer = 2
)

// OptionCopies is the folder option that sets the number of keepers. With CopiesAuto, that follows from their records.
const (
	OptionCopies = "copies"
	CopiesAuto   = "auto"
)

// MaxMissing limits the length of Keeper.Missing.
const MaxMissing = 128

// Keeper is the record of a member or backup that stores a folder's history, or offers to.
type Keeper struct {
	// ID is a member's ID or a backup's random ID.
	ID id.Node `codec:"i"`
	// Writer is the member that maintains the record. It equals ID except for a backup.
	Writer id.Node `codec:"w"`
	// Name is set only for a backup.
	Name  string `codec:"n,omitempty"`
	Offer Offer  `codec:"o,omitempty"`
	// NoRoom is true if its disk is full.
	NoRoom bool `codec:"f,omitempty"`
	// Gone is true if it has been unavailable for so long that its copies do not count.
	Gone bool `codec:"g,omitempty"`
	// Leaving is true while the member is being removed or is detaching the folder.
	Leaving bool `codec:"l,omitempty"`
	// Active is true from assignment to resignation. An active keeper evicts nothing, whatever its offer.
	Active bool `codec:"a,omitempty"`
	// Epoch changes whenever the watermark is reset, which invalidates work in progress.
	Epoch int64 `codec:"e,omitempty"`
	// Watermark is the revision up to which the keeper holds every retained version outside Missing.
	Watermark id.Revision `codec:"r,omitempty"`
	// Missing lists, in order, the versions that could not be obtained. To stay within MaxMissing,
	// a span may include versions that the keeper does hold.
	Missing []Span `codec:"m,omitempty"`
	// Removable is true for a backup on a disk that may be unplugged. It never counts as a copy.
	Removable bool `codec:"u,omitempty"`
	// Sole is true for a backup that the user has chosen to hold the folder's only copy. The machines then merely cache it.
	Sole bool `codec:"s,omitempty"`
	Disk
}

// Disk is what a member says about the disk that would receive a folder's history. It is zero for a backup, and
// in old records.
type Disk struct {
	// DiskBytes is its approximate size, or 0 if that is unknown.
	DiskBytes int64 `codec:"ds,omitempty"`
	// Reflinks is true if history can share blocks with the folder's files.
	Reflinks bool `codec:"dr,omitempty"`
	// Costly is true if a copy of the current files takes a noticeable part of it. That is ignored for a server.
	Costly bool `codec:"dc,omitempty"`
	// Fits is true if the member asks to relieve a keeper, and has found that it has room for the history.
	Fits bool `codec:"df,omitempty"`
}

// IsBackup reports whether k describes a backup.
func (k Keeper) IsBackup() bool { return k.ID != k.Writer }

// Willing reports whether k may be chosen as a keeper.
func (k Keeper) Willing() bool { return k.Offer != OfferNone && !k.Leaving }

// Holds reports whether k holds the version at p.
func (k Keeper) Holds(p history.Position) bool {
	return p.Revision <= k.Watermark && !slices.ContainsFunc(k.Missing, func(s Span) bool { return s.Contains(p) })
}

// Complete returns the revision up to which k lacks nothing but lost versions.
func (k Keeper) Complete() id.Revision {
	for _, s := range k.Missing {
		if !s.Lost {
			return s.First.Revision - 1
		}
	}
	return k.Watermark
}

// Span is an inclusive range of a folder's versions.
type Span struct {
	First history.Position `codec:"a"`
	Last  history.Position `codec:"b"`
	// Lost is true, in Keeper.Missing, if every member has confirmed that it lacks these versions too.
	Lost bool `codec:"l,omitempty"`
}

// SpanOf returns the versions of the revisions in (after, upTo].
func SpanOf(after, upTo id.Revision) Span {
	last := entry.ID(slices.Repeat([]byte{0xff}, len(entry.ID{})))
	return Span{First: history.Position{Revision: after + 1}, Last: history.Position{Revision: upTo, ID: last}}
}

// Contains reports whether p is in s.
func (s Span) Contains(p history.Position) bool {
	return s.First.Compare(p) <= 0 && p.Compare(s.Last) <= 0
}

// KeeperOp is the operation of a KeeperCmd. The values are part of the stored format.
type KeeperOp uint8

// Keeper operations. Only a record's writer may offer, describe, advance, void or drop it.
const (
	// KeeperOffer creates the record if necessary, sets Name, Offer, NoRoom, Removable, Sole and Disk, and clears Leaving.
	KeeperOffer KeeperOp = 1
	// KeeperAdvance sets Watermark and Missing. It is refused unless Epoch is the record's.
	KeeperAdvance KeeperOp = 2
	// KeeperVoid resets the watermark to 0.
	KeeperVoid KeeperOp = 3
	// KeeperDrop deletes the record, even if no other keeper has caught up.
	KeeperDrop KeeperOp = 4
	// KeeperAssign makes a willing keeper active.
	KeeperAssign KeeperOp = 5
	// KeeperResign makes a keeper inactive. It is refused unless Replication.CanResign.
	KeeperResign KeeperOp = 6
	// KeeperLeave sets or clears Leaving.
	KeeperLeave KeeperOp = 7
	// KeeperClaim makes the proposer the writer of a backup, and resets the watermark.
	KeeperClaim KeeperOp = 8
	// KeeperGone sets or clears Gone.
	KeeperGone KeeperOp = 9
	// KeeperDescribe sets Disk. Unlike KeeperOffer, it does not interrupt a handover.
	KeeperDescribe KeeperOp = 10
)

// KeeperCmd changes a keeper record. It is proposed in the cluster lane, so that it never queues
// ahead of a folder's commits.
type KeeperCmd struct {
	Op     KeeperOp  `codec:"o"`
	Folder id.Folder `codec:"f"`
	// Keeper holds the record's ID and the fields that Op uses.
	Keeper Keeper `codec:"k"`
}

func (KeeperCmd) isCommand() {}

// A KeeperCmd is its own wire struct, and a Keeper is also its own row.
func toWireKeeperCmd(c KeeperCmd) *KeeperCmd { return &c }

func fromWireKeeperCmd(w *KeeperCmd) (KeeperCmd, error) { return *w, nil }
