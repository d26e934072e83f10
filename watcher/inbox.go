package watcher

import "sync"

// maxEvents limits the queued events to about 20 MB. Exceeding it is treated like a kernel
// queue overflow and causes a full scan.
const maxEvents = 1 << 17

// op is the kind of a filesystem event.
type op uint8

const (
	opWrite  op = iota // content or attributes changed
	opCreate           // created or moved in
	opRemove           // removed or moved away
)

// event is a filesystem event. Its name is an absolute operating system path.
type event struct {
	name string
	op   op
}

// inbox queues events and calls for the loop. Adding never blocks, so the kernel's queue is
// drained promptly.
type inbox struct {
	signal chan struct{} // wakes the loop

	mu     sync.Mutex // guards the fields below
	events []event
	wrote  map[string]struct{} // names whose last queued event is opWrite
	calls  []func(*loop)
	lost   bool // events were dropped
}

func newInbox() *inbox {
	return &inbox{signal: make(chan struct{}, 1), wrote: make(map[string]struct{})}
}

func (in *inbox) wake() {
	select {
	case in.signal <- struct{}{}:
	default:
	}
}

// call schedules f to run on the loop's goroutine.
func (in *inbox) call(f func(*loop)) {
	in.mu.Lock()
	in.calls = append(in.calls, f)
	in.mu.Unlock()
	in.wake()
}

// event queues e, coalescing repeated writes to the same path.
func (in *inbox) event(e event) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if e.op == opWrite {
		if _, there := in.wrote[e.name]; there {
			return
		}
	}
	if len(in.events) >= maxEvents {
		in.discardLocked()
		return
	}
	if e.op == opWrite {
		in.wrote[e.name] = struct{}{}
	} else {
		delete(in.wrote, e.name)
	}
	in.events = append(in.events, e)
	in.wake()
}

// overflow records that events were lost.
func (in *inbox) overflow() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.discardLocked()
}

// discardLocked drops the queued events in favor of a full scan.
func (in *inbox) discardLocked() {
	in.lost = true
	in.events = nil
	clear(in.wrote)
	in.wake()
}

// drain removes and returns the contents of the inbox.
func (in *inbox) drain() (events []event, calls []func(*loop), lost bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	events, calls, lost = in.events, in.calls, in.lost
	in.events = nil
	in.calls = nil
	in.lost = false
	if len(in.wrote) > 0 {
		clear(in.wrote)
	}
	return events, calls, lost
}
