package meta

import (
	"encoding/binary"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// version extends Version with the stored fields that only this package uses.
type version struct {
	Version
	// moved is true if the entry was moved here from From, as opposed to copied.
	moved bool
	// unseen is true if the commit's author does not have this version at this path, because
	// its change was merged, carried the entry along with a directory, or followed a concurrent
	// move.
	unseen bool
	// copied is true for a conflict copy or a directory of conflict copies.
	copied bool
	// left is set if this version was moved onto a path that another move had vacated. It is
	// the destination of that other move.
	left id.Path
	// gap is true if the versions immediately before this one were pruned, and gapStart is the
	// revision of the oldest of them. discontinuous is true if they were not all plain edits,
	// in which case older versions may belong to a different file.
	gap, discontinuous bool
	gapStart           id.Revision
	// gapMoveFrom and gapMoveRev are the source and revision of a pruned move that brought the
	// entry here and was followed only by edits. They are zero if there was no such move.
	gapMoveFrom id.Path
	gapMoveRev  id.Revision
	// wasDir is one more than the mode of the newest pruned version if that was a directory,
	// and 0 otherwise.
	wasDir uint32
}

// plain reports whether v is a creation or edit, as opposed to a delete or move.
func (v version) plain() bool { return v.live() && v.From == "" && v.left == "" }

// extendGap records in v that its predecessor, older, is being pruned.
func (v *version) extendGap(older version) {
	if !v.gap && older.Entry.Kind == Dir {
		v.wasDir = older.Entry.Mode + 1
	}
	if !v.discontinuous && v.plain() {
		v.gapMoveFrom, v.gapMoveRev = older.gapMoveFrom, older.gapMoveRev
		if older.live() && older.moved && older.From != v.Path {
			v.gapMoveFrom, v.gapMoveRev = older.From, older.Revision
		}
	}
	retyped := v.live() && v.isDir() != older.isDir() // see commit.ended
	v.gap, v.discontinuous, v.gapStart = true, v.discontinuous || older.discontinuous || !older.plain() || retyped, older.Revision
	if older.gap {
		v.gapStart = older.gapStart
	}
}

func (v version) live() bool { return v.Entry.Kind != Absent }

func (v version) isDir() bool { return v.Entry.Kind == Dir }

// movedTo returns the path to which the previous occupant of v.Path was moved, if any.
func (v version) movedTo() id.Path {
	if v.live() {
		return v.left
	}
	return v.To
}

// hidden reports whether v is a conflict loser that exists only in history.
func (v version) hidden() bool { return v.Lost.Kind != Absent }

// hide converts v to a hidden conflict loser. A directory is returned unchanged because its
// children need a live parent.
func (v version) hide() version {
	if v.Entry.Kind == Dir {
		return v
	}
	v.Lost, v.Entry = v.Entry, Entry{}
	return v
}

// storedEntry returns the entry whose fields are encoded and hashed: Lost for a hidden version
// and Entry otherwise.
func (v Version) storedEntry() Entry {
	if v.Lost.Kind != Absent {
		return v.Lost
	}
	return v.Entry
}

// The first byte of a version row selects its format. Only versionGap rows contain the gap
// fields.
const (
	versionRow = 1
	versionGap = 2
)

const (
	gapDiscontinuous = 1 << iota
	gapHasMove
)

const (
	flagManifest = 1 << iota
	flagContent
	flagFrom
	flagTo
	flagMoved
	flagUnseen
	flagTarget
	flagCopied
)

// appendRow appends the encoding of v to b. The path and revision are stored in the key.
func (v *version) appendRow(b []byte) []byte {
	e := v.storedEntry()
	var flags byte
	set := func(f byte, on bool) {
		if on {
			flags |= f
		}
	}
	set(flagManifest, !e.Manifest.IsZero())
	set(flagContent, !e.Content.IsZero())
	set(flagFrom, v.From != "")
	set(flagTo, v.movedTo() != "")
	set(flagMoved, v.moved)
	set(flagUnseen, v.unseen)
	set(flagCopied, v.copied)
	set(flagTarget, e.Target != "")
	row := byte(versionRow)
	if v.gap {
		row = versionGap
	}
	b = append(b, row, flags, byte(v.Entry.Kind))
	if v.gap {
		gapFlags := uint64(0)
		if v.discontinuous {
			gapFlags = gapDiscontinuous
		}
		if v.gapMoveFrom != "" {
			gapFlags |= gapHasMove
		}
		b = binary.AppendUvarint(b, gapFlags)
		b = binary.AppendUvarint(b, uint64(v.Revision-v.gapStart))
		b = binary.AppendUvarint(b, uint64(v.wasDir))
		if v.gapMoveFrom != "" {
			b = binary.AppendUvarint(b, uint64(v.Revision-v.gapMoveRev))
			b = fields.AppendText(b, string(v.gapMoveFrom))
		}
	}
	b = binary.AppendUvarint(b, uint64(e.Mode))
	b = binary.AppendVarint(b, e.MTime)
	b = binary.AppendVarint(b, e.Size)
	if flags&flagContent != 0 {
		b = append(b, e.Content[:]...)
	}
	if flags&flagManifest != 0 {
		b = append(b, e.Manifest[:]...)
	}
	for _, s := range []string{e.Target, string(v.From), string(v.movedTo())} {
		if s != "" {
			b = fields.AppendText(b, s)
		}
	}
	return b
}

// hasMoveSource reports whether an encoded version has a source path, reading only its flags.
// It returns true for invalid flags so that the caller decodes the row and gets the error.
func hasMoveSource(b []byte) bool {
	switch {
	case len(b) < 3 || b[1]&flagFrom != 0:
		return true
	case b[0] == versionGap:
		return len(b) < 4 || b[3] > gapDiscontinuous // gapHasMove or an unknown flag
	}
	return b[0] != versionRow
}

// decodeVersion is the inverse of appendRow.
func decodeVersion(p id.Path, r id.Revision, b []byte) (version, error) {
	if len(b) < 3 {
		return version{}, fmt.Errorf("%w: version row of %d bytes", ErrCorrupt, len(b))
	}
	if b[0] != versionRow && b[0] != versionGap {
		return version{}, fmt.Errorf("version row %d: %w", b[0], ErrNewer)
	}
	flags := b[1]
	v := version{Version: Version{Path: p, Revision: r}, moved: flags&flagMoved != 0, unseen: flags&flagUnseen != 0, copied: flags&flagCopied != 0}
	v.Entry.Kind = Kind(b[2])
	d := fields.NewReader(b[3:])
	if v.gap = b[0] == versionGap; v.gap {
		gapFlags := d.Uvarint()
		if gapFlags > gapDiscontinuous|gapHasMove {
			return version{}, fmt.Errorf("version gap flags %#x: %w", gapFlags, ErrNewer)
		}
		v.discontinuous = gapFlags&gapDiscontinuous != 0
		v.gapStart = r - id.Revision(d.Uvarint())
		v.wasDir = uint32(d.Uvarint())
		if gapFlags&gapHasMove != 0 {
			v.gapMoveRev = r - id.Revision(d.Uvarint())
			v.gapMoveFrom = id.Path(d.Text(id.MaxPath))
		}
	}
	v.Entry.Mode = uint32(d.Uvarint())
	v.Entry.MTime = d.Varint()
	v.Entry.Size = d.Varint()
	if flags&flagContent != 0 {
		d.Copy(v.Entry.Content[:])
	}
	if flags&flagManifest != 0 {
		d.Copy(v.Entry.Manifest[:])
	}
	if flags&flagTarget != 0 {
		v.Entry.Target = d.Text(id.MaxPath)
	}
	if flags&flagFrom != 0 {
		v.From = id.Path(d.Text(id.MaxPath))
	}
	if flags&flagTo != 0 {
		v.To = id.Path(d.Text(id.MaxPath))
	}
	if v.live() {
		v.left, v.To = v.To, ""
	}
	if !d.Done() || v.Entry.Kind > Symlink || v.gapStart > r || v.gapMoveRev > r || (v.gapMoveFrom == "" && v.gapMoveRev != 0) {
		return version{}, fmt.Errorf("%w: version row of %d bytes", ErrCorrupt, len(b))
	}
	if v.Entry.Kind == Absent && (v.Entry.Target != "" || !v.Entry.Content.IsZero()) {
		v.Lost, v.Entry = v.Entry, Entry{}
		if v.Lost.Kind = File; v.Lost.Target != "" {
			v.Lost.Kind = Symlink
		}
	}
	return v, nil
}
