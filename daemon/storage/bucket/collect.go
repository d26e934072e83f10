package bucket

import (
	"context"
	"errors"
	"slices"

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

// obsolete chooses the packs to delete after their live records have been copied.
func obsolete(packs map[packID]*packUse, exhaustive bool) (chosen []packID) {
	var small [classes][]packID
	for p, u := range packs {
		hasGarbage := u.count < u.Records
		worthCopying := exhaustive || u.bytes < u.Size*2/3
		switch {
		case u.Corrupt, hasGarbage && worthCopying:
			chosen = append(chosen, p)
		case u.Size < smallPack:
			small[u.Class] = append(small[u.Class], p)
		}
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

// Collect deletes unneeded content, replaces corrupt packs and those of which a third is unneeded, and
// merges small ones. It returns the number of bytes freed. If exhaustive is set, it leaves no
// unneeded object at all, and no snapshot but the newest.
//
// mark must call keep for every file to retain, from one goroutine. That includes the files in the
// newest snapshot, and those for which the caller relies on an earlier Has or Put. keep returns
// chunks.ErrMissing for an unreadable manifest. If mark returns an error, no pack is deleted.
func (r *Repository) Collect(ctx context.Context, exhaustive bool, mark func(keep func(chunks.File) error) error) (freed int64, err error) {
	err = r.write(ctx, func() error {
		if err := r.client.checkOwner(ctx); err != nil {
			return err
		}
		snapshots, err := r.client.checkHeads(ctx, r.owner)
		if err != nil {
			return err
		}
		if _, err := r.refresh(ctx); err != nil {
			return err
		}
		defer func(before int64) { freed = max(0, before-r.Bytes()) }(r.Bytes())
		c := collection{r: r, packs: make(map[packID]*packUse)}
		for p, row := range r.index.list() {
			c.packs[p] = &packUse{packRow: row, live: make([]bool, row.Records)}
		}
		if err := c.markSnapshots(ctx, snapshots, exhaustive); err != nil {
			return err
		}
		if err := mark(func(f chunks.File) error { return r.Walk(ctx, f, c.mark) }); err != nil {
			return err
		}
		return c.replace(ctx, obsolete(c.packs, exhaustive))
	})
	return freed, err
}

// collection is the state of one Collect call.
type collection struct {
	r     *Repository
	packs map[packID]*packUse
	buf   []byte
}

func (c *collection) mark(o Object, _ int) error {
	l, ok, err := c.r.index.find(o)
	if u := c.packs[l.Pack]; ok && !u.live[l.Number] {
		u.live[l.Number] = true
		u.count++
		u.bytes += int64(l.Length) + entryLen
	}
	return err
}

// markSnapshots keeps the newest two snapshots in names, or only one, and deletes the older ones.
func (c *collection) markSnapshots(ctx context.Context, names []string, onlyNewest bool) error {
	for i, name := range names {
		d, err := c.r.client.readDocument(ctx, name)
		if errors.Is(err, ErrCorrupt) {
			continue
		}
		if err != nil {
			return err
		}
		for _, chunk := range d.Snapshot.Chunks {
			if err := errors.Join(c.mark(Object{metaPrimary, chunk}, 0), c.mark(Object{metaSpare, chunk}, 0)); err != nil {
				return err
			}
		}
		if onlyNewest || i >= len(copySuffixes) {
			return c.r.client.removeOlder(ctx, names[i:])
		}
	}
	return nil
}

// replace copies the live records out of packs and deletes the packs.
func (c *collection) replace(ctx context.Context, packs []packID) error {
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
		if classContinues && copied < deleteAfter {
			continue
		}
		if err := c.r.uploader.flush(ctx); err != nil {
			return err
		}
		for _, p := range packs[first : i+1] {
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
