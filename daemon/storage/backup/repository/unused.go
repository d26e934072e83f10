package repository

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// Old snapshots keep their objects without being read. When a collection first finds an object
// unused, the index notes the number of the newest snapshot. Only older snapshots can need the
// object, so it stays until those have expired. Using it again deletes the note. Without a note
// the wait starts over, so the loss of the index only delays a deletion.
//
// In a full bucket, even the newest snapshot may need an unused object, and no successor can make that
// snapshot expire. The note then has the time instead, and the object stays until the cutoff reaches it.

// dated is set in a note that has a time in Unix seconds. It makes the note exceed every snapshot's number, so
// an ordinary collection starts the wait over, even in a program that knows nothing of such notes.
const dated = 1 << 63

// datedNote returns the note for an object that is found unused at t. It rounds up, which errs towards keeping.
func datedNote(t time.Time) uint64 { return dated | uint64(max(0, t.Unix()+1)) }

// holdRule decides how long unused objects stay in one collection.
type holdRule struct {
	CollectOptions
	// oldest and newest are the numbers of the first and the last snapshot that have not expired.
	oldest, newest uint64
	now            time.Time
}

// note returns the note that an unused object must have. old is its present note, if noted is true.
func (h holdRule) note(old uint64, noted bool) uint64 {
	switch {
	case noted && old <= h.newest: // A number may be higher if the newest snapshots are lost.
		return old
	case !h.Full:
		return h.newest
	case noted && old&dated != 0:
		return old
	}
	return datedNote(h.now)
}

// holds reports whether an unused object with the given note must stay.
func (h holdRule) holds(note uint64) bool {
	if note&dated == 0 {
		return note > h.oldest
	}
	unusedSince := time.Unix(int64(note&^dated), 0)
	return !h.ExpireAll && unusedSince.After(h.Cutoff)
}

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

// holdUnused notes the unmarked objects as unused, and marks those that must stay for the sake of
// snapshots. It returns the lowest note of such content, or 0 if there is none.
func (c *collection) holdUnused(rule holdRule) (firstHeld uint64, err error) {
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
		old, noted, err := x.number(unusedKey(o))
		if err != nil {
			return err
		}
		since := rule.note(old, noted)
		if !noted || since != old {
			b.Set(unusedKey(o), encodeRow(since))
		}
		if !rule.holds(since) {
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
