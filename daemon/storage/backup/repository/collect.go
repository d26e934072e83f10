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
	// Packs below smallPack bytes are merged once there are mergeCount of one class.
	smallPack  = packBytes / 8
	mergeCount = 8
	// deleteAfter is how many live bytes a collection copies before it deletes their old packs.
	deleteAfter = 16 * packBytes
)

// packUse is the result of marking one pack. It is exact, and takes one byte per record.
type packUse struct {
	packRow
	live  []bool // by record number
	count uint32 // of live records
	bytes int64  // that they occupy
}

// keep marks the record at l as live.
func (u *packUse) keep(l location) {
	if !u.live[l.Number] {
		u.live[l.Number] = true
		u.count++
		u.bytes += int64(l.Length) + entryLen
	}
}

// obsolete chooses the packs to delete after their live records have been copied, in the order in which to do that.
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
	if o.Full { // Each deletion makes room for a larger copy. Merging small packs would free nothing.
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

// errDiskFailing means that a collection is incomplete, because what a disk cannot read now may be readable later.
var errDiskFailing = errors.New("the disk cannot read data that may have no other copy; check its cable, or replace it")

// CollectOptions says how much a collection may delete.
type CollectOptions struct {
	// Cutoff makes the snapshots expire that had a successor by then. The others keep what they need.
	Cutoff time.Time
	// FirstSeen, if set, is given the names of all snapshots, and returns when the caller first saw each.
	// A snapshot counts as written no earlier, because the clock that dated it may have been behind.
	FirstSeen func(names []string) []time.Time
	// ExpireAll makes every snapshot but the newest expire.
	ExpireAll bool
	// Exhaustive leaves no unneeded object and no expired snapshot at all, however little that frees.
	Exhaustive bool
	// Full is for a bucket that has no room for a new snapshot. The files to retain need not include those of the
	// newest snapshot. What only that snapshot needs is deleted once Cutoff reaches the time at which a collection
	// first found it unused, or at once with ExpireAll. Packs that are all garbage go before anything is written,
	// and the others are replaced one at a time. Collected.Holds is meaningless afterwards.
	Full bool
	// Epoch must change whenever objects may have come back into use without Reuse or Put. The wait of
	// all unused objects then starts over.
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

// Holds reports whether old snapshots still keep content that was unused in the collection whose Snapshot
// is given, which may be an earlier one. If so, they expire once CollectOptions.Cutoff reaches the result.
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

// Collect deletes expired snapshots and the content that no other snapshot needs. It replaces corrupt
// packs and those of which a third is unneeded, and merges small ones.
//
// mark must call keep for every file to retain, from one goroutine. That includes those for which the
// caller relies on an earlier Reuse or Put and, unless o.Full is set, those in the newest snapshot. keep returns
// chunks.ErrMissing for an unreadable manifest. If mark returns an error, no pack is deleted.
//
// A pack stays if the disk cannot read a part that may be needed. Collect then deletes the other packs, but
// fails, because that one may hold purged content.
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
		if diskFailed && c.lacksManifest { // It may become readable, and name any chunk.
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
		// The needs of old snapshots are not marked.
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
	// These say whether marking has missed an intact copy of any object, and of a manifest node.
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

// replace copies the live records out of packs and deletes those that are not spared. It catches up with
// the deletions whenever it has copied copyLimit bytes.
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

// delete forgets a pack before removing it. If the removal fails, the next refresh finds it again.
func (c *collection) delete(ctx context.Context, p packID) error {
	c.r.reading.Lock()
	err := c.r.index.drop(p, false)
	c.r.reading.Unlock()
	if err := errors.Join(err, failpoint.Hit("bucket/delete")); err != nil {
		return err
	}
	return c.r.client.remove(ctx, p.name())
}
