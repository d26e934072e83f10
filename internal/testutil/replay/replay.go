// Package replay applies a saved Raft log to a state machine and passes each folder command,
// with the states before and after it, to a checker. Tests use it to verify the logs of real
// and simulated clusters.
//
// The end-to-end stress test saves a log if LOCKSTEP_STORM_LOG is set. To inspect saved logs,
// set LOCKSTEP_LOGS and run TestSavedLogStats or TestPrintSavedLog in this package with -v.
package replay

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
)

// Checker is called once for each applied folder command, in log order. Retries and proposals
// refused for their session or sequence number are skipped. The views are valid only during the
// call. Both methods return descriptions of any violations.
type Checker interface {
	Commit(before, after *meta.View, author id.Node, seq id.Sequence, c meta.CommitCmd, o meta.Outcome) []string
	// Other is called for commands other than commits, such as rollbacks and option changes.
	Other(after *meta.View, folder id.Folder, author id.Node, seq id.Sequence, o meta.Outcome) []string
}

// Replay applies a log incrementally. It is not safe for concurrent use.
type Replay struct {
	m       *meta.Machine
	checker Checker
	parts   map[proposal][][]byte // parts of incomplete bodies
}

type proposal struct {
	node id.Node
	lane id.Folder
	seq  id.Sequence
	hash id.Digest
}

// New returns a Replay that continues from the current state of m.
func New(m *meta.Machine, checker Checker) *Replay {
	return &Replay{m: m, checker: checker, parts: make(map[proposal][][]byte)}
}

// Apply applies the next entry and returns the violations that the checker reports.
func (r *Replay) Apply(e meta.IndexedEntry) (violations []string, err error) {
	if len(e.Data) == 0 {
		return nil, r.m.Apply(e.Index, nil)
	}
	p, err := meta.ReadEntry(e.Data)
	if err != nil {
		return nil, fmt.Errorf("read log entry %d: %w", e.Index, err)
	}
	key := proposal{p.Node, p.Lane, p.Sequence, p.Hash}
	if r.parts[key] == nil {
		r.parts[key] = make([][]byte, p.Parts)
	}
	r.parts[key][p.Number] = p.Data
	before := r.m.View()
	defer func() { err = errors.Join(err, before.Close()) }()
	if err := r.m.Apply(e.Index, e.Data); err != nil {
		return nil, err
	}
	if _, done := r.m.Result(e.Index); !done {
		return nil, nil
	}
	body := meta.Body{Parts: r.parts[key], Hash: p.Hash}
	delete(r.parts, key)
	after := r.m.View()
	defer func() { err = errors.Join(err, after.Close()) }()
	prev, e1 := before.Lane(p.Node, p.Lane)
	cur, e2 := after.Lane(p.Node, p.Lane)
	if err := errors.Join(e1, e2); err != nil || prev.Last >= p.Sequence || cur.Last != p.Sequence {
		return nil, err // the lane did not advance: a retry or a refused envelope
	}
	o, _, err := after.Outcome(p.Node, p.Lane, p.Sequence)
	if err != nil {
		return nil, err
	}
	c, err := body.Command()
	if err != nil {
		return nil, fmt.Errorf("read the proposal that ends at log entry %d: %w", e.Index, err)
	}
	return r.check(before, after, p.Envelope, c, o), nil
}

func (r *Replay) check(before, after *meta.View, env meta.Envelope, c meta.Command, o meta.Outcome) []string {
	folder := env.Lane
	switch c := c.(type) {
	case meta.CommitCmd:
		return r.checker.Commit(before, after, env.Node, env.Sequence, c, o)
	case meta.FolderCmd: // proposed in the cluster lane
		folder = c.ID
	}
	if folder.IsZero() {
		return nil
	}
	return r.checker.Other(after, folder, env.Node, env.Sequence, o)
}

// All replays a whole log in memory and returns the violations that the checker reports. If end
// is not nil, it is called with the final state.
func All(log []meta.IndexedEntry, checker Checker, end func(*meta.View) error) (violations []string, err error) {
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	m, err := meta.NewMachine(oneDB{db}, nil)
	if err != nil {
		return nil, err
	}
	r := New(m, checker)
	for _, e := range log {
		more, err := r.Apply(e)
		if err != nil {
			return violations, err
		}
		for _, b := range more {
			violations = append(violations, fmt.Sprintf("log entry %d: %s", e.Index, b))
		}
	}
	if end == nil {
		return violations, nil
	}
	v := m.View()
	return violations, errors.Join(end(v), v.Close())
}

type oneDB struct{ db *kv.DB }

func (d oneDB) Acquire() (*kv.DB, func()) { return d.db, func() {} }

// Load reads a saved log, which is a gob stream of []meta.IndexedEntry values.
func Load(r io.Reader) (log []meta.IndexedEntry, err error) {
	d := gob.NewDecoder(r)
	for {
		var more []meta.IndexedEntry
		if err := d.Decode(&more); errors.Is(err, io.EOF) {
			return log, nil
		} else if err != nil {
			return log, fmt.Errorf("read a saved log: %w", err)
		}
		log = append(log, more...)
	}
}
