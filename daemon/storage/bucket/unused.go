package bucket

import (
	"encoding/binary"
	"errors"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// Old snapshots keep their objects without being read. When a collection first finds an object
// unused, the index notes the number of the newest snapshot. Only older snapshots can need the
// object, so it stays until those have expired. Using it again deletes the note. Without a note
// the wait starts over, so the loss of the index only delays a deletion.

func unusedKey(o Object) []byte { return append([]byte{keyUnused[0], byte(o.Kind)}, o.ID[:]...) }

// objectOfKey is the inverse of objectKey and unusedKey.
func objectOfKey(k []byte) (Object, error) {
	if len(k) != 2+len(id.Digest{}) {
		return Object{}, kv.ErrCorrupt
	}
	return Object{chunks.Kind(k[1]), id.Digest(k[2:])}, nil
}

// number reads a row that holds a snapshot's number.
func (x *index) number(key []byte) (n uint64, found bool, err error) {
	b, found, err := x.db.Get(key)
	if err != nil || !found {
		return 0, false, err
	}
	if len(b) != 8 {
		return 0, false, kv.ErrCorrupt
	}
	return binary.LittleEndian.Uint64(b), true, nil
}

// use deletes the note that o is unused. That is durable after the next flush.
func (x *index) use(o Object) error {
	_, found, err := x.number(unusedKey(o))
	if err != nil || !found {
		return err
	}
	b := x.db.NewBatch()
	b.Delete(unusedKey(o))
	return b.Commit(false)
}

// follow records that the bucket's snapshots reach the number newest, and that this node may write
// them up to next. If another node has written one, it deletes all notes, because that node may have
// used the objects. It returns a number that no note is below.
func (x *index) follow(newest, next uint64) (notedFrom uint64, err error) {
	known, _, err := x.number([]byte(keyKnown))
	if err != nil {
		return 0, err
	}
	notedFrom, _, err = x.number([]byte(keyNotedFrom))
	if err != nil {
		return 0, err
	}
	b := x.db.NewBatch()
	if newest > known {
		notedFrom = newest
		deleteNotes(b, newest)
	}
	b.Set([]byte(keyKnown), encodeRow(next))
	return notedFrom, b.Commit(true)
}

// enterEpoch deletes all notes if they are from another epoch. newest is the newest snapshot's number.
func (x *index) enterEpoch(epoch, newest uint64) error {
	noted, _, err := x.number([]byte(keyEpoch))
	if err != nil || noted == epoch {
		return err
	}
	b := x.db.NewBatch()
	deleteNotes(b, newest)
	b.Set([]byte(keyEpoch), encodeRow(epoch))
	return b.Commit(true)
}

func deleteNotes(b *kv.Batch, newest uint64) {
	b.DeleteRange([]byte(keyUnused), kv.PrefixEnd([]byte(keyUnused)))
	b.Set([]byte(keyNotedFrom), encodeRow(newest))
}

// rewrite calls fn for each row with the prefix, and commits what it adds to b in parts.
func (x *index) rewrite(prefix string, fn func(b *kv.Batch, k, v []byte) error) error {
	b := x.db.NewBatch()
	err := x.each(prefix, func(k, v []byte) error {
		if err := fn(b, k, v); err != nil || b.Len() <= 1<<20 {
			return err
		}
		full := b
		b = x.db.NewBatch()
		return full.Commit(false)
	})
	return errors.Join(err, b.Commit(false))
}

// forgetUsed deletes the notes of the objects that are marked or gone.
func (c *collection) forgetUsed() error {
	return c.r.index.rewrite(keyUnused, func(b *kv.Batch, k, _ []byte) error {
		o, err := objectOfKey(k)
		if err != nil {
			return err
		}
		l, stored, err := c.r.index.find(o)
		if err != nil {
			return err
		}
		if !stored || c.packs[l.Pack].live[l.Number] {
			b.Delete(k)
		}
		return nil
	})
}

// holdUnused notes the unmarked objects as unused since the snapshot newest, and marks those that the
// snapshots from oldest on may need. It returns the lowest note of such content, or 0 if there is none.
func (c *collection) holdUnused(oldest, newest uint64) (firstHeld uint64, err error) {
	x := c.r.index
	err = x.rewrite(keyObject, func(b *kv.Batch, k, v []byte) error {
		l, stored, err := x.resolve(v)
		if err != nil || !stored || c.packs[l.Pack].live[l.Number] {
			return err
		}
		o, err := objectOfKey(k)
		if err != nil {
			return err
		}
		since, noted, err := x.number(unusedKey(o))
		if err != nil {
			return err
		}
		if !noted || since > newest { // Numbers are used again if the newest snapshots are lost.
			since = newest
			b.Set(unusedKey(o), encodeRow(since))
		}
		if since <= oldest {
			return nil
		}
		c.packs[l.Pack].keep(l)
		isFirst := firstHeld == 0 || since < firstHeld
		if o.class() == contentClass && isFirst {
			firstHeld = since
		}
		return nil
	})
	return firstHeld, err
}
