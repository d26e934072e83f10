package peers

import "sync"

// interest says which changes a watcher is told of.
type interest int

const (
	allChanges      interest = iota
	presenceChanges          // not those that concern only the state of folders
)

// watchers are the subscribers of Presence.Watch and Presence.WatchPresence. They are safe for concurrent
// use, and may be notified with any other lock held.
type watchers struct {
	mu       sync.Mutex
	channels map[chan struct{}]interest
}

func newWatchers() *watchers { return &watchers{channels: make(map[chan struct{}]interest)} }

func (w *watchers) watch(i interest) (ch <-chan struct{}, cancel func()) {
	c := make(chan struct{}, 1)
	w.mu.Lock()
	w.channels[c] = i
	w.mu.Unlock()
	return c, func() {
		w.mu.Lock()
		delete(w.channels, c)
		w.mu.Unlock()
	}
}

// notify signals the watchers.
func (w *watchers) notify() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for c := range w.channels {
		signal(c)
	}
}

// notifyFolders signals the watchers that are interested in folder states.
func (w *watchers) notifyFolders() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for c, i := range w.channels {
		if i == allChanges {
			signal(c)
		}
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
