package rules_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
	"github.com/lockstep-sync/lockstep/meta/rules/rulestest"
)

// initial is the tree that all authors start from. The content of a file is a number.
const initial = "write f 1, mkdir d, write d/x 2, mkdir e"

// author makes changes to a private tree, as an offline node does.
type author struct {
	name byte
	ids  byte
	tree *rulestest.Tree
}

// commit runs comma-separated commands and returns them as one commit.
func (a *author) commit(script string) (c rules.Commit) {
	for command := range strings.SplitSeq(script, ",") {
		args, paths := strings.Fields(command), a.tree.Paths()
		locate := func(p string) entry.Location {
			return entry.Location{Parent: paths[id.Path(p).Dir()].ID, Name: id.Path(p).Base()}
		}
		a.ids++
		old := paths[id.Path(args[1])]
		v := old
		if !old.IsLive() {
			v = entry.Version{ID: entry.ID{a.name, a.ids}, State: entry.Live, Entry: entry.Entry{Kind: entry.File, Location: locate(args[1])}}
		}
		number, _ := strconv.Atoi(args[len(args)-1])
		switch v.Version = (entry.VersionID{a.name, a.ids}); args[0] {
		case "write":
			v.Size = int64(number)
		case "chmod":
			v.Mode = uint32(number)
		case "touch":
			v.ModTime.Seconds = int64(number)
		case "chown":
			v.User = args[2]
		case "mkdir":
			v.Kind = entry.Dir
		case "mv":
			v.Location = locate(args[2])
		case "rm":
			v.State, v.Entry = entry.Deleted, entry.Entry{}
		}
		a.tree.Add(rules.Result{Versions: []entry.Version{v}})
		c.Changes = append(c.Changes, entry.Change{ID: v.ID, Version: v.Version, Base: old.Version, Old: old.Entry, New: v.Entry})
	}
	c.Author = string(a.name)
	c.KeepLastEdit = true
	return c
}

func newAuthor(name byte) *author {
	a := &author{tree: rulestest.NewTree()}
	a.commit(initial)
	a.name = name
	return a
}

func list(tree *rulestest.Tree) string {
	var items []string
	paths := tree.Paths()
	for _, p := range slices.Sorted(maps.Keys(paths)) {
		item, v := strings.ReplaceAll(string(p), " (conflict b r0)", "*"), paths[p]
		if v.Kind == entry.File {
			item += fmt.Sprint("=", v.Size)
		}
		if v.Mode != 0 {
			item += fmt.Sprint(":", v.Mode, v.User)
		}
		items = append(items, item)
	}
	return strings.Join(items, " ")
}

func apply(t *testing.T, head *rulestest.Tree, c rules.Commit) (conflicts []string) {
	t.Helper()
	result, err := rules.Apply(head, c)
	head.Add(result)
	if err := errors.Join(err, head.Check()); err != nil {
		t.Fatal(err)
	}
	for _, c := range result.Conflicts {
		conflicts = append(conflicts, []string{"", "content", "name", "delete", "move", "attribute"}[c.Kind])
	}
	return conflicts
}

// In each case a commits before b. Semicolons separate commits, and * marks a conflict name.
func TestApply(t *testing.T) {
	for _, c := range []struct{ a, b, want, conflicts string }{
		{"write f 3", "write f 3", "d d/x=2 e f=3", ""},
		{"write f 3; write f 4", "write f 3", "d d/x=2 e f=4", ""},
		// Both rename f over d/x, but a then puts it back.
		{"write d/x 1, write f 3; write f 1, rm d/x", "write d/x 1, rm f", "d d/x=1 e", "delete"},
		{"write d/x 1, write f 3; write f 1, write d/x 4", "write d/x 1, rm f", "d d/x=4 d/x*=1 e", "content"},
		{"write d/x 1, rm f; write d/x 4", "write d/x 1, rm f", "d d/x=4 e", ""},
		{"write f 3", "write f 4; write f 5", "d d/x=2 e f=3 f*=5", "content"},
		{"write f 3", "write f 4; mv f g", "d d/x=2 e f=3 g=4", "content"},
		{"write f 3", "write f 4; rm f", "d d/x=2 e f=3", "content"},
		{"write f 3", "mv f g; write g 4", "d d/x=2 e g=3 g*=4", "content"},
		{"write f 3", "chmod f 7", "d d/x=2 e f=3:7", ""},
		{"chmod f 7", "write f 3", "d d/x=2 e f=3:7", ""},
		{"chmod f 7", "chown f bob", "d d/x=2 e f=1:7bob", ""},
		{"chmod f 7", "chmod f 5", "d d/x=2 e f=1:7", "attribute"},
		{"mv d e/d", "write d/x 3, write d/y 4", "e e/d e/d/x=3 e/d/y=4 f=1", ""},
		{"touch e 1", "touch e 2", "d d/x=2 e f=1", ""},
		{"rm e", "touch e 2", "d d/x=2 f=1", ""},
		{"touch e 2", "rm e", "d d/x=2 f=1", ""},
		{"mv f g", "mv f h", "d d/x=2 e g=1", "move"},
		{"mv d e/d", "mv e d/e", "e e/d e/d/x=2 f=1", "move"},
		{"rm f", "write f 3", "d d/x=2 e f=3", "delete"},
		{"write f 3", "rm f", "d d/x=2 e f=3", "delete"},
		{"rm f", "mv f g", "d d/x=2 e g=1", "delete"},
		{"mv f g", "rm f", "d d/x=2 e g=1", "delete"},
		{"write f 3; rm f", "mv f g", "d d/x=2 e g=3", "delete"},
		{"mv f g", "write f 3; rm f", "d d/x=2 e g=3", "delete"},
		{"write f 3; chmod f 6; rm f", "mv f g", "d d/x=2 e g=3:6", "delete"},
		{"write f 3; rm f", "chmod f 7", "d d/x=2 e f=3:7", "delete"},
		{"write f 3; rm f", "write f 4", "d d/x=2 e f=4", "delete"},
		{"mv f g; rm g", "write f 3", "d d/x=2 e f=3", "delete"},
		{"write d/y 3", "rm d/x, rm d", "d d/y=3 e f=1", "delete"},
		{"rm d/x, rm d", "write d/y 3", "d d/y=3 e f=1", "delete"},
		{"rm e, write e 3", "write e/y 4", "d d/x=2 e=3 e* e*/y=4 f=1", "delete name"},
		{"mkdir n, write n/a 3", "mkdir n, write n/a 3; write n/b 4", "d d/x=2 e f=1 n n/a=3 n/b=4", ""},
		{"mkdir n", "mkdir n; mv n m; rm m", "d d/x=2 e f=1 n", "move delete"},
		{"write n 3", "write n 3; mv n m; write m 4", "d d/x=2 e f=1 m=4 n=3", ""},
		{"write n.txt 3", "write n.txt 4", "d d/x=2 e f=1 n*.txt=4 n.txt=3", "name"},
		{"write n 3", "write n 4; write n 5; mv n m", "d d/x=2 e f=1 m=5 n=3", "name"},
		{"mv d n", "mkdir n, write n/x 2; rm d/x, rm d", "e f=1 n n* n*/x=2", "name delete"},
		{"write f 3", "rm f; write f 1", "d d/x=2 e f=3 f*=1", "delete name"},
		{"mkdir n", "mv e n", "d d/x=2 f=1 n n*", "name"},
		{"mv f g", "write g 1; write f 3", "d d/x=2 e g=3 g*=1", "name"},
	} {
		t.Run(c.a+" against "+c.b, func(t *testing.T) {
			head := newAuthor(0).tree
			var conflicts []string
			for i, script := range []string{c.a, c.b} {
				a := newAuthor("ab"[i])
				for commit := range strings.SplitSeq(script, ";") {
					conflicts = append(conflicts, apply(t, head, a.commit(commit))...)
				}
			}
			if got := list(head); got != c.want || strings.Join(conflicts, " ") != c.conflicts {
				t.Errorf("got %q with conflicts %q, want %q with %q", got, conflicts, c.want, c.conflicts)
			}
		})
	}
}

// Logs from before KeepLastEdit must keep their effect.
func TestOlderRenameBringsBackItsOwnContent(t *testing.T) {
	head, a := newAuthor(0).tree, newAuthor('a')
	apply(t, head, a.commit("write f 3"))
	apply(t, head, a.commit("rm f"))
	rename := newAuthor('b').commit("mv f g")
	rename.KeepLastEdit = false
	apply(t, head, rename)
	if got, want := list(head), "d d/x=2 e g=1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestUnknownEntriesAreSkipped(t *testing.T) {
	head, a := newAuthor(0).tree, newAuthor('a')
	a.commit("mkdir n, write m 3") // lost in a recovery
	apply(t, head, a.commit("write n/a 4, write m 5, mv f n/f, write d/x 6"))
	if got, want := list(head), "d d/x=6 e f=1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLongConflictNames(t *testing.T) {
	head, stem := newAuthor(0).tree, strings.Repeat("é", 125)
	for i, name := range []byte("ab") {
		apply(t, head, newAuthor(name).commit(fmt.Sprintf("write %s1.txt %d, write %[1]s2.txt %[2]d", stem, i)))
	}
	if got := list(head); strings.Count(got, ".txt=1") != 2 || !utf8.ValidString(got) {
		t.Errorf("got %q, want two copies with valid names", got)
	}
}

func TestTransact(t *testing.T) {
	for script, want := range map[string]error{
		"write d/x 3, mv d g": nil, "write f 4": rules.ErrStale, "rm e": rules.ErrStale, "mkdir e/n": rules.ErrStale,
	} {
		head := newAuthor(0).tree
		apply(t, head, newAuthor('a').commit("write f 3, mkdir e/n"))
		if _, err := rules.Transact(head, newAuthor('b').commit(script)); !errors.Is(err, want) {
			t.Errorf("%s: got error %v, want %v", script, err, want)
		}
	}
}

func TestDirectoryTimes(t *testing.T) {
	head := newAuthor(0).tree
	apply(t, head, newAuthor('a').commit("write d/x 3, touch d 1"))
	for script, want := range map[string]int{"write d/y 4, touch d 2": 2, "chmod d 7": 1} {
		if r, err := rules.Transact(head, newAuthor('b').commit(script)); err != nil || len(r.Versions) != want {
			t.Errorf("transaction %q: %d versions and error %v, want %d versions", script, len(r.Versions), err, want)
		}
	}
	if r, _ := rules.Apply(head, newAuthor('b').commit("write d/x 3, touch d 2")); len(r.Versions) > 0 {
		t.Errorf("a duplicate edit made versions: %v", r.Versions)
	}
}

// FuzzApply checks that arbitrary commits, which no correct node would make, keep the tree valid.
func FuzzApply(f *testing.F) {
	for seed := range 200 {
		var data []byte
		for block := range 12 {
			sum := id.Sum([]byte{byte(seed), byte(block)})
			data = append(data, sum[:]...)
		}
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		head, commit := rulestest.NewTree(), rules.Commit{Author: "a"}
		for ; len(data) >= 5; data = data[5:] {
			c := entry.Change{ID: entry.ID{1 + data[0]%10}, Version: entry.VersionID{1, data[1] % 16}, Base: entry.VersionID{1, data[1] / 16}}
			value := func(b byte) (e entry.Entry) {
				if b < 192 {
					e = entry.Entry{Kind: entry.Dir, Location: entry.Location{Parent: entry.ID{b % 12 % 8}, Name: string('a' + b/12%2)}}
				}
				if b < 192 && c.ID[0] > 6 {
					e.Kind, e.Size = entry.File, int64(b/64)
				}
				return e
			}
			if c.Old, c.New = value(data[2]), value(data[3]); data[4]&3 != 0 {
				c.Old = head.Head(c.ID).Entry
			}
			if commit.Changes = append(commit.Changes, c); data[4] < 128 {
				continue
			}
			run := rules.Apply
			if commit.HideCopies = data[4]&4 != 0; data[4] > 240 {
				run = rules.Transact
			}
			result, _ := run(head, commit)
			if head.Add(result); head.Check() != nil {
				t.Fatalf("%v after %+v", head.Check(), commit)
			}
			commit.Changes, commit.Revision = nil, commit.Revision+1
		}
	})
}
