package repository

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// A collection must keep the objects that old snapshots need, but it does not read those snapshots. Instead, when
// it first finds an object unused, it writes a note in the index with the number of the newest snapshot. Only older
// snapshots can need the object, so the object stays until they have expired. Using the object again deletes the
// note. An object without a note starts its wait afresh, so losing the index only delays deletions.
//
// In a full repository, even the newest snapshot may need an unused object, and there is no room for a successor
// that would let that snapshot expire. The note then holds the current time instead of a number, and the object
// stays until CollectOptions.Cutoff reaches that time.

// dated is a bit that is set in a note which holds a time in Unix seconds. It makes the note larger than any
// snapshot's number. An ordinary collection replaces such a note and starts the wait over, even in an older release
// that does not know of dated notes.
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
	case noted && old <= h.newest: // A higher note is dated, or refers to a snapshot that was lost.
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

// follow records that the repository's newest snapshot has the number newest, and that this node may write
// snapshots up to the number next. If another node has written a snapshot meanwhile, follow deletes all notes on
// unused objects, because that node may have used the objects again. It returns a lower bound for all notes.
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

// holdUnused writes a note for each unmarked object, and marks the objects that must stay because a snapshot may
// need them. It returns the lowest note among the held objects, not counting metadata, or 0 if there is none.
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
