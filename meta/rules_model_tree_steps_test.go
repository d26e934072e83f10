package meta

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestTreesModelProperty(t *testing.T) {
	t.Parallel()
	histories(t, 800, 20, directoriesRenamed)
}

// A directory was deleted, made again by what somebody put into it, and moved into another one,
// which a third moves into the first.
func TestTreesModelOfOneInTheOther(t *testing.T) {
	t.Parallel()
	directoriesRenamed(newWorld(t), &dice{steps: [][]uint16{nil, {0, 0, 0, 1}, {0, 0, 0, 1}, {2, 0, 0, 3, 1}, {0, 1, 2}, {0, 0, 1, 2, 1}, {1, 3, 2, 2}}})
}

// A directory is renamed to where others have made one, with a file of the same name in both:
// random histories seldom come to this.
func TestTreesModelOfTwoMerged(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	directoriesRenamed(w, &dice{steps: [][]uint16{nil, {0, 0, 0, 1, 1}, {0, 0, 1, 1}, {1, 2, 0, 2, 1}, {1, 0, 2, 1}, {2, 2, 0, 2, 4}}})
	w.wantConflicts("create/create open l/k l/k (conflict c r5)")
}

// A directory that others have deleted is renamed to where they have a file by the name of a directory in it:
// that goes beside the file once.
func TestTreesModelOfOneCopy(t *testing.T) {
	t.Parallel()
	directoriesRenamed(newWorld(t), &dice{steps: [][]uint16{nil, {0, 0, 0, 0, 1}, {0, 0, 0, 0, 1}, {0, 0, 2, 2, 2}, {0, 0, 2, 2}, {1, 0, 0, 0, 3}, {2, 1, 0, 2, 2, 1}, {0, 2, 0, 2, 2}}})
}

func directoriesRenamed(w *world, d *dice) {
	m := &trees{now: map[*inode]Entry{}, heirs: map[*inode]*inode{}, were: map[*inode]place{}, disks: []map[string]placed{{}}, bases: []Base{{}}, last: map[int]int{}}
	for step := 0; d.next(); step++ {
		m.step(w, d, step)
	}
}

// step does one change to both and compares them.
func (m *trees) step(w *world, d *dice, step int) {
	n, head := d.choose(3, "node"), len(m.disks)-1
	seen := head - d.choose(head-m.last[n]+1, "behind")
	m.by, m.beside, m.names = n, map[string]*inode{}, map[*inode]string{}
	disk, base := m.disks[seen], m.bases[seen]
	all, dirs := slices.Sorted(maps.Keys(disk)), []string{""}
	for _, p := range all {
		if disk[p].e.Kind == Dir {
			dirs = append(dirs, p)
			m.names[disk[p].f] = p
		}
	}
	in, e := oneOf(d, "in", dirs...), file(fmt.Sprint("step ", step))
	to := inode{disk[in].f, m.name(d, disk, in, step)}
	target := id.Path(in).Join(to.name)
	op := d.choose(6, "op")
	var p string
	if len(all) > 0 {
		p = oneOf(d, "path", all...)
	}
	was := disk[p]
	var ch Change
	switch {
	case op == 0 || op == 1 || p == "":
		if op == 1 {
			e = dir()
		}
		ch = put(target, Base{}, e)
		if d.choose(2, "aware") == 1 { // of what the name was before
			ch.Base = base
		}
		if !m.had(m.path(&to), string(target), e, int(ch.Base.Revision)) {
			m.put(to.in, to.name, e)
		}
	case op == 2 && was.e.Kind == File:
		ch = edit(id.Path(p), base, e)
		m.edit(p, was, e)
	case op == 3:
		ch = del(id.Path(p), base)
		m.remove(disk, p)
	case target.Within(id.Path(p)):
		return
	default:
		ch = mv(id.Path(p), target, base)
		m.move(disk, p, to)
	}
	node := []id.Node{nodeA, nodeB, nodeC}[n]
	o := w.must(w.do(node, CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: []Change{ch}, Seen: base, Acked: w.seqs[node][w.folder]}))
	w.logf("%c at %d: %d %s %s %s\n", 'a'+rune(n), seen, ch.Op, ch.From, ch.Path, ch.Entry.Content.Short())
	next := make(map[string]placed)
	var want []string
	for f, e := range m.now {
		next[m.path(f)] = placed{f, *f, e}
		want = append(want, m.path(f)+": "+show(e))
	}
	m.inherit(next)
	slices.Sort(want)
	if o.Revision != 0 {
		m.disks, m.bases = append(m.disks, next), append(m.bases, Base{Revision: o.Revision, Hash: o.Hash})
	}
	m.last[n] = len(m.disks) - 1 // also where others' change stood: the writer has heard of it
	var got, records []string
	v := w.m.View()
	defer v.Close()
	if err := v.Tree(w.folder, "", ^id.Revision(0), func(x Version) error { got = append(got, string(x.Path)+": "+show(x.Entry)); return nil }); err != nil {
		w.t.Fatal(err)
	}
	if err := v.Conflicts(w.folder, func(x Conflict) error {
		state := "open"
		if x.State == ConflictAutomatic {
			state = "automatic"
		}
		records = append(records, x.Kind.String()+" "+state)
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	slices.Sort(got)
	slices.Sort(records) // those of one commit are in an order that is of no matter
	slices.Sort(m.records)
	if !slices.Equal(got, want) || !slices.Equal(records, m.records) {
		w.t.Fatalf("%s\nmachine:\n%s\n%s\nmodel:\n%s\n%s", w.transcript.String(), strings.Join(got, "\n"), strings.Join(records, "\n"), strings.Join(want, "\n"), strings.Join(m.records, "\n"))
	}
}
