package chunks

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// Lost describes an object whose stored copy is corrupt or missing and needs repair.
type Lost struct {
	Kind Kind
	ID   id.Digest
	Len  int
	// GivenUp is true if garbage collection proceeds without the object; see
	// CollectOptions.GiveUp. It should still be repaired if possible.
	GivenUp bool
}

// The damageLog keeps the persistent list of lost objects and an in-memory queue
// of packs that are suspected of corruption.
type damageLog struct {
	db    *kv.DB
	log   *slog.Logger
	index *index

	changed chan struct{} // see Verifier.Damaged
	anyLost atomic.Bool   // false only if there are no lost rows

	mu        sync.Mutex
	suspects  []packRange
	suspected map[uint32]bool // packs already queued by suspectPack
}

func newDamageLog(db *kv.DB, log *slog.Logger, ix *index) *damageLog {
	return &damageLog{db: db, log: log, index: ix, changed: make(chan struct{}, 1), suspected: make(map[uint32]bool)}
}

// load initializes anyLost from the database.
func (dl *damageLog) load() error {
	err := dl.eachLost(func(Lost) error { return errStop })
	dl.anyLost.Store(err != nil)
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}

func (dl *damageLog) notify() {
	select {
	case dl.changed <- struct{}{}:
	default:
	}
}

// suspect queues a range for Verifier.Check.
func (dl *damageLog) suspect(x packRange) {
	dl.mu.Lock()
	if !slices.Contains(dl.suspects, x) {
		dl.suspects = append(dl.suspects, x)
	}
	dl.mu.Unlock()
	dl.notify()
}

// suspectPack queues a whole pack after one corrupt object was found in it, since corruption is
// rarely isolated. Each pack is queued this way only once per Open.
func (dl *damageLog) suspectPack(n uint32) {
	dl.mu.Lock()
	seen := dl.suspected[n]
	dl.suspected[n] = true
	dl.mu.Unlock()
	if !seen {
		dl.suspect(packRange{n, 0, packEnd})
	}
}

// takeSuspects empties the queue and returns its content.
func (dl *damageLog) takeSuspects() []packRange {
	dl.mu.Lock()
	defer dl.mu.Unlock()
	suspects := dl.suspects
	dl.suspects = nil
	return suspects
}

// requeue returns unchecked ranges to the queue.
func (dl *damageLog) requeue(all []packRange) {
	dl.mu.Lock()
	defer dl.mu.Unlock()
	dl.suspects = append(dl.suspects, all...)
}

// markLost records that object k cannot be read at p, unless it has since been stored
// elsewhere. If permanent is true, its pack row is deleted in the same batch.
func (dl *damageLog) markLost(k key, p packEntry, permanent bool) {
	defer dl.index.lockRows()()
	row := packKey(k)
	v, ok, err := dl.db.Get(row)
	if err != nil {
		return
	}
	if ok && string(v) != string(p.encode()) {
		return // the object has moved
	}
	dl.anyLost.Store(true)
	b := dl.db.NewBatch()
	if permanent {
		b.Delete(row)
	}
	dl.setLost(b, k, int(p.raw))
	if err := b.Commit(false); err != nil {
		dl.log.Error("cannot delete a chunk index entry", "error", err)
	}
	dl.notify()
}

// setLost adds a row to b that records k as lost. It preserves the given-up flag.
func (dl *damageLog) setLost(b *kv.Batch, k key, n int) {
	if v, _, err := dl.db.Get(lostKey(k)); err != nil || !givenUp(v) {
		b.Set(lostKey(k), lengthValue(n))
	}
}

// clearLost adds the deletion of k's lost row to b.
func (dl *damageLog) clearLost(b *kv.Batch, k key) {
	if dl.anyLost.Load() {
		b.Delete(lostKey(k))
	}
}

// eachLost calls fn for every lost object and stops at the first error.
func (dl *damageLog) eachLost(fn func(Lost) error) (err error) {
	lo := []byte(prefixLost)
	it, err := dl.db.Iter(lo, kv.PrefixEnd(lo))
	if err != nil {
		return fmt.Errorf("list lost objects: %w", err)
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		k, v := it.Key(), it.Value()
		validKey := len(k) == len(prefixLost)+1+32
		validValue := len(v) == 4 || givenUp(v)
		if !validKey || !validValue {
			continue
		}
		l := Lost{Kind: Kind(k[2]), ID: id.Digest(k[3:]), Len: int(binary.LittleEndian.Uint32(v)), GivenUp: givenUp(v)}
		if err := fn(l); err != nil {
			return err
		}
	}
	return nil
}

// needsRepair reports whether any lost object has not been given up.
func (dl *damageLog) needsRepair() (bool, error) {
	err := dl.eachLost(func(l Lost) error {
		if l.GivenUp {
			return nil
		}
		return errStop
	})
	if errors.Is(err, errStop) {
		return true, nil
	}
	return false, err
}

// lostState reports whether k is recorded as lost and whether it was given up.
func (dl *damageLog) lostState(k key) (lost, abandoned bool, err error) {
	v, lost, err := dl.db.Get(lostKey(k))
	return lost, givenUp(v), err
}

// hasUnknownLoss reports whether the list of lost objects may be incomplete.
func (dl *damageLog) hasUnknownLoss() (bool, error) {
	_, ok, err := dl.db.Get([]byte(keyUnknownLoss))
	return ok, err
}

// giveUp flags lost manifest nodes as given up. If clearUnknown is true, it also
// records that the list of lost objects is complete again.
func (dl *damageLog) giveUp(nodes []id.Digest, clearUnknown bool) error {
	defer dl.index.lockRows()()
	b := dl.db.NewBatch()
	if clearUnknown {
		b.Delete([]byte(keyUnknownLoss))
	}
	for _, d := range nodes {
		k := lostKey(key{Node, d})
		v, ok, err := dl.db.Get(k)
		if err != nil {
			b.Discard()
			return err
		}
		if ok && !givenUp(v) {
			b.Set(k, append(slices.Clone(v), 1))
		}
	}
	return b.Commit(false)
}
