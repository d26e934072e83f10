package peers

import (
	"context"
	"encoding/hex"
	"maps"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// backgroundQuery is the flag of a request with the priority Background. entryQuery is the
	// parameter that has the Want.Entry of its first object.
	backgroundQuery = "background"
	entryQuery      = "entry"

	// maxBuffered limits how long a response is assumed to stay in socket buffers.
	maxBuffered = 2 * time.Second
	// A flow is reported once it has lasted for minFlow, with no gap of maxGap.
	minFlow = 2 * time.Second
	maxGap  = time.Second

	// While peers pull with a higher priority, background uploads pause for yieldTime and run for
	// workTime in turn. The pause is shorter than hedgeAfter. It ends at most yieldCheck too late.
	yieldTime  = 2500 * time.Millisecond
	workTime   = 500 * time.Millisecond
	yieldCheck = 100 * time.Millisecond
)

// A Flow is a series of objects that go to or come from one peer or backup.
type Flow struct {
	Folder     id.Folder
	Node       id.Node
	Sending    bool
	Background bool // it has that priority
}

// A Transfer is a flow with the file that it is working on.
type Transfer struct {
	Flow
	Entry entry.ID
}

// flowState is the recent activity of a Flow.
type flowState struct {
	entry        entry.ID
	running      int
	since, until time.Time // until is when the data of the finished parts has probably arrived
}

func (s *flowState) isActive(now time.Time) bool { return s.running > 0 || now.Before(s.until) }

// flows records what is using the network. It is safe for concurrent use, and its zero value is ready.
type flows struct {
	mu     sync.Mutex
	states map[Flow]*flowState
}

// begin records a part of a transfer until end is called. duration is how long its data needs to
// arrive, or 0 if it has arrived.
func (f *flows) begin(t Transfer) (end func(duration time.Duration)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	started := time.Now()
	maps.DeleteFunc(f.states, func(_ Flow, s *flowState) bool { return !s.isActive(started.Add(-maxGap)) })
	if f.states == nil {
		f.states = map[Flow]*flowState{}
	}
	s := f.states[t.Flow]
	if s == nil {
		s = &flowState{since: started}
		f.states[t.Flow] = s
	}
	s.running++
	if t.Entry != entry.Root {
		s.entry = t.Entry
	}
	return func(duration time.Duration) {
		f.mu.Lock()
		defer f.mu.Unlock()
		s.running--
		now := time.Now()
		earlierData := max(s.until.Sub(started), 0)
		left := started.Add(earlierData + duration).Sub(now)
		s.until = now.Add(min(max(left, 0), maxBuffered))
	}
}

// lasting returns the transfers of a folder that have been going on for some time.
func (f *flows) lasting(folder id.Folder) (out []Transfer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	for flow, s := range f.states {
		lasts := s.isActive(now) && now.Sub(s.since) >= minFlow
		if flow.Folder == folder && lasts && s.entry != entry.Root {
			out = append(out, Transfer{flow, s.entry})
		}
	}
	return out
}

// mustYield reports whether background uploads have to pause now.
func (f *flows) mustYield() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	for flow, s := range f.states {
		if flow.Sending && !flow.Background && s.isActive(now) {
			return now.Sub(s.since)%(yieldTime+workTime) < yieldTime
		}
	}
	return false
}

// yield holds back a background upload for at most yieldTime, or until ctx is done.
func (f *flows) yield(ctx context.Context) error {
	for waited := time.Duration(0); waited < yieldTime && f.mustYield(); waited += yieldCheck {
		if err := ctxutil.Sleep(ctx, yieldCheck); err != nil {
			return err
		}
	}
	return nil
}

// Transfers returns, in no particular order, what has been sent or received for folder f for the last
// two seconds or more.
func (o *Objects) Transfers(f id.Folder) []Transfer { return o.flows.lasting(f) }

// BeginUpload makes Transfers report that a version of e is being sent to a backup, until end is called.
func (o *Objects) BeginUpload(f id.Folder, backup id.Node, e entry.ID) (end func()) {
	finish := o.flows.begin(Transfer{Flow{Folder: f, Node: backup, Sending: true, Background: true}, e})
	return func() { finish(0) }
}

// WaitUpload blocks until n more bytes may be sent to a backup, or ctx is done. Such uploads give way
// to the pulls of peers, and count towards Options.LimitUp.
func (o *Objects) WaitUpload(ctx context.Context, n int) error {
	if err := o.flows.yield(ctx); err != nil {
		return err
	}
	return o.up.throttle().wait(ctx, n)
}

// parseEntry returns the value of entryQuery, or zero if it is absent or malformed.
func parseEntry(text string) (e entry.ID) {
	if b, err := hex.DecodeString(text); err == nil && len(b) == len(e) {
		return entry.ID(b)
	}
	return entry.ID{}
}
