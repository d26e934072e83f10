package meta

import (
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Offer says whether a member or bucket is willing to store a folder's history. The values are
// part of the stored format.
type Offer uint8

// Offers. With OfferAuto the leader decides. OfferFull makes a keeper active at once.
const (
	OfferNone Offer = 0
	OfferAuto Offer = 1
	OfferFull Offer = 2
)

// MaxMissing limits the length of Keeper.Missing.
const MaxMissing = 128

// Keeper is the record of a member or bucket that stores a folder's history, or offers to.
type Keeper struct {
	// ID is a member's ID or a bucket's random ID.
	ID id.Node `codec:"i"`
	// Writer is the member that maintains the record. It equals ID except for a bucket.
	Writer id.Node `codec:"w"`
	// Name is set only for a bucket.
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
}

// IsBucket reports whether k describes a bucket.
func (k Keeper) IsBucket() bool { return k.ID != k.Writer }

// Willing reports whether k may be chosen as a keeper.
func (k Keeper) Willing() bool { return k.Offer != OfferNone && !k.Leaving }

// Holds reports whether k holds the version at p.
func (k Keeper) Holds(p Position) bool {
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

// includes reports whether k holds all that other holds.
func (k Keeper) includes(other Keeper) bool {
	for _, s := range k.Missing {
		if s.First.Revision <= other.Watermark &&
			!slices.ContainsFunc(other.Missing, func(o Span) bool { return o.Contains(s.First) && o.Contains(s.Last) }) {
			return false
		}
	}
	return k.Watermark >= other.Watermark
}

// void resets the watermark. Using the time keeps a recreated record from repeating an epoch.
func (k *Keeper) void(now int64) {
	k.Watermark = 0
	k.Missing = nil
	k.Epoch = max(k.Epoch+1, now)
}

// KeeperOp is the operation of a KeeperCmd. The values are part of the stored format.
type KeeperOp uint8

// Keeper operations. Only a record's writer may offer, advance, void or drop it.
const (
	// KeeperOffer creates the record if necessary, sets Name, Offer and NoRoom, and clears Leaving.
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
	// KeeperClaim makes the proposer the writer of a bucket, and resets the watermark.
	KeeperClaim KeeperOp = 8
	// KeeperGone sets or clears Gone.
	KeeperGone KeeperOp = 9
)

func (op KeeperOp) writerOnly() bool {
	return op == KeeperOffer || op == KeeperAdvance || op == KeeperVoid || op == KeeperDrop
}

// KeeperCmd changes a keeper record. It is proposed in the cluster lane, so that it never queues
// ahead of a folder's commits.
type KeeperCmd struct {
	Op     KeeperOp  `codec:"o"`
	Folder id.Folder `codec:"f"`
	// Keeper holds the record's ID and the fields that Op uses.
	Keeper Keeper `codec:"k"`
}

func (KeeperCmd) kind() commandKind { return kindKeeper }

func keeperKey(f id.Folder, n id.Node) []byte { return append(folderKey(keyKeeper, f), n[:]...) }

// Keepers returns the folder's keeper records, including inactive ones, sorted by ID.
func (v *View) Keepers(f id.Folder) ([]Keeper, error) { return v.d.keepers(f) }

func (d reader) keepers(f id.Folder) (out []Keeper, err error) {
	err = d.prefix(folderKey(keyKeeper, f), func(_, b []byte) error {
		out = append(out, Keeper{})
		return unpackRow(b, &out[len(out)-1])
	})
	return out, err
}

func (t *txn) keeperCmd(e logEntry, c KeeperCmd) (Outcome, error) {
	f, exists, err := reader{t}.folder(c.Folder)
	if err != nil {
		return Outcome{}, err
	}
	_, member, err := reader{t}.node(c.Keeper.ID)
	if err != nil {
		return Outcome{}, err
	}
	r, err := reader{t}.replication(c.Folder)
	if err != nil {
		return Outcome{}, err
	}
	if !exists || f.Destroyed() {
		return refused("no such folder"), nil
	}
	k := r.Keeper(c.Keeper.ID)
	if k.ID.IsZero() && c.Op == KeeperOffer && len(r.Keepers) < 2*maxMembers {
		k = Keeper{ID: c.Keeper.ID, Writer: e.env.Node}
		k.void(e.time)
	}
	bucketWithMemberID := member && k.IsBucket()
	ownedByAuthor := k.Writer == e.env.Node && !bucketWithMemberID
	switch {
	case k.ID.IsZero():
		return refused("no such keeper"), nil
	case c.Op.writerOnly() && !ownedByAuthor:
		return refused("the keeper belongs to another node"), nil
	case c.Op == KeeperClaim && k.IsBucket() && !member:
		k.Writer = e.env.Node
		c.Op = KeeperVoid
	case c.Op == KeeperDrop:
		if err := t.announceKeeperEnd(e, ActionKeeperDrop, c.Folder, k); err != nil {
			return Outcome{}, err
		}
		t.delete(keeperKey(c.Folder, k.ID))
		return acceptedOutcome, nil
	}
	old := k
	if reason := k.apply(c.Op, c.Keeper, r, e.time); reason != "" {
		return refused("%s", reason), nil
	}
	if !k.Active {
		if err := t.announceKeeperEnd(e, ActionKeeperResign, c.Folder, old); err != nil {
			return Outcome{}, err
		}
	}
	t.set(keeperKey(c.Folder, k.ID), packRow(&k))
	return acceptedOutcome, nil
}

// apply changes k, or returns the reason why it cannot.
func (k *Keeper) apply(op KeeperOp, arg Keeper, r Replication, now int64) string {
	switch op {
	case KeeperOffer:
		named := k.IsBucket() || arg.Name != ""
		invalidName := named && id.CheckName(arg.Name) != nil
		if arg.Offer > OfferFull || invalidName {
			return "invalid offer or bucket name"
		}
		k.Name = arg.Name
		k.Offer = arg.Offer
		k.NoRoom = arg.NoRoom
		k.Leaving = false
		k.Active = k.Active || k.Offer == OfferFull
	case KeeperAdvance:
		if !k.Active || arg.Epoch != k.Epoch || arg.Watermark > r.Head || !arg.validMissing() {
			return "the watermark is outdated or invalid"
		}
		k.Watermark = arg.Watermark
		k.Missing = arg.Missing
	case KeeperVoid:
		k.void(now)
	case KeeperAssign:
		if !k.Willing() {
			return "the node does not offer to store history"
		}
		k.Active = true
	case KeeperResign:
		if !r.CanResign(k.ID) {
			return "too few other keepers have caught up"
		}
		k.Active = false
		k.void(now)
	case KeeperLeave:
		k.Leaving = arg.Leaving
	case KeeperGone:
		k.Gone = arg.Gone
	default:
		return fmt.Sprintf("unknown keeper operation %d", op)
	}
	return ""
}

func (k Keeper) validMissing() bool {
	previous := SpanOf(0, 0).Last
	for _, s := range k.Missing {
		if s.First.Compare(previous) <= 0 || s.Last.Compare(s.First) < 0 {
			return false
		}
		previous = s.Last
	}
	return len(k.Missing) <= MaxMissing && previous.Revision <= k.Watermark
}

// dropKeepers deletes the records that member n writes.
func (t *txn) dropKeepers(n id.Node) error {
	return reader{t}.prefix([]byte{keyKeeper}, func(key, b []byte) error {
		var k Keeper
		err := unpackRow(b, &k)
		if k.Writer == n {
			t.delete(key)
		}
		return err
	})
}
