package materialize

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sort"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// fixture combines an Executor with a filesystem and a fake content store.
type fixture struct {
	t    testing.TB
	mem  *memfs.FS // nil on the real filesystem
	fs   vfs.FS
	x    *Executor
	user vfs.FS // the user's view, which bypasses fault injection
	dir  string // if set, the real directory that the Executor opens
	*store
}

// store is a fake Content and DisplacedHandler with a manual clock.
type store struct {
	mu         sync.Mutex
	bytes      map[id.Digest]string
	missing    map[id.Digest]bool
	fills      int
	reingested []string // "path=content"
	rescued    []id.Path
	clock      time.Time
	handlerErr error
	onRescue   func(DisplacedFile) // called without the lock
	onReingest func(DisplacedFile) // called without the lock, after the file has been read
}

func newStore() *store {
	return &store{bytes: map[id.Digest]string{}, missing: map[id.Digest]bool{}, clock: time.Unix(1767225600, 0)}
}

// resetCalls clears the recorded handler calls.
func (s *store) resetCalls() { s.reingested, s.rescued = nil, nil }

func (s *store) now() time.Time { s.mu.Lock(); defer s.mu.Unlock(); return s.clock }

func (s *store) advance(d time.Duration) { s.mu.Lock(); defer s.mu.Unlock(); s.clock = s.clock.Add(d) }

// file adds content to the store and returns an entry for it.
func (s *store) file(content string, mode uint32, mtime int64) entry.Entry {
	sum := id.Sum([]byte(content))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bytes[sum] = content
	return entry.Entry{
		Kind:       entry.File,
		Content:    entry.Content{Size: int64(len(content)), Hash: sum},
		Attributes: entry.Attributes{Mode: mode, ModTime: filetime.Unix(0, mtime)},
	}
}

func dirEntry(mode uint32) entry.Entry {
	return entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: mode}}
}

func linkEntry(target string) entry.Entry {
	return entry.Entry{Kind: entry.Symlink, Content: entry.Content{Target: target}}
}

func (s *store) Fill(ctx context.Context, reqs []FillRequest) []error {
	errs := make([]error, len(reqs))
	for i, r := range reqs {
		s.mu.Lock()
		s.fills++
		b, ok := s.bytes[r.Entry.Hash]
		gone := s.missing[r.Entry.Hash]
		s.mu.Unlock()
		if !ok || gone {
			_, _ = r.Handle.WriteAt([]byte("part"), 0)
			errs[i] = fmt.Errorf("%v: %w", r.Path, ErrMissing)
			continue
		}
		if _, errs[i] = r.Handle.WriteAt([]byte(b), 0); r.Resume && errs[i] == nil {
			errs[i] = r.Handle.Truncate(int64(len(b)))
		}
	}
	return errs
}

func (s *store) Rescue(ctx context.Context, k DisplacedFile, h vfs.Handle) error {
	if s.onRescue != nil {
		s.onRescue(k)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rescued = append(s.rescued, k.Path)
	return s.handlerErr
}

func (s *store) Reingest(ctx context.Context, k DisplacedFile, h vfs.Handle) error {
	content := "-> " + k.Target
	if h != nil {
		b, err := io.ReadAll(io.NewSectionReader(h, 0, 1<<40))
		if err != nil {
			return err
		}
		content = string(b)
	}
	if s.onReingest != nil {
		s.onReingest(k)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reingested = append(s.reingested, string(k.Path)+"="+content)
	return s.handlerErr
}

func newFixture(t testing.TB, o memfs.Options) *fixture {
	mem := memfs.New(o)
	fx := &fixture{t: t, mem: mem, fs: mem, user: mem.Plain(), store: newStore()}
	fx.must(fx.user.Mkdir(reserved, 0o755))
	fx.must(fx.user.SyncAll())
	fx.restart()
	return fx
}

// restart replaces the Executor with a new one on the same filesystem.
func (fx *fixture) restart() {
	fx.x = New(Options{
		FS: func() (vfs.FS, error) {
			if fx.dir != "" {
				return vfs.OpenReal(fx.dir)
			}
			return noClose{fx.fs}, nil
		},
		Content: fx.store, Displaced: fx.store,
		Now: fx.now, Reserve: 1,
	})
}

type noClose struct{ vfs.FS }

func (noClose) Close() error { return nil }

func (fx *fixture) must(err error) {
	fx.t.Helper()
	if err != nil {
		fx.t.Fatal(err)
	}
}

// create creates e at p as the user, taking file content from the store.
func (fx *fixture) create(p id.Path, e entry.Entry) {
	fx.t.Helper()
	fx.must(makeEntry(fx.user, fx.store, p, e))
}

func makeEntry(fsys vfs.FS, s *store, p id.Path, e entry.Entry) error {
	switch e.Kind {
	case entry.Dir:
		return errors.Join(fsys.Mkdir(p, 0o700), fsys.Chmod(p, e.Mode))
	case entry.Symlink:
		return fsys.Symlink(e.Target, p)
	}
	h, err := fsys.Create(p, 0o600)
	if err != nil {
		return err
	}
	_, err = h.WriteAt([]byte(s.bytes[e.Hash]), 0)
	return errors.Join(err, h.Chmod(e.Mode), h.SetMTime(e.ModTime), h.Close())
}

func (fx *fixture) stat(p id.Path) vfs.Stat {
	fx.t.Helper()
	st, err := fx.user.Lstat(p)
	if errors.Is(err, vfs.ErrEscape) {
		return vfs.Stat{} // Treat paths below a symlink as absent.
	}
	fx.must(err)
	return st
}

// tree describes the kind, attributes and content of every path outside .lockstep.
func tree(t testing.TB, fsys vfs.FS) map[id.Path]string {
	t.Helper()
	out := map[id.Path]string{}
	walk(t, fsys, "", func(p id.Path, st vfs.Stat) {
		if p.Within(reserved) {
			return
		}
		out[p] = describe(t, fsys, p, st)
	})
	return out
}

func walk(t testing.TB, fsys vfs.FS, dir id.Path, f func(id.Path, vfs.Stat)) {
	t.Helper()
	names, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range names {
		p := dir.Join(n)
		st, err := fsys.Lstat(p)
		if err != nil {
			t.Fatal(err)
		}
		f(p, st)
		if st.Kind == vfs.Dir {
			walk(t, fsys, p, f)
		}
	}
}

func describe(t testing.TB, fsys vfs.FS, p id.Path, st vfs.Stat) string {
	t.Helper()
	switch st.Kind {
	case vfs.Dir:
		return fmt.Sprintf("dir %o", st.Mode)
	case vfs.Symlink:
		target, err := fsys.Readlink(p)
		if err != nil {
			t.Fatal(err)
		}
		return "-> " + target
	}
	return fmt.Sprintf("file %o %d %s", st.Mode, st.MTime.UnixNano(), content(t, fsys, p))
}

func content(t testing.TB, fsys vfs.FS, p id.Path) string {
	t.Helper()
	h, err := fsys.Open(p)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	b, err := io.ReadAll(h)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// treeOf describes entries in the same format as tree.
func (s *store) treeOf(entries map[id.Path]entry.Entry) map[id.Path]string {
	out := map[id.Path]string{}
	for p, e := range entries {
		switch e.Kind {
		case entry.Dir:
			out[p] = fmt.Sprintf("dir %o", e.Mode)
		case entry.Symlink:
			out[p] = "-> " + e.Target
		case entry.File:
			out[p] = fmt.Sprintf("file %o %d %s", e.Mode, e.ModTime.UnixNano(), s.bytes[e.Hash])
		}
	}
	return out
}

func sameTree(t testing.TB, got, want map[id.Path]string) {
	t.Helper()
	if d := diffTree(got, want); d != "" {
		t.Fatal(d)
	}
}

func diffTree(got, want map[id.Path]string) string {
	var out []string
	for p, desc := range want {
		if got[p] != desc {
			out = append(out, fmt.Sprintf("%q: got %q, want %q", p, got[p], desc))
		}
	}
	for p, g := range got {
		if _, ok := want[p]; !ok {
			out = append(out, fmt.Sprintf("%q: got %q, want nothing", p, g))
		}
	}
	sort.Strings(out)
	return strings.Join(out, "\n")
}

// diff returns the items that turn old into want.
func (fx *fixture) diff(old, want map[id.Path]entry.Entry) []Item {
	var out []Item
	all := map[id.Path]bool{}
	for p := range old {
		all[p] = true
	}
	for p := range want {
		all[p] = true
	}
	for p := range all {
		if old[p] == want[p] {
			continue
		}
		it := Item{Path: p, Want: want[p], Was: old[p], Expect: fx.stat(p)}
		out = append(out, it)
	}
	sort.Slice(out, func(a, b int) bool { return out[a].Path < out[b].Path })
	return out
}

// itemResult is a result together with the item that it belongs to.
type itemResult struct {
	*Item
	Result
}

// withItems pairs the results of committing s with its items.
func withItems(s *Staged, results []Result) []itemResult {
	paired := make([]itemResult, len(results))
	for i, r := range results {
		paired[i] = itemResult{&s.plan.items[i], r}
	}
	return paired
}

// run stages and commits, and returns the results by path.
func (fx *fixture) run(items []Item) map[id.Path]itemResult {
	fx.t.Helper()
	s, err := fx.x.Stage(context.Background(), items)
	fx.must(err)
	return fx.commit(s)
}

func (fx *fixture) commit(s *Staged) map[id.Path]itemResult {
	fx.t.Helper()
	recorded := map[id.Path]itemResult{}
	all, err := fx.x.Commit(s, nil, func(rs []Result) error {
		for _, r := range withItems(s, rs) {
			if _, dup := recorded[r.Path]; dup {
				fx.t.Errorf("%q was recorded twice", r.Path)
			}
			recorded[r.Path] = r
		}
		return nil
	})
	fx.must(err)
	for _, r := range withItems(s, all) {
		if recorded[r.Path].State != r.State {
			fx.t.Errorf("%q: recorded as %v, returned as %v", r.Path, recorded[r.Path].State, r.State)
		}
	}
	return recorded
}

// checkAllDone checks that every result is Done and that its stat matches the disk.
func (fx *fixture) checkAllDone(res map[id.Path]itemResult) {
	fx.t.Helper()
	for p, r := range res {
		if r.State != Done {
			fx.t.Errorf("%q: %v: %v", p, r.State, r.Err)
			continue
		}
		if st := fx.stat(p); !r.Rescan && !st.Same(r.Stat) {
			fx.t.Errorf("%q: result has stat %+v, disk has %+v", p, r.Stat, st)
		}
	}
}

// checkClean sweeps and then checks that no files remain in .lockstep.
func (fx *fixture) checkClean() {
	fx.t.Helper()
	fx.advance(2 * time.Minute)
	out, err := fx.x.Sweep(context.Background())
	fx.must(err)
	if out.Waiting != 0 {
		fx.t.Errorf("Sweep = %+v, want no waiting files", out)
	}
	fx.must(fx.x.DropLeftovers())
	walk(fx.t, fx.user, reserved, func(p id.Path, _ vfs.Stat) {
		if p != tmpDir && p != keptDir {
			fx.t.Errorf("%q was not cleaned up", p)
		}
	})
}

// rapidTB redirects test failures to rapid.
type rapidTB struct {
	testing.TB
	rt interface {
		Helper()
		Fatal(...any)
		Errorf(string, ...any)
	}
}

func (r rapidTB) Helper()                   {}
func (r rapidTB) Fatal(a ...any)            { r.rt.Fatal(a...) }
func (r rapidTB) Errorf(f string, a ...any) { r.rt.Errorf(f, a...) }

// strictReadDirFS fails to list any directory that its owner cannot read.
type strictReadDirFS struct{ vfs.FS }

func (r strictReadDirFS) ReadDir(p id.Path) ([]string, error) {
	if p == "" {
		return r.FS.ReadDir(p)
	}
	st, err := r.FS.Lstat(p)
	if err != nil || st.Mode&0o500 == 0o500 {
		return r.FS.ReadDir(p)
	}
	defer func() { _ = r.FS.Chmod(p, st.Mode) }()
	return nil, errors.New("unreadable directory in a test")
}

func longTests() bool { return os.Getenv("LOCKSTEP_LONG") == "1" }
