package folder

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// changed reports whether more than its name has changed.
func (r *rename) changed() bool { return !r.unsure && r.row.Entry != r.fd.disk.Entry }

// edited reports whether its content has.
func (r *rename) edited() bool { return r.changed() && !r.row.Entry.SameContent(r.fd.disk.Entry) }

// isRecorded reports whether what was found is the file of a row that has its inode number, and not
// a new one that was given the number again.
func isRecorded(f vfs.FS, fd *found, row local.Row) bool {
	if row.Entry == fd.disk.Entry {
		return true
	}
	if row.Stat.Kind != vfs.File || lostToCut(row) || row.Stat.Same(fd.disk.Stat) {
		return false // what differs may be the work of a power cut, or of the disk
	}
	if same, known := vfs.StillIs(f, fd.path, row.Stat); known {
		return same
	}
	return row.Entry.SameContent(fd.disk.Entry) && row.Entry.Size > 0
}

// moveChanged proposes the renames of files that were changed too, if there are any, for a commit of their
// own: a put in the same one would take the place of the move's version, and history would not know where the
// file came from. It brings the paths of that commit to the front of all, and returns how many they are. The
// changed files are not among them: with the rest they are edits like any. mu is held.
func (e *Engine) moveChanged(p *proposal, rs *renames, all []*found) (n int, moved bool) {
	for _, fd := range all {
		if r := rs.to[fd.path]; r != nil && !r.done && r.changed() && p.size <= e.commitMax/2 {
			e.proposeRename(p, rs, r)
			moved = true
		}
	}
	if !moved {
		return 0, false
	}
	above := make(map[id.Path]bool) // directories: new ones must be there before
	for _, m := range p.changes.moves {
		for d := m.Path.Dir(); d != "" && !above[d]; d = d.Dir() {
			above[d] = true
		}
	}
	var first, rest []*found
	for _, fd := range all {
		if r := rs.to[fd.path]; above[fd.path] || p.handled[fd.path] && (r == nil || !r.changed()) {
			first = append(first, fd)
		} else {
			rest = append(rest, fd)
		}
	}
	copy(all, slices.Concat(first, rest))
	return len(first), true
}
