package history

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// ErrCorrupt is wrapped by errors about rows that are malformed or missing.
var ErrCorrupt = errors.New("corrupt metadata")

// Flags for the optional fields of an encoded entry.
const (
	hasHash = 1 << iota
	hasManifest
	hasTarget
	hasUser
	hasGroup
	hasXattrs
	allFlags = 1<<iota - 1
)

// appendEntry encodes an entry that does not exist as one zero byte.
func appendEntry(b []byte, e *entry.Entry) []byte {
	b = append(b, byte(e.Kind))
	if !e.Exists() {
		return b
	}
	b = fields.AppendText(append(b, e.Parent[:]...), e.Name)
	b = binary.AppendUvarint(b, uint64(e.Size))
	b = binary.AppendUvarint(b, uint64(e.Mode))
	b = append(fields.AppendTime(b, e.ModTime), 0)
	flags := len(b) - 1
	for i, d := range [...]id.Digest{e.Hash, e.Manifest} {
		if !d.IsZero() {
			b[flags] |= hasHash << i
			b = append(b, d[:]...)
		}
	}
	for i, s := range [...]string{e.Target, e.User, e.Group, e.Xattrs} {
		if s != "" {
			b[flags] |= hasTarget << i
			b = fields.AppendText(b, s)
		}
	}
	return b
}

func readEntry(r *fields.Reader) entry.Entry { return readEntryOf(r, r.Byte()) }

func readEntryOf(r *fields.Reader, kind byte) (e entry.Entry) {
	e.Kind = entry.Kind(kind)
	if !e.Exists() {
		return e
	}
	e.Location = readLocation(r)
	e.Size = int64(r.Uvarint())
	e.Mode = readUint32(r)
	e.ModTime = r.Time()
	flags := r.Byte()
	if flags > allFlags {
		r.Fail()
	}
	if flags&hasHash != 0 {
		r.Copy(e.Hash[:])
	}
	if flags&hasManifest != 0 {
		r.Copy(e.Manifest[:])
	}
	text := func(flag byte) string {
		if flags&flag == 0 {
			return ""
		}
		return r.Text(r.Len())
	}
	e.Target = text(hasTarget)
	e.User = text(hasUser)
	e.Group = text(hasGroup)
	e.Xattrs = text(hasXattrs)
	return e
}

func readLocation(r *fields.Reader) (l entry.Location) {
	r.Copy(l.Parent[:])
	l.Name = r.Text(r.Len())
	return l
}

func readUint32(r *fields.Reader) uint32 {
	n := r.Uvarint()
	if n > math.MaxUint32 {
		r.Fail()
	}
	return uint32(n)
}

// Flags in the kind byte of the new value of a change.
const (
	hidesCopy  = 0x80
	isDoubtful = 0x40
)

// AppendChange appends the encoding of c to b.
func AppendChange(b []byte, c *entry.Change) []byte {
	b = append(append(append(b, c.ID[:]...), c.Version[:]...), c.Base[:]...)
	b = appendEntry(fields.AppendTime(b, c.Saved), &c.Old)
	kind := len(b)
	b = appendEntry(b, &c.New)
	b[kind] = min(b[kind], isDoubtful-1) // An invalid kind stays invalid, and is not read as a flag.
	if c.HideCopy {
		b[kind] |= hidesCopy
	}
	if c.Doubtful {
		b[kind] |= isDoubtful
	}
	return b
}

// ReadChange is the inverse of AppendChange. It reports errors through r. It does not call
// [entry.Change.Check].
func ReadChange(r *fields.Reader) (c entry.Change) {
	r.Copy(c.ID[:])
	r.Copy(c.Version[:])
	r.Copy(c.Base[:])
	c.Saved = r.Time()
	c.Old = readEntry(r)
	kind := r.Byte()
	c.New = readEntryOf(r, kind&^(hidesCopy|isDoubtful))
	c.HideCopy = kind&hidesCopy != 0
	c.Doubtful = kind&isDoubtful != 0
	return c
}

// Record is a stored version. The zero Record means that there is none.
type Record struct {
	entry.Version
	Revision id.Revision
	// CopyOf is the entry that won the conflict, in a version that creates a conflict copy.
	CopyOf entry.ID
	// Gap is the revision of the oldest of the pruned versions just before this one, or 0.
	Gap id.Revision
	// Purged is true if the content of this version has been removed from history.
	Purged bool
}

// prunedPredecessorAt reports whether the version that was current at r, which is before x, has been pruned.
func (x *Record) prunedPredecessorAt(r id.Revision) bool { return x.Gap != 0 && x.Gap <= r }

// Flags in the state byte of a record.
const (
	isCopy   = 0x80 // CopyOf follows
	isPurged = 0x40
)

// Append appends the canonical encoding of all fields but ID, Revision, Gap and Purged to b.
func (x *Record) Append(b []byte) []byte {
	if x.CopyOf == entry.Root {
		b = append(b, byte(x.State))
	} else {
		b = append(append(b, byte(x.State)|isCopy), x.CopyOf[:]...)
	}
	if x.State == entry.Redirected {
		b = append(b, x.Redirect[:]...)
	}
	return appendEntry(fields.AppendTime(append(b, x.Version.Version[:]...), x.Saved), &x.Entry)
}

func (x *Record) appendRow(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(x.Gap))
	state := len(b)
	b = x.Append(b)
	if x.Purged {
		b[state] |= isPurged
	}
	return b
}

// decodeRow is the inverse of appendRow. It reports whether b is well formed.
func (x *Record) decodeRow(b []byte) bool {
	r := fields.NewReader(b)
	x.Gap = id.Revision(r.Uvarint())
	x.Read(r)
	return r.Done() && x.State != 0 && x.State <= entry.Redirected && x.Exists() && x.Kind <= entry.Symlink
}

// Read is the inverse of Append. It reports errors through r, and does not check the values.
func (x *Record) Read(r *fields.Reader) {
	state := r.Byte()
	x.Purged = state&isPurged != 0
	if state&isCopy != 0 {
		r.Copy(x.CopyOf[:])
	}
	x.State = entry.State(state &^ (isCopy | isPurged))
	if x.State == entry.Redirected {
		r.Copy(x.Redirect[:])
	}
	r.Copy(x.Version.Version[:])
	x.Saved = r.Time()
	x.Entry = readEntry(r)
}
