package gateway

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// turnTimeout limits a request's wait for others. It waits at all because a browser behind a proxy can ask for
// a whole page of thumbnails at once.
const turnTimeout = time.Minute

// Activity is a kind of request of which only so many run at a time.
type Activity int

// Those of the files app count for one device or login. They are apart, so that slow transfers leave pages working.
const (
	visitorRequests   Activity = iota // of one client for one link
	linkZips                          // of one link
	senderUploads                     // of one client to one link
	networkHandshakes                 // of one network, in the line of an Entrance

	AppCalls      // with a small body
	AppLargeCalls // that can take megabytes of memory
	AppTransfers  // of one file, in either direction
	AppZips       // downloads of an archive
)

// maxRunning has no limit that spans shares, because the holder of one could use it up for the others.
// Package link has one for zips, which the holders of eight links can fill together.
var maxRunning = map[Activity]int{
	visitorRequests: 48, linkZips: 2, senderUploads: 3, networkHandshakes: 1,
	AppCalls: 6, AppLargeCalls: 1, AppTransfers: 8, AppZips: 2,
}

// queueKey names the requests that count against one limit. The fields that its activity does not need are zero.
type queueKey struct {
	activity Activity
	share    command.ShareID
	from     connlimit.Client
}

// queuesFor returns the limits for a request with a valid secret. The narrowest is first, so that a request
// does not take up a wide one while it waits. Package dav limits the requests of a login or an app.
func queuesFor(r *http.Request, share meta.Share, from connlimit.Client) []queueKey {
	if share.Kind != command.ShareLink {
		return nil
	}
	var keys []queueKey
	if r.Method == http.MethodPost {
		keys = append(keys, queueKey{activity: senderUploads, share: share.ID, from: from})
	}
	if r.URL.Query().Has("zip") {
		keys = append(keys, queueKey{activity: linkZips, share: share.ID})
	}
	return append(keys, queueKey{activity: visitorRequests, share: share.ID, from: from})
}

// turns makes requests wait for each other. Its zero value is ready for concurrent use.
type turns struct {
	mu     sync.Mutex
	queues map[queueKey]*queue
}

type queue struct {
	running chan struct{} // has an element for each request that has its turn
	members int           // running or waiting; guarded by turns.mu
}

// run calls fn once it has a turn in all queues. It returns false if it has waited in vain.
func (t *turns) run(ctx context.Context, keys []queueKey, fn func()) bool {
	ctx, cancel := context.WithTimeout(ctx, turnTimeout)
	defer cancel()
	for _, key := range keys {
		q := t.join(key)
		defer t.leave(key, q)
		select {
		case q.running <- struct{}{}:
			defer func() { <-q.running }()
		case <-ctx.Done():
			return false
		}
	}
	fn()
	return true
}

func (t *turns) join(key queueKey) *queue {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queues == nil {
		t.queues = make(map[queueKey]*queue)
	}
	q := t.queues[key]
	if q == nil {
		q = &queue{running: make(chan struct{}, maxRunning[key.activity])}
		t.queues[key] = q
	}
	q.members++
	return q
}

func (t *turns) leave(key queueKey, q *queue) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q.members--
	if q.members == 0 {
		delete(t.queues, key)
	}
}
