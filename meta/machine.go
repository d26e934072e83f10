package meta

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/kv"
)

// DBs provides the current database. The Machine calls Acquire for every batch and view and
// calls release exactly once, so a snapshot restore can swap the database in between.
// StateMachine.Reload must be called after a swap.
type DBs interface {
	Acquire() (db *kv.DB, release func())
}

// StateMachine is the replicated state machine: it turns log entries into rows.
//
// Apply, ApplyBatch and Reload must not run concurrently with each other; all
// other methods are safe for concurrent use.
type StateMachine struct {
	dbs DBs
	log *slog.Logger
	// limit is the write batch size in bytes. It is maxBatch except in tests.
	limit int
	// AfterPruneBatch, if set, is called after each batch that a prune writes, before the log
	// entry is complete. Crash tests use it as a failpoint. Apply returns its error. It must be
	// set before the first Apply.
	AfterPruneBatch func() error
	observers       []Observer
	// cache belongs to the current state. It is nil while that changes.
	cache atomic.Pointer[rowCache]

	// mu guards the fields below.
	mu       sync.Mutex
	applied  uint64
	broken   error                  // first apply error; sticky until Reload
	watchers map[chan struct{}]bool // true for WatchRecords watchers
	results  [maxResults]result     // ring buffer indexed by log index
}

// maxResults is the number of recent results available through Result.
const maxResults = 1024

type result struct {
	index   uint64
	outcome Outcome
}

// NewStateMachine opens the state machine on the current database and removes any partial commit
// left by a crash. log may be nil.
func NewStateMachine(dbs DBs, log *slog.Logger) (*StateMachine, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	m := &StateMachine{dbs: dbs, log: log, limit: maxBatch, watchers: make(map[chan struct{}]bool)}
	if err := m.Reload(); err != nil {
		return nil, err
	}
	return m, nil
}

// AppliedIndex returns the index of the last applied log entry.
func (m *StateMachine) AppliedIndex() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.applied
}

// View returns a consistent snapshot of the state. The caller must close it.
func (m *StateMachine) View() *View {
	db, release := m.dbs.Acquire()
	cache := m.cache.Load()
	snapshot := db.Snapshot()
	v := &View{d: reader{snapshot}, snap: snapshot, release: release}
	// If the cache is still the current one, nothing was written before the snapshot was taken.
	if cache != nil && cache.db == db && cache == m.cache.Load() {
		v.d = reader{&cachedRows{Reader: snapshot, cache: cache}}
	}
	return v
}

// Watch returns a channel that is signalled after entries are applied. Signals are coalesced.
// cancel stops them but does not close the channel.
func (m *StateMachine) Watch() (ch <-chan struct{}, cancel func()) { return m.watch(false) }

// WatchRecords is like Watch but signals only changes to cluster, member, session, folder
// and share records. File commits do not trigger it.
func (m *StateMachine) WatchRecords() (ch <-chan struct{}, cancel func()) { return m.watch(true) }

func (m *StateMachine) watch(records bool) (ch <-chan struct{}, cancel func()) {
	c := make(chan struct{}, 1)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.watchers[c] = records
	return c, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.watchers, c)
	}
}

// notify signals the watchers. WatchRecords watchers are included only if records is true. The
// caller must hold m.mu.
func (m *StateMachine) notify(records bool) {
	for c, only := range m.watchers {
		if only && !records {
			continue
		}
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// Result returns the outcome of the proposal that the entry at index completed. Only
// entries recently applied by this process are available. Refusals for a fenced session, a
// sequence gap or a reused sequence number are not stored, so this is the only way to read
// them.
func (m *StateMachine) Result(index uint64) (Outcome, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.results[index%maxResults]
	if r.index != index || index == 0 {
		return Outcome{}, false
	}
	return r.outcome, true
}

// Apply applies one log entry. An empty entry only advances the applied index, and an entry
// that was already applied is ignored.
//
// An invalid command produces a Refused outcome, not an error. An error means that the entry is
// too new (wire.ErrNewer) or corrupt, or that the store failed, and the node must stop.
func (m *StateMachine) Apply(index uint64, entry []byte) error {
	return m.ApplyBatch([]IndexedEntry{{Index: index, Data: entry}})
}
