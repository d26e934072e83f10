package snapshots

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// errForeign is returned for a reader or sink that Store did not create.
var errForeign = errors.New("snapshot is not from this node's snapshot store")

// Checkpoint begins a local snapshot. write must create the directory that it is given, with the state
// at index applied. The result can be persisted to a sink of this store, and must be released.
func (s *Store) Checkpoint(applied uint64, write func(dir string) error) (raft.FSMSnapshot, error) {
	dir := s.fs.PathJoin(s.dir, fmt.Sprintf("%scheckpoint-%020d", tempPrefix, applied))
	if err := s.fs.RemoveAll(dir); err != nil { // an earlier attempt may have left it
		return nil, err
	}
	if err := write(dir); err != nil {
		return nil, err
	}
	return &checkpoint{s: s, dir: dir, applied: applied}, nil
}

// checkpoint is a store checkpoint that has not yet been persisted as a snapshot.
type checkpoint struct {
	s       *Store
	dir     string
	applied uint64
}

// Persist implements raft.FSMSnapshot. It runs while entries are being applied.
func (c *checkpoint) Persist(s raft.SnapshotSink) error {
	k, ok := s.(*sink)
	if !ok {
		return errForeign
	}
	if c.applied > k.m.Index {
		return fmt.Errorf("persist snapshot: checkpoint index %d exceeds snapshot index %d", c.applied, k.m.Index)
	}
	if err := k.adopt(c.dir); err != nil {
		return errors.Join(fmt.Errorf("persist snapshot: %w", err), k.Cancel())
	}
	return k.Close()
}

// Release implements raft.FSMSnapshot.
func (c *checkpoint) Release() {
	if err := c.s.fs.RemoveAll(c.dir); err != nil {
		c.s.log.Error("failed to remove checkpoint", "error", err)
	}
}
