package local

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func replicationNote(f id.Folder) string { return "takeover/" + f.String() }

// RequestReplication notes, durably, that newest versions of a folder which a node has made are to be packed here.
func (d *DB) RequestReplication(f id.Folder, from id.Node) error {
	// Again, where that is noted: what is under way may be past some files.
	return d.updateReplication(f, func(now []id.Node) []id.Node { return append(now, from) })
}

// ReplicationRequests returns what RequestReplication has noted and FinishReplication not ended.
func (d *DB) ReplicationRequests(f id.Folder) (from []id.Node, err error) {
	b, err := d.Note(replicationNote(f))
	for n := range slices.Chunk(b, len(id.Node{})) {
		if len(n) == len(id.Node{}) {
			from = append(from, id.Node(n))
		}
	}
	return from, err
}

// FinishReplication notes that it is done for those that ReplicationRequests had returned.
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
