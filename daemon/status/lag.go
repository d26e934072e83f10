package status

import (
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// lagTracker records since when each member has been behind without making
// progress. The zero value is ready to use.
type lagTracker struct {
	mu     sync.Mutex
	behind map[lagKey]lag
}

type lagKey struct {
	folder id.Folder
	node   string
}

type lag struct {
	applied uint64
	since   time.Time
}

// update records the members' progress toward a folder's head revision. Offline
// and paused members are expected to be behind, so they are not tracked.
func (l *lagTracker) update(f id.Folder, head uint64, nodes []api.FolderNode, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.behind == nil {
		l.behind = make(map[lagKey]lag)
	}
	for _, n := range nodes {
		key := lagKey{f, n.Name}
		switch old, ok := l.behind[key]; {
		case n.AppliedRevision >= head || !n.Online || n.Paused:
			delete(l.behind, key)
		case !ok || old.applied != n.AppliedRevision:
			l.behind[key] = lag{n.AppliedRevision, now}
		}
	}
}

// annotate sets BehindSince for the nodes that are still behind.
func (l *lagTracker) annotate(f id.Folder, nodes []api.FolderNode) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, n := range nodes {
		if x, ok := l.behind[lagKey{f, n.Name}]; ok && x.applied == n.AppliedRevision && n.Online && !n.Paused {
			nodes[i].BehindSince = &x.since
		}
	}
}
