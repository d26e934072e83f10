package materialize

import (
	"errors"
	"fmt"
	"maps"
	"sort"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestPlanRefusesContradictions(t *testing.T) {
	t.Parallel()
	file := entry.Entry{Kind: entry.File}
	for name, items := range map[string][]Item{
		"twice":                {{Path: "a", Want: file}, {Path: "a"}},
		"reserved":             {{Path: ".lockstep/x", Want: file}},
		"outside":              {{Path: "../x", Want: file}},
		"below a file":         {{Path: "a", Want: file}, {Path: "a/b", Want: file}},
		"below a deleted path": {{Path: "a"}, {Path: "a/b/c", Want: file}},
		"unknown kind":         {{Path: "a", Want: entry.Entry{Kind: 9}}},
	} {
		if _, err := newPlan(items); !errors.Is(err, ErrBadPlan) {
			t.Errorf("%s: got %v, want ErrBadPlan", name, err)
		}
	}
}

func TestPlanSteps(t *testing.T) {
	t.Parallel()
	file := func(c string) entry.Entry {
		return entry.Entry{Kind: entry.File, Content: entry.Content{Hash: id.Sum([]byte(c))}}
	}
	refTo := func(c string) entry.Entry {
		return entry.Entry{
			Kind:       entry.File,
			Content:    entry.Content{Hash: id.Sum([]byte(c))},
			Attributes: entry.Attributes{Mode: 0o644},
		}
	}
	dir := entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o755}}
	data := entry.Entry{
		Kind:       entry.File,
		Content:    entry.Content{Hash: id.Sum([]byte("data"))},
		Attributes: entry.Attributes{Mode: 0o444},
	}
	onDisk := func(k vfs.Kind, ino uint64) vfs.Stat {
		st := vfs.Stat{Kind: k, Ino: ino}
		if k == vfs.Dir {
			st.Mode = 0o755
		}
		return st
	}
	for name, tc := range map[string]struct {
		items []Item
		want  string
	}{
		"a new subtree is one step": {[]Item{
			{Path: "d", Want: dir}, {Path: "d/e", Want: dir}, {Path: "d/e/f", Want: file("f")}, {Path: "d/g", Want: file("g")},
		}, "install d; "},
		"a directory becomes a file": {[]Item{
			{Path: "d", Want: file("d"), Expect: onDisk(vfs.Dir, 1)}, {Path: "d/e", Expect: onDisk(vfs.Dir, 2)}, {Path: "d/e/f", Expect: onDisk(vfs.File, 3)},
		}, "remove d/e/f; rmdir d/e; install d; "},
		"data is installed before references and removed last": {[]Item{
			{Path: "a", Want: refTo("z"), Was: refTo("y"), Expect: onDisk(vfs.File, 1)},
			{Path: "b", Want: refTo("z too")},
			{Path: "c", Expect: onDisk(vfs.Dir, 2)}, {Path: "c/y", Expect: onDisk(vfs.File, 3)},
			{Path: "d", Want: dir}, {Path: "d/e", Want: refTo("d/f")}, {Path: "d/f", Want: data},
			{Path: "z", Want: data},
		}, "install z; install b; install d; install a; remove c/y; rmdir c; "},
		"older mtime first": {[]Item{
			{Path: "info/graph", Want: entry.Entry{Kind: entry.File, Attributes: entry.Attributes{Mode: 0o444, ModTime: filetime.Unix(0, 2)}}}, {Path: "pack/1", Want: entry.Entry{Kind: entry.File, Attributes: entry.Attributes{Mode: 0o444, ModTime: filetime.Unix(0, 1)}}},
		}, "install pack/1; install info/graph; "},
	} {
		p, err := newPlan(tc.items)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got := ""
		for _, s := range p.steps {
			got += fmt.Sprintf("%s ", map[op]string{opRemove: "remove", opRmdir: "rmdir", opInstall: "install", opAttr: "attr", opDirMode: "mode"}[s.op])
			got += string(s.path) + "; "
		}
		if got != tc.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, tc.want)
		}
	}
}

// model is a directory tree.
type model struct {
	entries map[id.Path]entry.Entry
}

func (m *model) paths(dirs bool) []id.Path {
	var out []id.Path
	for p, e := range m.entries {
		if !dirs || e.Kind == entry.Dir {
			out = append(out, p)
		}
	}
	sort.Slice(out, func(a, b int) bool { return out[a] < out[b] })
	return out
}

func (m *model) remove(p id.Path) {
	for q := range m.entries {
		if q.Within(p) {
			delete(m.entries, q)
		}
	}
}

func (m *model) rename(from, to id.Path) {
	if to.Within(from) || from.Within(to) {
		return
	}
	m.remove(to)
	for _, q := range m.paths(false) {
		if q.Within(from) {
			r := q.Rebase(from, to)
			m.entries[r] = m.entries[q]
		}
	}
	m.remove(from)
}

var modelNames = []string{"a", "b", "c", "D"}

func (m *model) mutate(rt *rapid.T, s *store) {
	dirs := append([]id.Path{""}, m.paths(true)...)
	p := rapid.SampledFrom(dirs).Draw(rt, "dir").Join(rapid.SampledFrom(modelNames).Draw(rt, "name"))
	all := m.paths(false)
	switch rapid.SampledFrom([]string{"file", "file", "dir", "dir", "link", "rm", "mv", "mv", "mv", "swap", "chmod", "touch"}).Draw(rt, "op") {
	case "file":
		m.remove(p)
		m.entries[p] = s.file(fmt.Sprint("v", rapid.IntRange(0, 30).Draw(rt, "content")), rapid.SampledFrom([]uint32{0o644, 0o755, 0o444}).Draw(rt, "mode"), int64(rapid.IntRange(1, 9).Draw(rt, "mtime")))
	case "dir":
		m.remove(p)
		m.entries[p] = dirEntry(rapid.SampledFrom([]uint32{0o755, 0o700, 0o555}).Draw(rt, "mode"))
	case "link":
		m.remove(p)
		m.entries[p] = linkEntry(rapid.SampledFrom([]string{"x", "../y"}).Draw(rt, "target"))
	case "rm":
		m.remove(p)
	case "mv":
		if len(all) > 0 {
			m.rename(rapid.SampledFrom(all).Draw(rt, "from"), p)
		}
	case "swap":
		if len(all) > 0 {
			q := rapid.SampledFrom(all).Draw(rt, "with")
			if _, ok := m.entries[p]; ok && !p.Within(q) && !q.Within(p) {
				m.rename(p, "tmp")
				m.rename(q, p)
				m.rename("tmp", q)
			}
		}
	case "chmod", "touch":
		if e, ok := m.entries[p]; ok && e.Kind != entry.Symlink {
			e.Mode ^= 0o050
			if e.Kind == entry.File {
				e.ModTime.Seconds++
			}
			m.entries[p] = e
		}
	}
}

// A plan must transform a random tree into a random mutation of it, with any set of filesystem
// features.
func TestAnyTreeToAnyTree(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		fx := newFixture(t, memfs.Options{
			EnforceModes: rapid.Bool().Draw(rt, "modes"), NoExchange: rapid.Bool().Draw(rt, "noexchange"),
			NoLeases: rapid.Bool().Draw(rt, "noleases"), Umask: 0o077,
		})
		fx.t = rapidTB{t, rt}
		before := &model{entries: map[id.Path]entry.Entry{}}
		for range rapid.IntRange(0, 12).Draw(rt, "before") {
			before.mutate(rt, fx.store)
		}
		for _, p := range before.paths(false) {
			if e := before.entries[p]; e.Kind == entry.Dir {
				fx.create(p, dirEntry(0o700))
			} else {
				fx.create(p, e)
			}
		}
		for _, p := range before.paths(true) {
			fx.must(fx.user.Chmod(p, before.entries[p].Mode))
		}
		after := &model{maps.Clone(before.entries)}
		for range rapid.IntRange(1, 12).Draw(rt, "after") {
			after.mutate(rt, fx.store)
		}
		fx.checkAllDone(fx.run(fx.diff(before.entries, after.entries)))
		if d := diffTree(tree(fx.t, strictReadDirFS{fx.user}), fx.treeOf(after.entries)); d != "" {
			rt.Fatal(d)
		}
		fx.checkClean()
		if len(fx.reingested) > 0 {
			rt.Fatalf("unexpectedly reingested %q", fx.reingested)
		}
	})
}
