//go:build linux || darwin

package mount

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// recentMap keeps the values that were put most recently: at least limit of them, and at most twice as many.
type recentMap[V any] struct {
	limit         int
	recent, older map[string]V
}

// get returns the zero value if there is none.
func (m *recentMap[V]) get(key string) V {
	if value, ok := m.recent[key]; ok {
		return value
	}
	return m.older[key]
}

func (m *recentMap[V]) put(key string, value V) {
	if m.recent == nil || len(m.recent) >= m.limit {
		m.older = m.recent
		m.recent = make(map[string]V)
	}
	m.recent[key] = value
}

func (m *recentMap[V]) remove(key string) {
	delete(m.recent, key)
	delete(m.older, key)
}

const (
	// maxListedPages is the number of pages that a mount keeps for lookups, each for listedLifetime.
	maxListedPages = 32
	listedLifetime = 5 * time.Second
)

// listedPages has the pages that were fetched last. Many programs read all names before they ask for any
// attributes, which would otherwise cost a call for each. It is safe for concurrent use.
type listedPages struct {
	mu    sync.Mutex
	pages [maxListedPages]listedPage
	next  int
}

// listedPage is a part of a directory, in the order of the names.
type listedPage struct {
	dir *directory
	// changes is that of the directory before the page was fetched.
	changes uint32
	expires time.Time
	entries []api.DriveEntry
}

func (l *listedPages) add(dir *directory, changes uint32, entries []api.DriveEntry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pages[l.next] = listedPage{dir: dir, changes: changes, expires: time.Now().Add(listedLifetime), entries: entries}
	l.next = (l.next + 1) % maxListedPages
}

// find returns an entry of dir from the newest page that has it, and that was fetched at the given changes.
func (l *listedPages) find(dir *directory, changes uint32, name string) (api.DriveEntry, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	for age := 1; age <= maxListedPages; age++ {
		page := &l.pages[(l.next+maxListedPages-age)%maxListedPages]
		if page.dir != dir || page.changes != changes || now.After(page.expires) {
			continue
		}
		i, found := slices.BinarySearchFunc(page.entries, name, func(entry api.DriveEntry, name string) int {
			return strings.Compare(string(entry.Name), name)
		})
		if found {
			return page.entries[i], true
		}
	}
	return api.DriveEntry{}, false
}
