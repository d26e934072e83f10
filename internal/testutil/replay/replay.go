// Package replay gives a committed log to a state machine entry by entry, and shows each
// command of a folder with the state right before and after it. Tests judge by that what
// was made of the logs of real clusters.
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

// Judge is told, in the order of the log, of each command of a folder that got an outcome:
// once, though it may have been proposed again. The views are open during the call only. It
// returns what is wrong, for people.
type Judge interface {
	Commit(before, after *meta.View, author id.Node, seq id.Sequence, c meta.CommitCmd, o meta.Outcome) []string
	// Other is told of what is no commit: a rollback, a change of the folder's options.
	Other(after *meta.View, folder id.Folder, author id.Node, seq id.Sequence, o meta.Outcome) []string
}

// Replay is a log under way. Not safe for concurrent use.
type Replay struct {
	m     *meta.Machine
	judge Judge
	parts map[proposal][][]byte // of bodies under way
}

type proposal struct {
	node id.Node
	lane id.Folder
	seq  id.Sequence
	hash id.Digest
}

// New goes on with the log where m is.
func New(m *meta.Machine, j Judge) *Replay {
	return &Replay{m: m, judge: j, parts: make(map[proposal][][]byte)}
}

// Apply applies the next entry, and returns what the judge finds wrong.
func (r *Replay) Apply(e meta.IndexedEntry) (bad []string, err error) {
	if len(e.Data) == 0 {
		return nil, r.m.Apply(e.Index, nil)
	}
	p, err := meta.ReadEntry(e.Data)
	if err != nil {
		return nil, fmt.Errorf("read log entry %d: %w", e.Index, err)
	}
	of := proposal{p.Node, p.Lane, p.Sequence, p.Hash}
	if r.parts[of] == nil {
		r.parts[of] = make([][]byte, p.Parts)
	}
	r.parts[of][p.Number] = p.Data
	before := r.m.View()
	defer func() { err = errors.Join(err, before.Close()) }()
	if err := r.m.Apply(e.Index, e.Data); err != nil {
		return nil, err
	}
	if _, done := r.m.Result(e.Index); !done {
		return nil, nil
	}
	body := meta.Body{Parts: r.parts[of], Hash: p.Hash}
	delete(r.parts, of)
	after := r.m.View()
	defer func() { err = errors.Join(err, after.Close()) }()
	was, e1 := before.Lane(p.Node, p.Lane)
	is, e2 := after.Lane(p.Node, p.Lane)
	if err := errors.Join(e1, e2); err != nil || was.Last >= p.Sequence || is.Last != p.Sequence {
		return nil, err // it had its outcome before, or has no place in the lane
	}
	o, _, err := after.Outcome(p.Node, p.Lane, p.Sequence)
	if err != nil {
		return nil, err
	}
	c, err := body.Command()
	if err != nil {
		return nil, fmt.Errorf("read the proposal that ends at log entry %d: %w", e.Index, err)
	}
	return r.show(before, after, p.Envelope, c, o), nil
}

func (r *Replay) show(before, after *meta.View, env meta.Envelope, c meta.Command, o meta.Outcome) []string {
	folder := env.Lane
	switch c := c.(type) {
	case meta.CommitCmd:
		return r.judge.Commit(before, after, env.Node, env.Sequence, c, o)
	case meta.FolderCmd: // in the cluster's lane
		folder = c.ID
	}
	if folder.IsZero() {
		return nil
	}
	return r.judge.Other(after, folder, env.Node, env.Sequence, o)
}

// All replays a whole log in memory, and returns what the judge finds wrong. end, which may
// be nil, is called with the last state.
func All(log []meta.IndexedEntry, j Judge, end func(*meta.View) error) (bad []string, err error) {
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	m, err := meta.NewMachine(oneDB{db}, nil)
	if err != nil {
		return nil, err
	}
	r := New(m, j)
	for _, e := range log {
		more, err := r.Apply(e)
		if err != nil {
			return bad, err
		}
		for _, b := range more {
			bad = append(bad, fmt.Sprintf("log entry %d: %s", e.Index, b))
		}
	}
	if end == nil {
		return bad, nil
	}
	v := m.View()
	return bad, errors.Join(end(v), v.Close())
}

type oneDB struct{ db *kv.DB }

func (d oneDB) Acquire() (*kv.DB, func()) { return d.db, func() {} }

// Load reads a log as tests save it: gob, one or more lists of entries.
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
