package repository

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

const (
	// Packs below smallPack bytes are merged once one class has mergeCount of them.
	smallPack  = packBytes / 8
	mergeCount = 8
	// deleteAfter is how many live bytes a collection copies into new packs before it deletes the packs that they
	// came from. It bounds the extra space that a collection needs.
	deleteAfter = 16 * packBytes
)

// packUse is the result of marking one pack. It is exact, and takes one byte per record.
type packUse struct {
	packRow
	live  []bool // by record number
	count uint32 // of live records
	bytes int64  // that the live records occupy
}

// keep marks the record at l as live.
func (u *packUse) keep(l location) {
	if !u.live[l.Number] {
		u.live[l.Number] = true
		u.count++
		u.bytes += int64(l.Length) + entryLen
	}
}

// obsolete returns the packs to replace, in the order in which to replace them. Replacing a pack means copying its
// live records into a new pack, and then deleting it.
func obsolete(packs map[packID]*packUse, o CollectOptions) (chosen []packID) {
	var small [classes][]packID
	for p, u := range packs {
		hasGarbage := u.count < u.Records
		worthCopying := o.Exhaustive || u.bytes < u.Size*2/3
		switch {
		case u.Corrupt, hasGarbage && worthCopying:
			chosen = append(chosen, p)
		case u.Size < smallPack:
			small[u.Class] = append(small[u.Class], p)
		}
	}
	if o.Full { // Smallest copy first, to make room for larger ones. Merging would free nothing.
		slices.SortFunc(chosen, func(a, b packID) int { return cmp.Compare(packs[a].bytes, packs[b].bytes) })
		return chosen
	}
	for _, group := range small {
		if len(group) >= mergeCount {
			chosen = append(chosen, group...)
		}
	}
	// Finishing one class before the next limits the number of open packs.
	slices.SortFunc(chosen, func(a, b packID) int { return int(packs[a].Class) - int(packs[b].Class) })
	return chosen
}

// errDiskFailing means that an operation stopped short because the disk could not read some data. That data is not
// treated as lost or deleted, because it may be readable later.
var errDiskFailing = errors.New("the disk cannot read data that may have no other copy; check its cable, or replace it")

// CollectOptions says how much a collection may delete.
type CollectOptions struct {
	// Cutoff decides which snapshots expire: those that a newer snapshot had replaced by this time. The other
	// snapshots stay, with the content that they need.
	Cutoff time.Time
	// FirstSeen, if set, is given the names of all snapshots, and returns when the caller first saw each. A
	// snapshot then counts as written no earlier than that. Otherwise a snapshot dated by a clock that was behind
	// would make its predecessor expire early.
	FirstSeen func(names []string) []time.Time
	// ExpireAll makes every snapshot but the newest expire.
	ExpireAll bool
	// Exhaustive leaves no unneeded object and no expired snapshot at all, however little that frees.
	Exhaustive bool
	// Full is for a repository that has no room for a new snapshot. The files to retain then need not include those
	// of the newest snapshot. Content that only this snapshot needs is deleted once Cutoff reaches the time at
	// which a collection first found it unused, or at once with ExpireAll.
	//
	// To need as little room as possible, packs that are all garbage are deleted before anything is written, and
	// the others are replaced one at a time. Collected.Holds is meaningless after such a collection.
	Full bool
	// Epoch must change whenever objects may have come back into use without a call of Reuse or Put. The repository
	// then forgets since when each object has been unused, so that the wait before its deletion starts over; see
	// unused.go.
	Epoch uint64
}

// Collected is the result of a collection.
type Collected struct {
	// Freed is in bytes.
	Freed int64
	// Snapshot is the number of the newest snapshot.
	Snapshot uint64

	kept      catalog // the snapshots that have not expired
	notedFrom uint64
	firstHeld uint64
}

// Holds reports whether old snapshots still keep content that a collection found unused. snapshot is the Snapshot
// field of that collection, which may be c or an earlier one. If the content is held, the snapshots that keep it
// expire once CollectOptions.Cutoff reaches cutoff.
func (c Collected) Holds(snapshot uint64) (cutoff time.Time, held bool) {
	snapshot = max(snapshot, c.notedFrom)
	if c.firstHeld == 0 || c.firstHeld > snapshot {
		return time.Time{}, false
	}
	for _, s := range c.kept {
		if s.created.After(cutoff) {
			cutoff = s.created
		}
		if s.number >= snapshot {
			break
		}
	}
	return cutoff, true
}

// Collect deletes expired snapshots and the content that no other snapshot needs. It also replaces the packs that
// are corrupt or more than a third garbage, and merges small packs.
//
// mark must call keep for every file to retain, from one goroutine. That includes the files for which the caller
// relies on an earlier Reuse or Put and, unless o.Full is set, the files in the newest snapshot. keep returns
// chunks.ErrMissing for an unreadable manifest. If mark returns an error, no pack is deleted.
//
// A pack is not deleted if the disk cannot read a part of it that may be needed. Collect still deletes the other
// packs, but returns an error, because the remaining pack may hold purged content that the caller expects to be
// gone.
func (r *Repository) Collect(ctx context.Context, o CollectOptions, mark func(keep func(chunks.File) error) error) (res Collected, err error) {
	err = r.write(ctx, func() error {
		if err := r.client.checkOwner(ctx); err != nil {
			return err
		}
		snapshots, err := r.client.checkHeads(ctx, r.owner)
		if err != nil {
			return err
		}
		res.Snapshot = snapshots.newest()
		if err := r.index.enterEpoch(o.Epoch, res.Snapshot); err != nil {
			return err
		}
		if res.notedFrom, err = r.index.follow(res.Snapshot, res.Snapshot); err != nil {
			return err
		}
		readErrors := r.client.readErrors.Load()
		if _, err := r.refresh(ctx); err != nil {
			return err
		}
		if err := r.client.store.Clean(ctx); err != nil { // An upload that was cut off may hold purged content.
			return err
		}
		defer func(before int64) { res.Freed = max(0, before-r.Bytes()) }(r.Bytes())
		c := collection{r: r, packs: make(map[packID]*packUse)}
		for p, row := range r.index.list() {
			c.packs[p] = &packUse{packRow: row, live: make([]bool, row.Records)}
		}
		if res.kept, err = c.expireSnapshots(ctx, snapshots, o); err != nil {
			return err
		}
		if err := mark(func(f chunks.File) error { return c.markFile(ctx, f) }); err != nil {
			return err
		}
		diskFailed := r.client.readErrors.Load() != readErrors
		if diskFailed && c.lacksManifest { // The manifest may be readable later, and could need any chunk.
			return errDiskFailing
		}
		if err := c.forgetUsed(); err != nil {
			return err
		}
		if len(res.kept) > 0 {
			rule := holdRule{CollectOptions: o, oldest: res.kept[0].number, newest: res.Snapshot, now: r.now()}
			if res.firstHeld, err = c.holdUnused(rule); err != nil {
				return err
			}
		}
		// A pack whose table of contents cannot be read might hold a needed object, unless marking has found them
		// all. Marking does not cover what only old snapshots need, so assume the worst if there are any.
		mayLackObjects := c.lacksObject || len(res.kept) > 1 || o.Full
		if diskFailed && mayLackObjects {
			c.spareUnindexed()
		}
		copyLimit := int64(deleteAfter)
		if o.Full {
			copyLimit = 0
		}
		if err := c.replace(ctx, obsolete(c.packs, o), copyLimit); err != nil {
			return err
		}
		if len(c.spared) > 0 {
			return errDiskFailing
		}
		return nil
	})
	return res, err
}

// collection is the state of one Collect call.
type collection struct {
	r     *Repository
	packs map[packID]*packUse
	buf   []byte
	// lacksObject is true if marking needed an object of which it found no intact copy. lacksManifest is true if
	// marking could not read a file's whole manifest, so that the file's chunks are unknown.
	lacksObject, lacksManifest bool
	// spared has the obsolete packs that stay because of read errors.
	spared []packID
}

// spareUnindexed keeps the packs whose tables of contents are unknown.
func (c *collection) spareUnindexed() {
	for p, u := range c.packs {
		if u.Records == 0 {
			c.spared = append(c.spared, p)
		}
	}
}

func (c *collection) markFile(ctx context.Context, f chunks.File) error {
	err := c.r.Walk(ctx, f, c.mark)
	if err != nil {
		c.lacksManifest = true
	}
	return err
}

func (c *collection) mark(o Object, _ int) error {
	l, ok, err := c.r.index.find(o)
	if ok {
		c.packs[l.Pack].keep(l)
	}
	if !ok || l.Corrupt {
		c.lacksObject = true
	}
	return err
}

// expireSnapshots deletes the snapshots that are no longer needed, and returns those that have not expired.
func (c *collection) expireSnapshots(ctx context.Context, all catalog, o CollectOptions) (catalog, error) {
	all, surplus := all.thin(c.r.owner.RecoveredAt)
	if o.FirstSeen != nil {
		all.redate(o.FirstSeen)
	}
	expired := all.expired(o.Cutoff)
	if o.ExpireAll {
		expired = max(0, len(all)-1)
	}
	readable := alwaysKept
	if o.Exhaustive {
		readable = 1
	}
	firstMarked, err := c.markNewest(ctx, all, readable)
	if err != nil {
		return nil, err
	}
	return all[expired:], c.r.client.removeSnapshots(ctx, slices.Concat(surplus, all[:min(expired, firstMarked)]))
}

// markNewest marks the metadata of the newest n readable snapshots, and returns the index of the oldest
// of them. If there are fewer, it returns 0.
func (c *collection) markNewest(ctx context.Context, all catalog, n int) (int, error) {
	for i, s := range slices.Backward(all) {
		d, err := c.r.client.readSnapshot(ctx, s)
		if errors.Is(err, ErrCorrupt) {
			continue
		}
		if err != nil {
			return 0, err
		}
		for _, chunk := range d.Snapshot.Chunks {
			if err := errors.Join(c.mark(Object{metaPrimary, chunk}, 0), c.mark(Object{metaSpare, chunk}, 0)); err != nil {
				return 0, err
			}
		}
		n--
		if n == 0 {
			return i, nil
		}
	}
	return 0, nil
}

// replace copies the live records of packs into new packs, and deletes the old packs unless they are in c.spared.
// After every copyLimit bytes, it uploads the new packs and deletes the old ones that it has finished.
func (c *collection) replace(ctx context.Context, packs []packID, copyLimit int64) error {
	if len(packs) == 0 {
		return nil
	}
	first, copied := 0, int64(0)
	for i, p := range packs {
		if err := c.copyLive(ctx, p); err != nil {
			return err
		}
		copied += c.packs[p].bytes
		classContinues := i+1 < len(packs) && c.packs[packs[i+1]].Class == c.packs[p].Class
		if classContinues && copied < copyLimit {
			continue
		}
		if err := c.r.uploader.flush(ctx); err != nil {
			return err
		}
		for _, p := range packs[first : i+1] {
			if slices.Contains(c.spared, p) {
				continue
			}
			if err := c.delete(ctx, p); err != nil {
				return err
			}
		}
		first, copied = i+1, 0
	}
	return c.r.index.sweep()
}

func (c *collection) copyLive(ctx context.Context, p packID) error {
	if c.packs[p].count == 0 {
		return nil
	}
	left := c.packs[p].count
	readErrors := c.r.client.readErrors.Load()
	intact, _, err := c.r.checkPack(ctx, p, &c.buf)
	if err != nil {
		return err
	}
	for _, e := range intact {
		l, ok, err := c.r.index.find(e.Object)
		if err != nil {
			return err
		}
		if !ok || l.Pack != p || !c.packs[p].live[l.Number] {
			continue
		}
		b := c.buf[e.offset:][:e.length]
		record, err := pack.ParseRecord(b, maxLen)
		if err != nil {
			return err
		}
		if err := c.r.uploader.add(ctx, record, b[pack.RecordHeaderLen:]); err != nil {
			return err
		}
		left--
	}
	if left > 0 && c.r.client.readErrors.Load() != readErrors {
		c.spared = append(c.spared, p)
	}
	return nil
}

// delete removes a pack from the index, and then from the backend. In this order, the index never lists a pack that
// is gone. If the removal fails, the next refresh indexes the pack again.
func (c *collection) delete(ctx context.Context, p packID) error {
	c.r.reading.Lock()
	err := c.r.index.drop(p, false)
	c.r.reading.Unlock()
	if err := errors.Join(err, failpoint.Hit("bucket/delete")); err != nil {
		return err
	}
	return c.r.client.remove(ctx, p.name())
}
