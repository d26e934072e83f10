package meta

import (
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// rowCache has the decoded rows that all views of one state share. A request opens many views, and each reads the same
// few records. Only rows of which there is one for each share, folder or lane are cached, so it needs no limit.
type rowCache struct {
	db *kv.DB
	// records has the rows that satisfy isRecord. The next state inherits it, unless one of them has changed.
	records, others *rowTable
	withdrawals     history.WithdrawalCache
}

// rowTable maps keys to decoded rows. Its zero value is ready for concurrent use.
type rowTable struct {
	mu   sync.RWMutex
	rows map[string]any
}

func (t *rowTable) get(key []byte) any {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.rows[string(key)]
}

func (t *rowTable) put(key []byte, row any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rows == nil {
		t.rows = make(map[string]any)
	}
	t.rows[string(key)] = row
}

// next returns the cache for the state that t has written. c is that of the state before, and may be nil.
func (c *rowCache) next(db *kv.DB, t *txn) *rowCache {
	next := &rowCache{db: db, records: new(rowTable), others: new(rowTable)}
	if c != nil && c.db == db && !t.recordsChanged {
		next.records = c.records
	}
	return next
}

// cachedRows is a snapshot together with the cache of its state.
type cachedRows struct {
	kv.Reader
	cache *rowCache
}

// remember returns the result of read, which only the first view of a state calls. All callers with one key must ask
// for the same thing, and must not modify it. What does not exist is not remembered, because strangers choose such keys.
func remember[T any](d reader, key []byte, read func() (T, bool, error)) (T, bool, error) {
	source := d.r
	if shared, ok := source.(*history.ShareRows); ok { // No withdrawal changes the rows that are cached.
		source = shared.Reader
	}
	rows, isCached := source.(*cachedRows)
	if !isCached {
		return read()
	}
	table := rows.cache.others
	if isRecord(string(key[:1])) {
		table = rows.cache.records
	}
	if row, ok := table.get(key).(T); ok {
		return row, true, nil
	}
	row, ok, err := read()
	if err == nil && ok {
		table.put(key, row)
	}
	return row, ok, err
}

// rememberRow is remember for a row that is used as it is stored. The result is zero if there is none.
func rememberRow[T any](d reader, key []byte) (T, error) {
	row, _, err := remember(d, key, func() (row T, ok bool, err error) {
		ok, err = d.row(key, &row)
		return row, ok, err
	})
	return row, err
}

// rememberAll is remember for the list of all rows of one kind. The caller may modify the list, but not what its
// elements refer to.
func rememberAll[T any](d reader, kind byte, read func() ([]T, error)) ([]T, error) {
	all, _, err := remember(d, []byte{kind}, func() ([]T, bool, error) {
		all, err := read()
		return all, true, err
	})
	return slices.Clone(all), err
}

// acquireToWrite returns the database for a change that does not come from the log. Views have no cache from then on,
// until the next entry is applied.
func (m *StateMachine) acquireToWrite() (db *kv.DB, release func()) {
	m.cache.Store(nil)
	return m.dbs.Acquire()
}
