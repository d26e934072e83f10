package feed_test

import (
	"context"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/share/feed"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

var folder = id.Folder{0xf0}

// machine is a cluster of one member with one folder.
type machine struct {
	t *testing.T
	*meta.StateMachine
	self      id.Node
	index     uint64
	sequences map[id.Folder]id.Sequence
	plans     int
}

type singleDB struct{ db *kv.DB }

func (s singleDB) Acquire() (*kv.DB, func()) { return s.db, func() {} }

func newMachine(t *testing.T, name string, options map[string]string) *machine {
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	m := &machine{t: t, self: id.Node(id.Sum([]byte(name))), sequences: map[id.Folder]id.Sequence{}}
	m.StateMachine, err = meta.NewStateMachine(singleDB{db}, nil)
	must(t, err)
	m.propose(meta.Envelope{}, command.ClusterCmd{ID: id.Cluster{1}, First: command.NodeRecord{ID: m.self, Name: name}})
	m.propose(meta.Envelope{}, command.Session{})
	m.do(command.FolderCmd{Op: command.FolderCreate, ID: folder, Name: "docs", Options: options})
	return m
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s:\ngot  %+v\nwant %+v", what, got, want)
	}
}

func (m *machine) propose(env meta.Envelope, c command.Command) meta.Outcome {
	m.t.Helper()
	env.Node = m.self
	env.Session = id.Session{1}
	body, err := command.Encode(c)
	must(m.t, err)
	entries, err := meta.LogEntries(env, body, time.Unix(1_800_000_000+int64(m.index), 0))
	must(m.t, err)
	for _, e := range entries {
		m.index++
		must(m.t, m.Apply(m.index, e))
	}
	out, _ := m.Result(m.index)
	return out
}

// try proposes c in its lane.
func (m *machine) try(c command.Command) meta.Outcome {
	m.t.Helper()
	var lane id.Folder
	switch c.(type) {
	case command.CommitCmd, command.RollbackCmd, command.ResolveCmd, command.PruneCmd, command.TagCmd:
		lane = folder
	}
	m.sequences[lane]++
	return m.propose(meta.Envelope{Lane: lane, Sequence: m.sequences[lane]}, c)
}

func (m *machine) do(c command.Command) meta.Outcome {
	m.t.Helper()
	out := m.try(c)
	if out.Kind == meta.Refused {
		m.t.Fatalf("%T: %s", c, out.Reason)
	}
	return out
}

// view returns a view that is closed when the test ends.
func (m *machine) view() *meta.View {
	v := m.View()
	m.t.Cleanup(func() { _ = v.Close() })
	return v
}

func (m *machine) head() meta.Commit {
	v := m.View()
	defer v.Close()
	c, err := v.In(folder).Head()
	must(m.t, err)
	return c
}

// plan returns the save of an author that has synced revision r.
func (m *machine) plan(r id.Revision, edit func(*pathedit.Editor)) command.CommitCmd {
	v := m.View()
	defer v.Close()
	tree := history.Open(v.Rows(), folder, r)
	defer tree.Close()
	m.plans++
	e := pathedit.New(tree, fmt.Sprint(m.self, m.plans))
	edit(e)
	return command.CommitCmd{Folder: folder, Origin: command.OriginEdit, Changes: e.Changes(), Portable: true}
}

func (m *machine) edit(edit func(*pathedit.Editor)) {
	m.t.Helper()
	m.do(m.plan(m.head().Revision, edit))
}

func (m *machine) write(p id.Path, text string) {
	m.t.Helper()
	m.edit(func(e *pathedit.Editor) { e.Put(p, file(text)) })
}

func (m *machine) remove(p id.Path) {
	m.t.Helper()
	m.edit(func(e *pathedit.Editor) { e.Remove(p) })
}

func (m *machine) prune(first, last id.Revision) {
	m.t.Helper()
	m.do(command.PruneCmd{Folder: folder, Drop: []command.RevisionRange{{First: first, Last: last}}})
}

func (m *machine) purge(p id.Path) meta.PurgePlan {
	m.t.Helper()
	v := m.View()
	defer v.Close()
	plan, err := v.In(folder).PlanPurge(p)
	must(m.t, err)
	m.do(command.PurgeCmd{Folder: folder, Path: p, Versions: plan.Versions})
	return plan
}

func file(text string) entry.Entry {
	return entry.Entry{
		Kind:       entry.File,
		Content:    entry.Content{Size: int64(len(text)), Hash: id.Sum([]byte(text)), Manifest: id.Sum([]byte("tree of " + text))},
		Attributes: entry.Attributes{Mode: 0o644, ModTime: entry.Time{Seconds: 7, Nanos: 8}},
	}
}

// tree returns the head without the attributes that are not shared.
func (m *machine) tree() (all []meta.Version) {
	v := m.View()
	defer v.Close()
	must(m.t, v.In(folder).Tree("", ^id.Revision(0), func(x meta.Version) error {
		x.Entry.Attributes = entry.Attributes{ModTime: x.Entry.ModTime}
		all = append(all, meta.Version{ID: x.ID, VersionID: x.VersionID, Path: x.Path, Entry: x.Entry})
		return nil
	}))
	return all
}

func (m *machine) conflicts() (all []meta.Conflict) {
	v := m.View()
	defer v.Close()
	must(m.t, v.In(folder).Conflicts(func(x meta.Conflict) error {
		all = append(all, x)
		return nil
	}))
	return all
}

// sharing is an owner and a guest.
type sharing struct {
	t            *testing.T
	owner, guest *machine
	share        meta.Share
	reader       *feed.Reader
	importer     *feed.Importer
	// sent has all the items of the feed, and commands counts the guest's log entries.
	sent     []protocol.Item
	commands int
}

func newOwner(t *testing.T) *machine { return newMachine(t, "alice", nil) }

// grant shares the owner's folder as it is now.
func grant(owner *machine) *sharing {
	s := &sharing{t: owner.t, owner: owner, guest: newMachine(owner.t, "friend", map[string]string{meta.OptionMirror: "yes"})}
	s.share = meta.Share{Folder: folder, First: owner.head().Revision, Created: time.Unix(1_900_000_000, 0).UTC()}
	s.reconnect()
	return s
}

// reconnect acts like a restart of both ends.
func (s *sharing) reconnect() {
	must(s.t, s.guest.Reload())
	s.importer = feed.NewImporter(feed.ImporterOptions{
		Machine: s.guest.StateMachine, Folder: folder,
		Apply: func(_ context.Context, c command.Command) (meta.Outcome, error) {
			s.commands++
			return s.guest.try(c), nil
		},
	})
	after, err := s.importer.Cursor()
	must(s.t, err)
	s.reader = feed.NewReader(after)
}

func (s *sharing) next() ([]protocol.Item, error) {
	v := s.owner.View()
	defer v.Close()
	return s.reader.Next(v, s.share)
}

// step imports one run of items, and reports whether there were any.
func (s *sharing) step() bool {
	s.t.Helper()
	items, err := s.next()
	must(s.t, err)
	s.sent = append(s.sent, items...)
	must(s.t, s.receive(items...))
	return len(items) > 0
}

func (s *sharing) receive(items ...protocol.Item) error {
	for _, item := range items {
		if err := s.importer.Import(s.t.Context(), item); err != nil {
			return err
		}
	}
	return nil
}

var caughtUp = protocol.Item{CaughtUp: &protocol.CaughtUp{Current: true}}

// sync follows the feed to its end, and checks that the mirror is intact and has the owner's tree.
func (s *sharing) sync() {
	s.t.Helper()
	for more := true; more; {
		more = s.step()
	}
	must(s.t, s.receive(caughtUp))
	equal(s.t, "tree", s.guest.tree(), s.owner.tree())
	theirs := s.owner.View()
	defer theirs.Close()
	want, err := theirs.In(folder).Totals()
	must(s.t, err)
	ours := s.guest.View()
	defer ours.Close()
	got, err := ours.In(folder).Totals()
	must(s.t, err)
	equal(s.t, "totals", got, want)
	must(s.t, ours.In(folder).CheckChain(s.guest.head().Revision, func(c meta.ChainCheck) error {
		equal(s.t, "fault", c.Fault, "")
		return nil
	}))
}

// stores reports whether the machine would keep the given content.
func (m *machine) stores(text string) (found bool) {
	v := m.View()
	defer v.Close()
	must(m.t, v.AllContents(func(_ id.Folder, x meta.Version) error {
		found = found || x.Entry.Hash == file(text).Hash || x.Lost.Hash == file(text).Hash
		return nil
	}))
	return found
}
