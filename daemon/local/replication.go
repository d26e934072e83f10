package local

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func replicationNote(f id.Folder) string { return "replicate/" + f.String() }

// RequestReplication durably requests that the current versions written by a node be packed here.
func (d *DB) RequestReplication(f id.Folder, from id.Node) error {
	// A duplicate is kept, because a pass in progress may already have skipped some files.
	return d.updateReplication(f, func(now []id.Node) []id.Node { return append(now, from) })
}

// ReplicationRequests returns the unfinished requests, oldest first.
func (d *DB) ReplicationRequests(f id.Folder) (from []id.Node, err error) {
	b, err := d.Note(replicationNote(f))
	for n := range slices.Chunk(b, len(id.Node{})) {
		if len(n) == len(id.Node{}) {
			from = append(from, id.Node(n))
		}
	}
	return from, err
}

// FinishReplication removes the requests that ReplicationRequests returned. Later ones remain.
func (d *DB) FinishReplication(f id.Folder, from []id.Node) error {
	return d.updateReplication(f, func(now []id.Node) []id.Node { return now[min(len(from), len(now)):] })
}

func (d *DB) updateReplication(f id.Folder, change func([]id.Node) []id.Node) error {
	d.replicationMu.Lock()
	defer d.replicationMu.Unlock()
	now, err := d.ReplicationRequests(f)
	if err != nil {
		return err
	}
	var b []byte // nil drops the note
	for _, n := range change(now) {
		b = append(b, n[:]...)
	}
	return d.SetNote(replicationNote(f), b, true)
}
