package history

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// The undo of a move between folders withdraws the entries that the move has added. A withdrawal covers an entry's
// versions up to and including its deletion. If a machine brings the entry back, the later versions are ordinary ones.
//
// A Tree that is opened on ShareRows reads as if withdrawn versions had never been written. All of its reads go through
// record, binding, nextName and Positions, so only those know of this.

// withdrawalKey is that of the row with the revision that has last withdrawn an entry. The root cannot be withdrawn, so
// its row has the last withdrawal of any entry.
func withdrawalKey(f id.Folder, i entry.ID) []byte {
	return slices.Concat([]byte{keyWithdrawal}, f[:], i[:])
}

// Withdraw passes set the rows which say that revision r has withdrawn the entries.
func Withdraw(f id.Folder, r id.Revision, entries []entry.ID, set func(key, value []byte)) {
	value := binary.BigEndian.AppendUint64(nil, uint64(r))
	for _, i := range entries {
		set(withdrawalKey(f, i), value)
		set(withdrawalKey(f, entry.Root), value)
	}
}

func decodeWithdrawal(value []byte) (id.Revision, error) {
	if len(value) != revisionLen {
		return 0, fmt.Errorf("%w: a withdrawal has %d bytes", ErrCorrupt, len(value))
	}
	return id.Revision(binary.BigEndian.Uint64(value)), nil
}

func readLastWithdrawal(db kv.Reader, f id.Folder) (id.Revision, error) {
	value, ok, err := db.Get(withdrawalKey(f, entry.Root))
	if err != nil || !ok {
		return 0, err
	}
	return decodeWithdrawal(value)
}

// ShareRows is a snapshot of the state whose Trees lack what is withdrawn. It is safe for concurrent use.
type ShareRows struct {
	kv.Reader

	// Cache must belong to the snapshot's state.
	Cache *WithdrawalCache
}

// WithdrawalCache remembers the results of ShareRows.LastWithdrawal for one state. A folder without withdrawals then
// costs one read for all of its Trees. The zero value is ready for concurrent use.
type WithdrawalCache struct {
	last sync.Map // id.Folder -> id.Revision
}

// LastWithdrawal returns the newest revision of a folder that has withdrawn anything, or 0.
func (s *ShareRows) LastWithdrawal(f id.Folder) (id.Revision, error) {
	if known, ok := s.Cache.last.Load(f); ok {
		return known.(id.Revision), nil
	}
	r, err := readLastWithdrawal(s.Reader, f)
	if err == nil {
		s.Cache.last.Store(f, r)
	}
	return r, err
}

// LastWithdrawal is like ShareRows.LastWithdrawal. The result may be beyond the Tree's head.
func (t *Tree) LastWithdrawal() id.Revision {
	if t.knowsLastWithdrawal {
		return t.lastWithdrawal
	}
	var err error
	if t.shared != nil {
		t.lastWithdrawal, err = t.shared.LastWithdrawal(t.folder)
	} else {
		t.lastWithdrawal, err = readLastWithdrawal(t.db, t.folder)
	}
	t.Fail(err)
	t.knowsLastWithdrawal = true
	return t.lastWithdrawal
}

// WasWithdrawn reports whether the entry i was withdrawn in revision r or later, even beyond the Tree's head.
// It is also true after a read error.
func (t *Tree) WasWithdrawn(i entry.ID, r id.Revision) bool {
	if r > t.LastWithdrawal() || i == entry.Root {
		return t.err != nil
	}
	if t.withdrawals.buf == nil {
		t.withdrawals = openTable(keyWithdrawal, t.folder)
	}
	if _, ok := t.seek(&t.withdrawals, t.withdrawals.key(i), prefixLen+idLen); !ok {
		return t.err != nil
	}
	last, err := decodeWithdrawal(t.withdrawals.it.Value())
	t.Fail(err)
	return r <= last || err != nil
}

// IsWithdrawn reports whether shares must not see x.
func (t *Tree) IsWithdrawn(x *Record) bool {
	// An entry that was merged into a withdrawn one has the same name and content.
	return t.WasWithdrawn(x.ID, x.Revision) || t.WasWithdrawn(x.Redirect, x.Revision)
}

// hidesAny reports whether the Tree lacks any rows.
func (t *Tree) hidesAny() bool { return t.shared != nil && t.LastWithdrawal() != 0 }

// visibleBinding is binding for a Tree that hides rows. The row of a withdrawn entry counts as a vacant one. Of several
// vacant rows in a row, the oldest says when the name's last visible entry left it.
func (t *Tree) visibleBinding(l entry.Location, r id.Revision) binding {
	var vacated id.Revision
	for b := t.storedBinding(l, r); b.revision != 0; b = t.storedBinding(l, b.revision-1) {
		if b.state == 0 || t.WasWithdrawn(b.id, b.revision) {
			vacated = b.revision
			continue
		}
		if vacated == 0 {
			return b
		}
		return binding{revision: vacated}
	}
	return binding{}
}
