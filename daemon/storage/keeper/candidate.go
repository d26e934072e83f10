package keeper

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// A machine becomes costly when a folder's files exceed costlyPercent of its disk, and stays so until
	// they are down to cheapPercent.
	costlyPercent = 2
	cheapPercent  = 1
	// retestInterval is the minimum time between tests of whether a history fits, each of which reads all of it.
	retestInterval = 10 * time.Minute
)

// situation is what this machine's offer for a folder depends on.
type situation struct {
	self        id.Node
	replication meta.Replication
	// configured is the offer that follows from the folder's local settings.
	configured command.Offer
	synced     bool
	reflinks   bool
	// noRoom is true if the keeper has run out of space. Its record may not say so yet.
	noRoom bool
	// fileBytes is the size of the folder's current files.
	fileBytes int64
	// disk receives the history now.
	disk chunks.Capacity
	// folderDisk, unless it is nil, measures the disk of the synced directory, which can take over.
	folderDisk func() chunks.Capacity
}

// candidate decides what this machine offers for one folder. Like a job, it does no I/O and reads no clock.
// Its fields describe the last test of whether the history fits.
type candidate struct {
	fits   bool
	tested time.Time // zero if there is no result
	synced bool
	head   id.Revision
	room   int64
}

// offer returns what the machine's record should say. fitsIn reports whether the history that the machine lacks
// fits in the given number of bytes.
func (c *candidate) offer(s situation, now time.Time, fitsIn func(int64) bool) (command.Offer, command.Disk) {
	r := s.replication
	record := r.Keeper(s.self)
	volunteers := r.IsServer(s.self) && !s.synced
	if s.configured == command.OfferNone && !volunteers {
		*c = candidate{}
		return command.OfferNone, command.Disk{}
	}

	disk := describeDisk(s, record.Disk)
	keeping := record.Active && record.Offer != command.OfferNone
	switch {
	case s.noRoom: // That outweighs any estimate.
		*c = candidate{tested: now, synced: s.synced}
	case keeping: // The test is only for starting. Its own progress would make a keeper fail it.
		*c = candidate{}
	case r.IsServer(s.self), !disk.Costly && hasCostlyKeeper(r):
		c.retest(s, now, fitsIn)
	default: // It would relieve nobody.
		*c = candidate{}
	}
	disk.Fits = c.fits
	if !volunteers {
		return s.configured, disk
	}

	// Nobody has asked for the folder on this machine, so it does not stay full once others have the history.
	givesUp := s.noRoom && r.CanResign(s.self)
	carriesOn := keeping && !givesUp
	if carriesOn || c.fits {
		return command.OfferAuto, disk
	}
	return command.OfferNone, command.Disk{}
}

// retest tests whether the history fits, unless the last result is recent or still holds.
func (c *candidate) retest(s situation, now time.Time, fitsIn func(int64) bool) {
	room := s.room()
	hasResult := !c.tested.IsZero() && c.synced == s.synced
	recent := now.Sub(c.tested) < retestInterval
	unchanged := c.head == s.replication.Head && isAbout(room, c.room)
	usable := recent || unchanged
	if hasResult && usable {
		return
	}
	fits := room > 0 && fitsIn(room)
	*c = candidate{fits: fits, tested: now, synced: s.synced, head: s.replication.Head, room: room}
}

// room returns how many bytes of history the machine may set out to fetch. That is well below what it can store,
// so one that has filled up does not start again just because it has evicted what it had.
func (s situation) room() int64 {
	limit := s.disk.Storable()
	if s.folderDisk != nil {
		limit = max(limit, s.folderDisk().Storable())
	}
	room := limit / 4 * 3
	if !s.synced {
		return min(room, s.disk.Free/2)
	}
	return room
}

// describeDisk returns all of a command.Disk but Fits. It departs from the former one only by a margin.
func describeDisk(s situation, former command.Disk) command.Disk {
	disk := command.Disk{DiskBytes: s.disk.Total, Reflinks: s.reflinks}
	if s.disk.Total == 0 || isAbout(s.disk.Total, former.DiskBytes) { // On ZFS, the size changes all the time.
		disk.DiskBytes = former.DiskBytes
	}
	limit := disk.DiskBytes / 100 * costlyPercent
	if former.Costly {
		limit = disk.DiskBytes / 100 * cheapPercent
	}
	disk.Costly = !s.reflinks && disk.DiskBytes > 0 && s.fileBytes > limit
	return disk
}

// isAbout reports whether a is within an eighth of b.
func isAbout(a, b int64) bool { return max(a-b, b-a) <= b/8 }

func hasCostlyKeeper(r meta.Replication) bool {
	return slices.ContainsFunc(r.Keepers, func(k command.Keeper) bool { return k.Active && r.IsCostly(k) })
}
