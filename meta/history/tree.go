// Package history stores the versions of a folder's entries and reads them at any revision.
//
// A [Tree] reads and writes by entry ID. [Paths] answers questions about paths on top of it. No row
// contains a path, so moving a directory writes one version, however many descendants it has.
//
// Rows newer than a Tree's head are invisible to it. A large revision can therefore be written in
// several batches before it is published.
//
// Pruning deletes only versions that have a successor. The name index is never pruned.
package history

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// A key starts with one of these bytes and the folder's ID. Inverted revisions sort newest first.
const (
	keyVersion  = 'v' // entry ^revision -> Record
	keyName     = 'e' // parent name NUL ^revision -> state and entry, or nothing if vacated
	keyRevision = 'r' // revision entry -> nothing
	keyAlias    = 'A' // version -> entry, proposed location, actual location
	keyMark     = 'W' // entry -> nothing; see MarkKey

	keyWithdrawal = 'X' // entry -> revision; see withdrawalKey

	prefixLen   = 1 + len(id.Folder{})
	idLen       = len(entry.ID{})
	revisionLen = 8
)

// table builds the keys of one kind of row and holds an iterator over them. Every read is a seek,
// so loops over one table can nest. A key is valid until the next one is built.
type table struct {
	buf []byte
	it  *kv.Iter
}

func openTable(kind byte, f id.Folder) table {
	return table{buf: append(append(make([]byte, 0, 96), kind), f[:]...)}
}

func (x *table) key(i [idLen]byte) []byte { return append(x.buf, i[:]...) }

func appendInverted(b []byte, r id.Revision) []byte {
	return binary.BigEndian.AppendUint64(b, ^uint64(r))
}

func readInverted(b []byte) id.Revision { return id.Revision(^binary.BigEndian.Uint64(b)) }

func (t *Tree) versionKey(i entry.ID, r id.Revision) []byte {
	return appendInverted(t.versions.key(i), r)
}

func (t *Tree) nameKey(l entry.Location, r id.Revision) []byte {
	return appendInverted(append(append(t.names.key(l.Parent), l.Name...), 0), r)
}

func (t *Tree) revisionKey(p Position) []byte {
	return append(binary.BigEndian.AppendUint64(t.revisions.buf, uint64(p.Revision)), p.ID[:]...)
}

// Tree is a folder's history up to a head revision. It implements [rules.Tree]. After a read fails,
// all reads return zero values and Err returns the cause. A Tree is not safe for concurrent use.
type Tree struct {
	db     kv.Reader
	folder id.Folder
	head   id.Revision
	err    error

	versions, names, revisions, aliases, marks table
	// withdrawals is opened on demand, because few folders have any.
	withdrawals table

	// shared is db if the Tree hides what is withdrawn, and otherwise nil.
	shared              *ShareRows
	lastWithdrawal      id.Revision
	knowsLastWithdrawal bool

	// last is the result of At for lastQuery. Callers often ask about one entry several times.
	lastQuery Position
	last      Record
	dirPaths  map[Position]id.Path
}

// Open returns the history of folder f. It does no I/O. The caller must close the Tree before db.
// If db is a *ShareRows, the Tree lacks what is withdrawn.
func Open(db kv.Reader, f id.Folder, head id.Revision) *Tree {
	open := func(kind byte) table { return openTable(kind, f) }
	shared, _ := db.(*ShareRows)
	return &Tree{
		db: db, folder: f, head: head, shared: shared,
		versions: open(keyVersion), names: open(keyName), revisions: open(keyRevision), aliases: open(keyAlias), marks: open(keyMark),
	}
}

// Err returns the first error.
func (t *Tree) Err() error { return t.err }

// Fail records err, unless it is nil or there is an earlier error.
func (t *Tree) Fail(err error) {
	if t.err == nil {
		t.err = err
	}
}

func (t *Tree) corrupt(x *table) { t.Fail(fmt.Errorf("%w: history row %x", ErrCorrupt, x.it.Key())) }

// Close releases the Tree's iterators and returns Err. It may be called more than once.
func (t *Tree) Close() error {
	for _, x := range []*table{&t.versions, &t.names, &t.revisions, &t.aliases, &t.marks, &t.withdrawals} {
		if x.it != nil {
			t.Fail(x.it.Close())
			x.it = nil
		}
	}
	return t.err
}

// seek moves to the first row at or after key. If that has the first n bytes of key, seek returns
// the rest of its key.
func (t *Tree) seek(x *table, key []byte, n int) (rest []byte, ok bool) {
	if x.it == nil && t.err == nil {
		x.it, t.err = t.db.Iter(x.buf, kv.PrefixEnd(x.buf))
	}
	if t.err != nil {
		return nil, false
	}
	x.it.Seek(key)
	if !x.it.Next() {
		t.Fail(x.it.Err())
		return nil, false
	}
	return bytes.CutPrefix(x.it.Key(), key[:n])
}

// record is like storedRecord, but passes over the versions that the Tree hides.
func (t *Tree) record(key []byte, n int) Record {
	x := t.storedRecord(key, n)
	for x.Revision != 0 && t.hidesAny() && t.IsWithdrawn(&x) {
		x = t.storedRecord(t.versionKey(x.ID, 0), n) // The entry's older versions are withdrawn too.
	}
	if t.err != nil {
		return Record{}
	}
	return x
}

// storedRecord decodes the version that seek finds.
func (t *Tree) storedRecord(key []byte, n int) (x Record) {
	if _, ok := t.seek(&t.versions, key, n); !ok {
		return x
	}
	k := t.versions.it.Key()[prefixLen:]
	if len(k) == idLen+revisionLen && x.decodeRow(t.versions.it.Value()) {
		x.ID = entry.ID(k)
		x.Revision = readInverted(k[idLen:])
		if x.Revision != 0 {
			return x
		}
	}
	t.corrupt(&t.versions)
	return Record{}
}

// At returns an entry's newest stored version at or before r.
func (t *Tree) At(i entry.ID, r id.Revision) Record {
	r = min(r, t.head)
	if i == entry.Root || r == 0 || t.err != nil {
		return Record{}
	}
	if i != t.lastQuery.ID || r > t.lastQuery.Revision || r < t.last.Revision {
		t.lastQuery = Position{r, i}
		t.last = t.record(t.versionKey(i, r), prefixLen+idLen)
	}
	return t.last
}

// Head returns an entry's newest version, or the zero Version if it is unknown.
func (t *Tree) Head(i entry.ID) entry.Version { return t.At(i, t.head).Version }

// IDStartingWith returns the first ID that has a prefix, among those of all stored versions. It returns entry.Root if
// there is none.
func (t *Tree) IDStartingWith(prefix []byte) entry.ID {
	return t.record(append(t.versions.buf, prefix...), prefixLen+len(prefix)).ID
}

// Revision returns the revision of an entry's newest version, or 0 if it is unknown.
func (t *Tree) Revision(i entry.ID) id.Revision { return t.At(i, t.head).Revision }

// Records yields an entry's stored versions at or before r, newest first.
func (t *Tree) Records(i entry.ID, r id.Revision) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for x := t.At(i, r); x.Revision != 0 && yield(x); {
			x = t.At(i, x.Revision-1)
		}
	}
}

// Versions yields an entry's stored versions, newest first.
func (t *Tree) Versions(i entry.ID) iter.Seq[entry.Version] {
	return func(yield func(entry.Version) bool) {
		t.Records(i, t.head)(func(x Record) bool { return yield(x.Version) })
	}
}

// CanUndelete reports whether an entry is Deleted, and its last content is neither pruned nor purged.
func (t *Tree) CanUndelete(i entry.ID) bool {
	head := t.At(i, t.head)
	if head.State != entry.Deleted {
		return false
	}
	last := t.At(i, head.Revision-1)
	return last.IsLive() && !last.Purged && last.Content == head.Content
}

// All yields every stored version, even beyond the head, by ID and then newest first.
func (t *Tree) All() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for x := t.record(t.versions.buf, 0); x.Revision != 0 && yield(x); {
			x = t.record(t.versionKey(x.ID, x.Revision-1), 0)
		}
	}
}

// binding is a row of the name index. Its state is Live, Hidden, or zero if the name is vacant.
type binding struct {
	id       entry.ID
	state    entry.State
	revision id.Revision
}

func (t *Tree) binding(l entry.Location, r id.Revision) binding {
	if t.hidesAny() {
		return t.visibleBinding(l, r)
	}
	return t.storedBinding(l, r)
}

func (t *Tree) storedBinding(l entry.Location, r id.Revision) (b binding) {
	key := t.nameKey(l, min(r, t.head))
	rest, ok := t.seek(&t.names, key, len(key)-revisionLen)
	if !ok {
		return b
	}
	value := t.names.it.Value()
	validValue := len(value) == 0 || len(value) == 1+idLen
	if len(rest) != revisionLen || !validValue {
		t.corrupt(&t.names)
		return b
	}
	b.revision = readInverted(rest)
	if len(value) != 0 {
		b.state = entry.State(value[0])
		b.id = entry.ID(value[1:])
	}
	return b
}

// ChildAt returns the entry that was live at a location at revision r.
func (t *Tree) ChildAt(l entry.Location, r id.Revision) (entry.ID, bool) {
	if b := t.binding(l, r); b.state == entry.Live {
		return b.id, true
	}
	return entry.ID{}, false
}

// PreviousChild returns the last entry that was live at a location before revision r, and the revision at
// which it left, which is r if it was still there. That is 0 if there is no such entry.
func (t *Tree) PreviousChild(l entry.Location, r id.Revision) (entry.ID, id.Revision) {
	left := r
	b := t.binding(l, r-1)
	if b.state == 0 && b.revision != 0 {
		left = b.revision
		b = t.binding(l, left-1)
	}
	if b.state != entry.Live {
		return entry.ID{}, 0
	}
	return b.id, left
}

// NameAt returns the name that an entry had in dir at revision r, even if that is pruned, or "". It takes two
// seeks for each name that the directory has ever had.
func (t *Tree) NameAt(dir, i entry.ID, r id.Revision) string {
	for name := t.nextName(dir, ""); name != ""; name = t.nextName(dir, name+successor) {
		if child, ok := t.ChildAt(entry.Location{Parent: dir, Name: name}, r); ok && child == i {
			return name
		}
	}
	return ""
}

// Child returns the live entry at a location.
func (t *Tree) Child(l entry.Location) (entry.ID, bool) { return t.ChildAt(l, t.head) }

// successor turns a name or path into the next possible one when it is appended.
const successor = "\x01"

// nextName returns the first name at or after from that was ever used in dir, or "".
func (t *Tree) nextName(dir entry.ID, from string) string {
	name := t.nextStoredName(dir, from)
	for name != "" && t.hidesAny() && t.visibleBinding(entry.Location{Parent: dir, Name: name}, t.head).revision == 0 {
		name = t.nextStoredName(dir, name+successor)
	}
	return name
}

func (t *Tree) nextStoredName(dir entry.ID, from string) string {
	rest, ok := t.seek(&t.names, append(t.names.key(dir), from...), prefixLen+idLen)
	if !ok {
		return ""
	}
	n := bytes.IndexByte(rest, 0)
	if n <= 0 {
		t.corrupt(&t.names)
		return ""
	}
	return string(rest[:n])
}

// Children yields the live entries of a directory in byte order of their names. It takes one seek
// for each name that the directory has ever had.
func (t *Tree) Children(dir entry.ID) iter.Seq[entry.ID] { return t.childrenFrom(dir, "") }

// ChildrenAfter is like Children, but yields only the names that sort after the given one.
func (t *Tree) ChildrenAfter(dir entry.ID, name string) iter.Seq[entry.ID] {
	return t.childrenFrom(dir, name+successor)
}

func (t *Tree) childrenFrom(dir entry.ID, from string) iter.Seq[entry.ID] {
	return func(yield func(entry.ID) bool) {
		for name := t.nextName(dir, from); name != ""; name = t.nextName(dir, name+successor) {
			if i, ok := t.Child(entry.Location{Parent: dir, Name: name}); ok && !yield(i) {
				return
			}
		}
	}
}

// Alias returns where a version ended up, if that is not where its author put it.
func (t *Tree) Alias(v entry.VersionID) (rules.Alias, bool) {
	if _, ok := t.seek(&t.aliases, t.aliases.key(v), prefixLen+idLen); !ok {
		return rules.Alias{}, false
	}
	a, r := rules.Alias{Version: v}, fields.NewReader(t.aliases.it.Value())
	r.Copy(a.ID[:])
	a.Proposed = readLocation(r)
	a.Actual = readLocation(r)
	if !r.Done() {
		t.corrupt(&t.aliases)
		return rules.Alias{}, false
	}
	return a, true
}

// Position identifies a version in the revision index.
type Position struct {
	Revision id.Revision
	ID       entry.ID
}

// Compare orders positions by revision and then by ID.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Revision, q.Revision), bytes.Compare(p.ID[:], q.ID[:]))
}

// Positions yields the stored versions in [from, end), in order.
func (t *Tree) Positions(from, end Position) iter.Seq[Position] {
	return func(yield func(Position) bool) {
		for key := t.revisionKey(from); ; {
			rest, ok := t.seek(&t.revisions, key, prefixLen)
			if !ok {
				return
			}
			if len(rest) != revisionLen+idLen {
				t.corrupt(&t.revisions)
				return
			}
			p := Position{id.Revision(binary.BigEndian.Uint64(rest)), entry.ID(rest[revisionLen:])}
			if p.Revision > t.head || p.Compare(end) >= 0 {
				return
			}
			mayBeHidden := t.shared != nil && p.Revision <= t.LastWithdrawal()
			isHidden := mayBeHidden && t.At(p.ID, p.Revision).Revision == 0
			if !isHidden && !yield(p) {
				return
			}
			key = append(t.revisionKey(p), 0)
		}
	}
}

// Between yields the stored versions of the revisions from first to last inclusive, in order.
func (t *Tree) Between(first, last id.Revision) iter.Seq[Position] {
	return t.Positions(Position{Revision: first}, Position{Revision: min(last, t.head) + 1})
}

// Get returns the version at a position in the revision index. It is an error if there is none.
func (t *Tree) Get(p Position) Record {
	x := t.At(p.ID, p.Revision)
	if x.Revision != p.Revision {
		t.Fail(fmt.Errorf("%w: entry %s has no version at revision %s", ErrCorrupt, p.ID, p.Revision))
		return Record{}
	}
	return x
}

// ChangedSince yields each entry whose newest version is after r, with the revision of that version,
// oldest first. Pruning never hides an entry from it.
func (t *Tree) ChangedSince(r id.Revision) iter.Seq2[id.Revision, entry.ID] {
	return func(yield func(id.Revision, entry.ID) bool) {
		t.Between(min(r, t.head)+1, t.head)(func(p Position) bool { return t.Revision(p.ID) > p.Revision || yield(p.Revision, p.ID) })
	}
}

// Path returns the path of an entry's newest version, even if that is not live. It returns "" for
// the root and for an unknown entry. Moves can make a path longer than id.MaxPath. Such a path may
// be returned without its first components, but it still fails [id.Path.Check].
func (t *Tree) Path(i entry.ID) id.Path { return t.PathOf(t.Head(i).Location, t.head) }

// maxDirPaths limits the cache of directory paths.
const maxDirPaths = 4096

// PathOf is like Path for a location at a retained revision.
func (t *Tree) PathOf(l entry.Location, r id.Revision) id.Path {
	if l.Parent == entry.Root {
		return id.Path(l.Name)
	}
	dir, ok := t.dirPaths[Position{r, l.Parent}]
	if !ok {
		var names []string
		for i, size := l.Parent, 0; i != entry.Root && size <= id.MaxPath; {
			if p, ok := t.dirPaths[Position{r, i}]; ok && len(p) < id.MaxPath {
				names = append(names, string(p))
				break
			}
			x := t.At(i, r)
			names, i, size = append(names, x.Name), x.Parent, size+len(x.Name)+1
		}
		slices.Reverse(names)
		if t.dirPaths == nil || len(t.dirPaths) == maxDirPaths {
			t.dirPaths = map[Position]id.Path{}
		}
		dir = id.Path(strings.Join(names, "/"))
		t.dirPaths[Position{r, l.Parent}] = dir
	}
	return dir.Join(l.Name)
}
