package watcher

import (
	"maps"
	"path"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Injector replaces operating system events in simulations. Code that changes the simulated
// folder calls its methods. Like the kernel, it delivers events only for watched directories.
// It is safe for concurrent use and never blocks.
type Injector struct {
	Root string // must equal Options.Root

	mu      sync.Mutex // guards the fields below
	watched map[string]bool
	to      sink
	queue   []event       // events sent before Read was called
	end     chan struct{} // identifies the current notifier; nil if there is none
}

// Wrote reports that the content or attributes of p changed.
func (s *Injector) Wrote(p id.Path) { s.emit(p, opWrite) }

// Created reports that p was created or moved in.
func (s *Injector) Created(p id.Path) { s.emit(p, opCreate) }

// Removed reports that p was removed or moved away.
func (s *Injector) Removed(p id.Path) { s.emit(p, opRemove) }

// Overflow simulates an overflow of the event queue.
func (s *Injector) Overflow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.to != nil {
		s.to.overflow()
	}
}

func (s *Injector) emit(p id.Path, o op) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := path.Join(s.Root, string(p))
	if s.watched[path.Dir(at)] {
		if s.to != nil {
			s.to.event(event{at, o})
		} else {
			s.queue = append(s.queue, event{at, o})
		}
	}
	if o == opRemove {
		delete(s.watched, at)
	}
}

// open returns a new notifier and closes the previous one.
func (s *Injector) open() (notifier, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.close()
	s.watched = make(map[string]bool)
	s.end = make(chan struct{})
	return &injectedNotifier{s, s.end}, nil
}

func (s *Injector) close() {
	if s.end != nil {
		close(s.end)
	}
	s.to = nil
	s.queue = nil
	s.end = nil
	s.watched = nil
}

// injectedNotifier is the notifier returned by Injector.open.
type injectedNotifier struct {
	s   *Injector
	end chan struct{}
}

func (n *injectedNotifier) Add(dir string) error {
	n.s.mu.Lock()
	defer n.s.mu.Unlock()
	if n.s.end == n.end {
		n.s.watched[dir] = true
	}
	return nil
}

func (n *injectedNotifier) Remove(dir string) error {
	n.s.mu.Lock()
	defer n.s.mu.Unlock()
	if n.s.end == n.end {
		delete(n.s.watched, dir)
	}
	return nil
}

func (n *injectedNotifier) List() []string {
	n.s.mu.Lock()
	defer n.s.mu.Unlock()
	if n.s.end != n.end {
		return nil
	}
	return slices.Collect(maps.Keys(n.s.watched))
}

func (n *injectedNotifier) Read(to sink) {
	n.s.mu.Lock()
	if n.s.end == n.end {
		n.s.to = to
		for _, e := range n.s.queue {
			to.event(e)
		}
		n.s.queue = nil
	}
	n.s.mu.Unlock()
	<-n.end
}

func (n *injectedNotifier) Close() error {
	n.s.mu.Lock()
	defer n.s.mu.Unlock()
	if n.s.end == n.end {
		n.s.close()
	}
	return nil
}
