package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// scrubNote is under which name the local store keeps scrubState.
	scrubNote = "scrub"
	// scrubRest is how long after a start, or after a command that read everything, the reading goes on:
	// then there is other work.
	scrubRest = 2 * time.Minute
	// scrubRetry is the pause after one that failed.
	scrubRetry = time.Hour
	// scrubKeep is how often it is written down how far the reading is.
	scrubKeep = 10 * time.Second
	// maxShown bounds the problems in status.
	maxShown = 5
)

// scrubState is what a node remembers of reading everything that it keeps.
type scrubState struct {
	Since time.Time `json:"since"` // it counts from here where there was none yet
	Last  time.Time `json:"last"`
	// Problems were found by then and not mended; Found are the first of them.
	Problems int                     `json:"problems"`
	Found    []control.VerifyProblem `json:"found,omitempty"`
	// Begun is not zero while one is under way, At how far it is, and New what it has found.
	Begun    time.Time               `json:"begun"`
	At       readSoFar               `json:"at"`
	NewCount int                     `json:"new_count,omitempty"`
	New      []control.VerifyProblem `json:"new,omitempty"`
}

// scrubs reads everything once a month, and lets commands do it at once. One of them reads at a time.
type scrubs struct {
	reading chan struct{} // holds a value while somebody reads

	mu    sync.Mutex // guards what follows
	state scrubState
	stop  context.CancelCauseFunc // of the reading that the node does by itself; nil: there is none
	total int64                   // of that
}

// errCommand ends the node's own reading for a command's.
var errCommand = errors.New("a command reads everything")

func (n *Node) loadScrubs() error {
	n.scrubs = &scrubs{reading: make(chan struct{}, 1)}
	s := &n.scrubs.state
	if _, err := home.ReadNote(n.local, scrubNote, s); errors.Is(err, home.ErrBadNote) {
		n.log.Warn("it is not known when everything was read last", "error", err)
	} else if err != nil {
		return err
	}
	if s.Since.IsZero() {
		s.Since = time.Now()
		return n.keepScrubs(false)
	}
	return nil
}

// keepScrubs writes the state down. The caller has the lock, or is alone.
func (n *Node) keepScrubs(sync bool) error {
	b, err := json.Marshal(n.scrubs.state)
	if err != nil {
		return fmt.Errorf("keep when everything was read last: %w", err)
	}
	return n.local.SetNote(scrubNote, b, sync)
}

// next is when the node reads everything again; false: never.
func (n *Node) nextScrub() (time.Time, bool) {
	s := &n.scrubs.state
	from := s.Last
	if from.IsZero() {
		from = s.Since
	}
	return from.Add(time.Duration(n.set.ScrubDays) * 24 * time.Hour), n.set.ScrubDays > 0
}

// scrub reads everything whenever it is time to, until ctx ends. What a restart or a command cuts short
// goes on where it was.
func (n *Node) scrub(ctx context.Context) error {
	for rest := scrubRest; ; {
		n.scrubs.mu.Lock()
		at, on := n.nextScrub()
		under := !n.scrubs.state.Begun.IsZero()
		n.scrubs.mu.Unlock()
		if !on {
			<-ctx.Done()
			return nil
		}
		if !under {
			rest = max(rest, min(time.Until(at), time.Hour)) // the clock may be set meanwhile
		}
		t := time.NewTimer(rest)
		select {
		case <-ctx.Done():
			t.Stop()
			return nil
		case <-t.C:
		}
		if rest = scrubRest; !under && time.Now().Before(at) {
			continue
		}
		if err := n.scrubOnce(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, errCommand) {
			n.log.Warn("read everything", "error", err)
			rest = scrubRetry
		}
	}
}

// scrubOnce begins to read everything, or goes on.
func (n *Node) scrubOnce(ctx context.Context) error {
	s := n.scrubs
	select {
	case s.reading <- struct{}{}:
	case <-ctx.Done():
		return nil
	}
	defer func() { <-s.reading }()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	v := &verification{n: n, rate: pacer{rate: n.set.ScrubRate}}
	s.mu.Lock()
	if s.state.Begun.IsZero() {
		s.state.Begun, s.state.At, s.state.New, s.state.NewCount = time.Now(), readSoFar{}, nil, 0
	}
	v.at, v.found, v.res.Left = s.state.At, s.state.New, s.state.NewCount
	s.stop = cancel
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stop = nil
	}()
	n.log.Info("everything is read, to find what the disk has damaged", "from", v.at.Step)
	kept := time.Now()
	v.keep = func(at readSoFar) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.state.At, s.state.New, s.state.NewCount, s.total = at, v.found, v.res.Left, v.total
		if time.Since(kept) < scrubKeep {
			return nil
		}
		kept = time.Now()
		return n.keepScrubs(false)
	}
	if err := v.run(ctx); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		return errors.Join(err, n.keepScrubs(false))
	}
	return n.scrubbed(v, nil)
}

// scrubbed notes what was found. Only one folder was read if only is not nil.
func (n *Node) scrubbed(v *verification, only *meta.Folder) error {
	s := n.scrubs
	s.mu.Lock()
	defer s.mu.Unlock()
	if only == nil {
		s.state = scrubState{Since: s.state.Since, Last: time.Now(), Problems: v.res.Left, Found: v.found}
	} else {
		var others []control.VerifyProblem
		for _, p := range s.state.Found {
			if p.Folder != only.Name {
				others = append(others, p)
			}
		}
		s.state.Problems += len(others) - len(s.state.Found) + v.res.Left
		s.state.Found = append(others, v.found...)
	}
	if v.res.Left > 0 {
		n.log.Error("damage was found that is not mended; `lockstep status` lists it", "problems", v.res.Left)
	}
	n.changes.Notify()
	return n.keepScrubs(true)
}

// status is for people.
func (n *Node) scrubStatus() (out control.ScrubStatus) {
	s := n.scrubs
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.state
	out.Problems, out.Found = st.Problems, st.Found
	if out.Running = s.stop != nil; out.Running {
		out.Begun = &st.Begun
		out.Problems, out.Found = out.Problems+st.NewCount, append(out.Found[:len(out.Found):len(out.Found)], st.New...)
		if s.total > 0 {
			out.Share = min(1, float64(st.At.Read)/float64(s.total))
		}
	}
	out.Found = out.Found[:min(len(out.Found), maxShown)]
	if !st.Last.IsZero() {
		out.Last = &st.Last
	}
	if at, on := n.nextScrub(); on && !out.Running {
		out.Next = &at
	}
	return out
}

// Verify implements control.Service.
func (s service) Verify(ctx context.Context, r control.VerifyRequest, emit func(control.VerifyItem) error) (control.VerifyResult, error) {
	n := s.n
	v := &verification{n: n, repair: r.Repair, emit: emit}
	v.res.Folder = r.Folder
	if r.Folder != "" {
		view := n.machine.View()
		f, ok, err := view.FolderByName(r.Folder)
		if err = errors.Join(err, view.Close()); err != nil {
			return v.res, err
		}
		if !ok || n.folders.Engine(f.ID) == nil {
			return v.res, control.Errorf(control.CodeFailed, "verify: this node keeps no folder %q", r.Folder).WithHint("see `lockstep folder ls`")
		}
		v.only = &f
	}
	sc := n.scrubs
	sc.mu.Lock()
	own := sc.stop != nil
	if own {
		sc.stop(errCommand)
	}
	sc.mu.Unlock()
	select {
	case sc.reading <- struct{}{}:
	default:
		if !own {
			return v.res, control.Errorf(control.CodeFailed, "verify: another `lockstep verify` is under way on this node")
		}
		select {
		case sc.reading <- struct{}{}:
		case <-ctx.Done():
			return v.res, context.Cause(ctx)
		}
	}
	defer func() { <-sc.reading }()
	err := v.run(ctx)
	if home.IsCorrupt(err) {
		return v.res, v.tables(err)
	}
	if err != nil {
		return v.res, err
	}
	if v.anew { // what is wrong then the next one says
		n.end(&cluster.FatalError{Remedy: cluster.Rejoin, Reason: wrongHistory})
		return v.res, nil
	}
	return v.res, n.scrubbed(v, v.only)
}
