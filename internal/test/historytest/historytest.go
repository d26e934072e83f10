// Package historytest builds folder histories for tests by applying commands
// directly to a state machine, without Raft or a network.
package historytest

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Fixture is the state of a one-member cluster. The member is named "a" and has one
// folder, "docs". Its methods fail the test on error.
type Fixture struct {
	T       testing.TB
	Self    id.Node
	Cluster id.Cluster
	Session id.Session
	Folder  id.Folder
	Now     time.Time // timestamp for the next log entry

	Machine *meta.StateMachine
	Local   *local.DB
	Members *cluster.Members
	Folders *manager.Registry // has no engines
	Home    home.Dir          // set by OpenChunks
	Chunks  *chunks.Store     // set by OpenChunks

	index uint64
	plans int
	seq   id.Sequence
}

// SingleDB adapts a database to meta.DBs.
type SingleDB struct{ DB *kv.DB }

// Acquire implements meta.DBs.
func (s SingleDB) Acquire() (*kv.DB, func()) { return s.DB, func() {} }

// New returns a Fixture whose metadata is in memory.
func New(t testing.TB) *Fixture {
	t.Helper()
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return NewIn(t, SingleDB{db})
}

// NewIn returns a Fixture whose metadata is in db.
func NewIn(t testing.TB, db meta.DBs) *Fixture {
	t.Helper()
	f := &Fixture{
		T: t, Self: id.Node{0xa}, Cluster: id.Cluster{1}, Session: id.Session{1}, Folder: id.Folder{0xf0},
		Now: time.Date(2026, 11, 23, 10, 0, 0, 0, time.UTC),
	}
	var err error
	if f.Machine, err = meta.NewStateMachine(db, nil); err != nil {
		t.Fatal(err)
	}
	if f.Local, err = local.Open("local", local.Options{InMemory: true}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Local.Close() })
	self := command.NodeRecord{ID: f.Self, Name: "a", Address: "a:1"}
	if f.Members, err = cluster.NewMembers(f.Self, f.Machine, f.Local, []command.NodeRecord{self}); err != nil {
		t.Fatal(err)
	}
	f.Folders = manager.NewRegistry(manager.RegistryOptions{Machine: f.Machine, Local: f.Local})
	env := meta.Envelope{Node: f.Self, Session: f.Session}
	f.Apply(env, command.ClusterCmd{ID: f.Cluster, First: self})
	f.Apply(env, command.Session{})
	env.Sequence = 1
	f.Apply(env, command.FolderCmd{Op: command.FolderCreate, ID: f.Folder, Name: "docs"})
	return f
}

// OpenChunks creates a home directory with a chunk store. It returns a function that
// packs a text into the store.
func (f *Fixture) OpenChunks() (put func(text string) chunks.File) {
	f.T.Helper()
	f.Home = home.Dir(f.T.TempDir())
	var err error
	if f.Chunks, err = chunks.Open(chunks.Options{Dir: f.Home.PacksDir(), KV: f.Local.KV()}); err != nil {
		f.T.Fatal(err)
	}
	f.T.Cleanup(func() { _ = f.Chunks.Close() })
	return func(text string) chunks.File {
		f.T.Helper()
		file, err := f.Chunks.Ingest(context.Background(), bytes.NewReader([]byte(text)), int64(len(text)), chunks.Pack)
		if err != nil {
			f.T.Fatal(err)
		}
		return file
	}
}

// Apply applies c as if Raft had committed it.
func (f *Fixture) Apply(env meta.Envelope, c command.Command) meta.Outcome {
	f.T.Helper()
	b, err := command.Encode(c)
	if err != nil {
		f.T.Fatal(err)
	}
	o := f.applyBody(env, b)
	if o.Kind == meta.Refused {
		f.T.Fatalf("%T: %s", c, o.Reason)
	}
	return o
}

// applyBody applies an encoded command, which the state machine may refuse.
func (f *Fixture) applyBody(env meta.Envelope, b command.Body) meta.Outcome {
	f.T.Helper()
	entries, err := meta.LogEntries(env, b, f.Now)
	if err != nil {
		f.T.Fatal(err)
	}
	for _, e := range entries {
		f.index++
		if err := f.Machine.Apply(f.index, e); err != nil {
			f.T.Fatal(err)
		}
	}
	o, _ := f.Machine.Result(f.index)
	return o
}

// Do applies c as the next command for the folder.
func (f *Fixture) Do(c command.Command) meta.Outcome {
	f.T.Helper()
	f.seq++
	return f.Apply(meta.Envelope{Node: f.Self, Session: f.Session, Lane: f.Folder, Sequence: f.seq}, c)
}

// Commit advances the clock by a minute and commits one revision. Each line is a
// change: "put PATH TEXT", "dir PATH", "del PATH" or "mv FROM TO".
func (f *Fixture) Commit(lines ...string) {
	f.T.Helper()
	f.Now = f.Now.Add(time.Minute)
	f.CommitNow(lines...)
}

// CommitNow is like Commit but does not advance the clock.
func (f *Fixture) CommitNow(lines ...string) {
	f.T.Helper()
	f.Do(f.PlanLines(lines...))
}

// SetAside commits a revision that sets aside the entries which lines create in an empty folder.
func (f *Fixture) SetAside(lines ...string) {
	f.T.Helper()
	f.plans++
	e := pathedit.New(nil, fmt.Sprint(f.plans))
	editLines(lines)(e)
	f.Do(command.CommitCmd{Folder: f.Folder, Origin: command.OriginSetAside, Changes: e.Changes()})
}

// PlanLines is like CommitNow, but returns the command instead of applying it.
func (f *Fixture) PlanLines(lines ...string) command.CommitCmd { return f.Plan(editLines(lines)) }

func editLines(lines []string) func(*pathedit.Editor) {
	return func(e *pathedit.Editor) {
		for _, l := range lines {
			w := strings.Fields(l)
			switch p := id.Path(w[1]); w[0] {
			case "put":
				e.Put(p, entry.Entry{
					Kind:       entry.File,
					Content:    entry.Content{Size: int64(len(w[2])), Hash: id.Sum([]byte(w[2]))},
					Attributes: entry.Attributes{Mode: 0o644, ModTime: filetime.Unix(0, 1)},
				})
			case "dir":
				e.Put(p, entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o755}})
			case "del":
				e.Remove(p)
			case "mv":
				e.Move(p, id.Path(w[2]))
			}
		}
	}
}

// Edit commits the changes that edit makes to the folder's head.
func (f *Fixture) Edit(edit func(*pathedit.Editor)) meta.Outcome {
	f.T.Helper()
	return f.Do(f.Plan(edit))
}

// Plan is like Edit, but returns the command instead of applying it.
func (f *Fixture) Plan(edit func(*pathedit.Editor)) command.CommitCmd {
	v := f.Machine.View()
	defer v.Close()
	f.plans++
	e := pathedit.New(v.In(f.Folder).Entries(), fmt.Sprint(f.plans))
	edit(e)
	return command.CommitCmd{Folder: f.Folder, Origin: command.OriginEdit, Changes: e.Changes()}
}

// Write commits a revision that creates or updates the file at path.
func (f *Fixture) Write(path string, file chunks.File) meta.Outcome {
	f.T.Helper()
	return f.Edit(func(e *pathedit.Editor) { e.Put(id.Path(path), Put("", file).New) })
}

// Position returns the position at revision r of the entry that is now at p.
func (f *Fixture) Position(p id.Path, r id.Revision) meta.Position {
	f.T.Helper()
	v := f.Machine.View()
	defer v.Close()
	x, _, err := v.In(f.Folder).At(p, ^id.Revision(0))
	if err != nil {
		f.T.Fatal(err)
	}
	return meta.Position{Revision: r, ID: x.ID}
}

// Prune prunes the revisions from first to last inclusive.
func (f *Fixture) Prune(first, last uint64) {
	f.T.Helper()
	f.Do(command.PruneCmd{
		Folder: f.Folder, Drop: []command.RevisionRange{{First: id.Revision(first), Last: id.Revision(last)}},
	})
}

// Put returns a change that creates the file f in the root directory.
func Put(name string, f chunks.File) entry.Change {
	e := pathedit.New(nil, name+f.Content.String())
	e.Create(id.Path(name), entry.Entry{
		Kind:       entry.File,
		Content:    entry.Content{Size: f.Size, Hash: f.Content, Manifest: f.Manifest},
		Attributes: entry.Attributes{Mode: 0o644},
	})
	return e.Changes()[0]
}
