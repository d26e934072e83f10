package meta

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

type oneDB struct{ db *kv.DB }

func (o oneDB) Acquire() (*kv.DB, func()) { return o.db, func() {} }

func memDB(t testing.TB) *kv.DB {
	t.Helper()
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// world is the test fixture: one Machine and a few simulated nodes that propose to it.
type world struct {
	t       testing.TB
	db      *kv.DB
	m       *StateMachine
	index   uint64
	log     []IndexedEntry
	seqs    map[id.Node]map[id.Folder]id.Sequence
	session map[id.Node]id.Session
	now     time.Time
	folder  id.Folder
	commits int // seeds the IDs of each commit
}

var (
	nodeA = id.Node{0xa}
	nodeB = id.Node{0xb}
	nodeC = id.Node{0xc}
)

// newWorld returns a world with the members a, b and c and one folder.
func newWorld(t testing.TB) *world {
	t.Helper()
	db := memDB(t)
	m, err := NewStateMachine(oneDB{db}, nil)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, db: db, m: m, seqs: make(map[id.Node]map[id.Folder]id.Sequence), session: make(map[id.Node]id.Session),
		now: time.Unix(1_800_000_000, 0).UTC(), folder: id.Folder{0xf0}}
	t.Cleanup(func() { recorder.add(t.Name(), w.log) })
	w.propose(Envelope{Node: nodeA, Session: id.Session{1}}, command.ClusterCmd{
		ID: id.Cluster{0xcc}, First: command.NodeRecord{ID: nodeA, Name: "a", Address: "a:1"},
	})
	w.start(nodeA, 1)
	for i, n := range []id.Node{nodeB, nodeC} {
		h := id.Digest{byte(i + 1)}
		w.must(w.do(nodeA, command.InviteCmd{Op: command.InviteAdd, Hash: h, Expires: w.now.Add(time.Hour)}))
		w.must(w.do(nodeA, command.NodeCmd{
			Op: command.NodeAdmit, Invite: h, Record: command.NodeRecord{ID: n, Name: string('b' + rune(i))},
		}))
		w.start(n, byte(i+2))
	}
	w.must(w.do(nodeA, command.FolderCmd{Op: command.FolderCreate, ID: w.folder, Name: "docs"}))
	return w
}

// start starts session s for node n.
func (w *world) start(n id.Node, s byte) {
	w.t.Helper()
	w.session[n] = id.Session{s}
	w.must(w.propose(Envelope{Node: n, Session: w.session[n]}, command.Session{}))
}

// propose appends a command with the given envelope to the log and applies it.
func (w *world) propose(env Envelope, c command.Command) Outcome {
	w.t.Helper()
	b, err := command.Encode(c)
	if err != nil {
		w.t.Fatal(err)
	}
	return w.proposeBody(env, b)
}

func (w *world) proposeBody(env Envelope, b command.Body) Outcome {
	w.t.Helper()
	w.now = w.now.Add(time.Second)
	entries, err := LogEntries(env, b, w.now)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, e := range entries {
		w.index++
		w.log = append(w.log, IndexedEntry{w.index, e})
		if err := w.m.Apply(w.index, e); err != nil {
			w.t.Fatal(err)
		}
	}
	o, ok := w.m.Result(w.index)
	if !ok {
		w.t.Fatalf("no result at index %d", w.index)
	}
	return o
}

// next returns the envelope for a node's next proposal.
func (w *world) next(n id.Node, lane id.Folder) Envelope {
	if w.seqs[n] == nil {
		w.seqs[n] = make(map[id.Folder]id.Sequence)
	}
	w.seqs[n][lane]++
	return Envelope{Node: n, Session: w.session[n], Lane: lane, Sequence: w.seqs[n][lane]}
}

// do proposes c as node n, with the next sequence number of the appropriate lane.
func (w *world) do(n id.Node, c command.Command) Outcome {
	w.t.Helper()
	var lane id.Folder
	switch c := c.(type) {
	case command.CommitCmd:
		lane = c.Folder
	case command.RollbackCmd:
		lane = c.Folder
	case command.ResolveCmd:
		lane = c.Folder
	case command.TagCmd:
		lane = c.Folder
	case command.PruneCmd:
		lane = c.Folder
	}
	return w.propose(w.next(n, lane), c)
}

// must fails the test if o is a refusal.
func (w *world) must(o Outcome) Outcome {
	w.t.Helper()
	if o.Kind == Refused {
		w.t.Fatalf("refused: %s", o.Reason)
	}
	return o
}

// ok fails the test if there is an error.
func (w *world) ok(errs ...error) {
	w.t.Helper()
	if err := errors.Join(errs...); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) equal(what string, got, want any) {
	w.t.Helper()
	if !reflect.DeepEqual(got, want) {
		w.t.Fatalf("%s:\ngot  %+v\nwant %+v", what, got, want)
	}
}

func (w *world) setConflicts(mode string) {
	w.must(w.do(nodeA, command.FolderCmd{
		Op: command.FolderSet, ID: w.folder, Options: map[string]string{optionConflicts: mode},
	}))
}

// commit proposes operations as node n.
func (w *world) commit(n id.Node, ops ...op) Outcome {
	w.t.Helper()
	return w.must(w.do(n, command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Changes: w.changes(ops...)}))
}

// changes performs operations on the revision of the first one's base, or else on the head.
func (w *world) changes(ops ...op) []entry.Change {
	t := history.Open(w.db, w.folder, cmp.Or(ops[0].Base, w.head()).Revision)
	defer t.Close()
	w.commits++
	return perform(pathedit.New(t, fmt.Sprint(w.commits)), ops)
}

// fresh performs operations on an empty folder. The same operations give the same changes.
func fresh(ops ...op) []entry.Change { return perform(pathedit.New(nil, string(ops[0].Path)), ops) }

func perform(e *pathedit.Editor, ops []op) []entry.Change {
	for _, o := range ops {
		switch {
		case o.From != "":
			e.Move(o.From, o.Path)
		case o.Entry.Kind == entry.Absent:
			e.Remove(o.Path)
		case o.Base.IsNone():
			e.Create(o.Path, o.Entry.At(entry.Location{}))
		default:
			e.Put(o.Path, o.Entry.At(entry.Location{}))
		}
	}
	return e.Changes()
}

// versionKey returns the key of the version that p has at r, for tests that corrupt it.
func (w *world) versionKey(p id.Path, r id.Revision) []byte {
	v := w.m.View()
	defer v.Close()
	x, _, err := v.In(w.folder).At(p, r)
	w.ok(err)
	return appendUint64(append(folderKey('v', w.folder), x.ID[:]...), ^uint64(x.Revision))
}

// head returns a Base for the folder's head.
func (w *world) head() command.Base {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	c, err := v.In(w.folder).Head()
	if err != nil {
		w.t.Fatal(err)
	}
	if c.Revision == 0 {
		return command.Base{}
	}
	return c.Base()
}

// at returns a Base for revision r.
func (w *world) at(r id.Revision) command.Base {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	c, ok, err := v.In(w.folder).Commit(r)
	if err != nil || !ok && r != 0 {
		w.t.Fatalf("commit %d: %v %v", r, ok, err)
	}
	return c.Base()
}

// file returns a file entry with the given content.
func file(content string) entry.Entry {
	return entry.Entry{
		Kind:       entry.File,
		Content:    entry.Content{Size: int64(len(content)), Hash: id.Sum([]byte(content))},
		Attributes: entry.Attributes{Mode: 0o644, ModTime: filetime.Unix(0, 1)},
	}
}

func dir() entry.Entry {
	return entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o755}}
}

func link(to string) entry.Entry {
	return entry.Entry{Kind: entry.Symlink, Content: entry.Content{Target: to}}
}

// op is an operation on a path by a node that has synced revision Base.
type op struct {
	Path, From id.Path
	Base       command.Base
	Entry      entry.Entry
}

// put writes e to p. Without a base, it always creates a new entry.
func put(p id.Path, b command.Base, e entry.Entry) op { return op{Path: p, Base: b, Entry: e} }

func chmod(p id.Path, b command.Base, e entry.Entry, mode uint32) op {
	e.Mode = mode
	return put(p, b, e)
}

func del(p id.Path, b command.Base) op { return op{Path: p, Base: b} }

func mv(from, to id.Path, b command.Base) op { return op{Path: to, From: from, Base: b} }

// texts maps the hashes of common test contents back to their text.
var texts = func() map[id.Digest]string {
	m := make(map[id.Digest]string)
	for _, s := range strings.Fields("one two three four five six seven x y z v1 v2 v3 v4 v5 mine theirs") {
		m[id.Sum([]byte(s))] = s
	}
	for i := range 200 {
		s := fmt.Sprint("c", i)
		m[id.Sum([]byte(s))] = s
	}
	return m
}()

func show(e entry.Entry) string {
	switch e.Kind {
	case entry.File:
		s := texts[e.Hash]
		if e.Mode != 0o644 {
			s += fmt.Sprintf(" %o", e.Mode)
		}
		return s
	case entry.Dir:
		if e.Mode != 0o755 {
			return fmt.Sprintf("/ %o", e.Mode)
		}
		return "/"
	case entry.Symlink:
		return "-> " + e.Target
	}
	return "absent"
}

// tree formats the head as "path: entry" lines.
func (w *world) tree() string { return w.treeAt(^id.Revision(0)) }

func (w *world) treeAt(r id.Revision) string {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	var out []string
	err := v.In(w.folder).Tree("", r, func(x Version) error {
		out = append(out, string(x.Path)+": "+show(x.Entry))
		return nil
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return strings.Join(out, "\n")
}

func (w *world) wantTree(lines ...string) {
	w.t.Helper()
	if got, want := w.tree(), strings.Join(lines, "\n"); got != want {
		w.t.Errorf("tree:\n%s\nwant:\n%s", got, want)
	}
}

// wantConflicts checks the conflict records against "kind state path copy" lines.
func (w *world) wantConflicts(lines ...string) {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	var got []string
	err := v.In(w.folder).Conflicts(func(c Conflict) error {
		got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %s %s", c.Kind, c.State, c.Path, c.CopyPath)))
		return nil
	})
	if err != nil {
		w.t.Fatal(err)
	}
	if g, n := strings.Join(got, "\n"), strings.Join(lines, "\n"); g != n {
		w.t.Errorf("conflicts:\n%s\nwant:\n%s", g, n)
	}
}

func (w *world) reason(o Outcome) string {
	if o.Kind != Refused {
		return "not refused"
	}
	return o.Reason
}
