package meta

import (
	"encoding/binary"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// version is what a version row holds beside Version.
type version struct {
	Version
	// moved: the entry came here by a move and is the one that was at From.
	moved bool
	// unseen: the author of the commit has not got this at this path: his change was merged into
	// it, or carried it along, or has followed others' move here.
	unseen bool
	// copied: it is at a path that the author did not choose: a conflict copy, or a
	// directory of such.
	copied bool
	// left is To of what a move has put in the place of the tombstone.
	left id.Path
	// gap: versions of the path right before this one were dropped, the oldest of revision
	// since; parted: not all of them were edits, so what is older may be another entry.
	gap, parted bool
	since       id.Revision
	// came is from where a move in the gap, of revision cameAt, had brought the entry, which was edited
	// since: "" where it was not so.
	came   id.Path
	cameAt id.Revision
	// wasDir is the mode of the directory that the path was before the gap's end, plus
	// one; 0 if it was none.
	wasDir uint32
}

// plain reports whether v is what a new file or an edit makes: no end and no move.
func (v version) plain() bool { return v.live() && v.From == "" && v.left == "" }

// after has v follow older, which is dropped from before it.
func (v *version) after(older version) {
	if !v.gap && older.Entry.Kind == Dir {
		v.wasDir = older.Entry.Mode + 1
	}
	if !v.parted && v.plain() {
		v.came, v.cameAt = older.came, older.cameAt
		if older.live() && older.moved && older.From != v.Path {
			v.came, v.cameAt = older.From, older.Revision
		}
	}
	retyped := v.live() && v.isDir() != older.isDir() // see commit.ended
	v.gap, v.parted, v.since = true, v.parted || older.parted || !older.plain() || retyped, older.Revision
	if older.gap {
		v.since = older.since
	}
}

func (v version) live() bool { return v.Entry.Kind != Absent }

func (v version) isDir() bool { return v.Entry.Kind == Dir }

// went is where a move took what was at the path before v.
func (v version) went() id.Path {
	if v.live() {
		return v.left
	}
	return v.To
}

// hidden reports whether v is what lost a conflict that made no copy.
func (v version) hidden() bool { return v.Lost.Kind != Absent }

// hide returns v as what lost without a copy. A directory cannot: what is in it needs
// a place.
func (v version) hide() version {
	if v.Entry.Kind == Dir {
		return v
	}
	v.Lost, v.Entry = v.Entry, Entry{}
	return v
}

// held is what the row and the digest hold beside the kind: of a hidden version the
// fields of what lost, whose kind follows from them.
func (v Version) held() Entry {
	if v.Lost.Kind != Absent {
		return v.Lost
	}
	return v.Entry
}

// The first byte of a version row: of one with a gap before it another, for only those
// have the bytes that say more of it.
const (
	versionRow = 1
	versionGap = 2
)

const (
	gapParted = 1 << iota
	gapCame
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

// appendRow appends the row's value; path and revision are in the key.
func (v *version) appendRow(b []byte) []byte {
	e := v.held()
	var flags byte
	set := func(f byte, on bool) {
		if on {
			flags |= f
		}
	}
	set(flagManifest, !e.Manifest.IsZero())
	set(flagContent, !e.Content.IsZero())
	set(flagFrom, v.From != "")
	set(flagTo, v.went() != "")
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
		marks := uint64(0)
		if v.parted {
			marks = gapParted
		}
		if v.came != "" {
			marks |= gapCame
		}
		b = binary.AppendUvarint(b, marks)
		b = binary.AppendUvarint(b, uint64(v.Revision-v.since))
		b = binary.AppendUvarint(b, uint64(v.wasDir))
		if v.came != "" {
			b = binary.AppendUvarint(b, uint64(v.Revision-v.cameAt))
			b = fields.AppendText(b, string(v.came))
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
	for _, s := range []string{e.Target, string(v.From), string(v.went())} {
		if s != "" {
			b = fields.AppendText(b, s)
		}
	}
	return b
}

// namesOrigin reports, by the marks that a version row begins with, whether it names a path that the entry
// came from. It is true for a row that decodeVersion refuses for its marks.
func namesOrigin(b []byte) bool {
	switch {
	case len(b) < 3 || b[1]&flagFrom != 0:
		return true
	case b[0] == versionGap:
		return len(b) < 4 || b[3] > gapParted // gapCame, or what is newer than this program
	}
	return b[0] != versionRow
}

// decodeVersion reads what appendRow wrote.
func decodeVersion(p id.Path, r id.Revision, b []byte) (version, error) {
	if len(b) < 3 {
		return version{}, fmt.Errorf("%w: version row of %d bytes", ErrDamaged, len(b))
	}
	if b[0] != versionRow && b[0] != versionGap {
		return version{}, fmt.Errorf("version row %d: %w", b[0], ErrNewer)
	}
	flags := b[1]
	v := version{Version: Version{Path: p, Revision: r}, moved: flags&flagMoved != 0, unseen: flags&flagUnseen != 0, copied: flags&flagCopied != 0}
	v.Entry.Kind = Kind(b[2])
	d := fields.NewReader(b[3:])
	if v.gap = b[0] == versionGap; v.gap {
		marks := d.Uvarint()
		if marks > gapParted|gapCame {
			return version{}, fmt.Errorf("marks %#x of a version: %w", marks, ErrNewer)
		}
		v.parted = marks&gapParted != 0
		v.since = r - id.Revision(d.Uvarint())
		v.wasDir = uint32(d.Uvarint())
		if marks&gapCame != 0 {
			v.cameAt = r - id.Revision(d.Uvarint())
			v.came = id.Path(d.Text(id.MaxPath))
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
	if !d.Done() || v.Entry.Kind > Symlink || v.since > r || v.cameAt > r || (v.came == "" && v.cameAt != 0) {
		return version{}, fmt.Errorf("%w: version row of %d bytes", ErrDamaged, len(b))
	}
	if v.Entry.Kind == Absent && (v.Entry.Target != "" || !v.Entry.Content.IsZero()) {
		v.Lost, v.Entry = v.Entry, Entry{}
		if v.Lost.Kind = File; v.Lost.Target != "" {
			v.Lost.Kind = Symlink
		}
	}
	return v, nil
}
