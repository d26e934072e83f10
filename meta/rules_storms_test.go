package meta

import (
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// stormy are histories like those of a storm of real daemons (daemon/e2e), a thousand times as fast: directories that
// are full from the beginning, few names, and authors who propose as a daemon does, path by path where it cannot
// speak for a whole directory.
func stormy(w *world, d *dice) {
	n := 0
	var all []*author
	for _, node := range []id.Node{nodeA, nodeB, nodeC} {
		a := newAuthor(w, node, &n, "a", "b", "c")
		a.fail, a.strict = w.t.Fatalf, true
		all = append(all, a)
	}
	first := all[0]
	first.change(put("a", Base{}, dir()), put("a/a", Base{}, first.content()), put("a/b", Base{}, first.content()),
		put("b", Base{}, dir()), put("b/a", Base{}, first.content()))
	first.sendAll()
	for _, a := range all {
		a.level()
	}
	for d.next() {
		a := all[d.choose(len(all), "who")]
		switch d.choose(12, "what") {
		case 8:
			if len(a.queue) > 0 {
				a.send()
			}
		case 9:
			a.sendAll()
			a.hear()
		case 10:
			a.sendAll()
			a.level()
		case 11:
			a.sendAll()
			a.hear()
			a.bring(d)
		default:
			a.asDaemon(d)
		}
	}
	for _, a := range all {
		a.sendAll()
	}
}

// level is sync as a daemon records it: each path by the revision of its version.
func (a *author) level() {
	a.sync()
	v := a.w.m.View()
	defer v.Close()
	if err := v.Tree(a.w.folder, "", a.synced.Revision, func(x Version) error {
		a.base[x.Path] = a.w.at(x.Revision)
		return nil
	}); err != nil {
		a.w.t.Fatal(err)
	}
}

// asDaemon does one random thing, and queues it as a daemon would.
func (a *author) asDaemon(t chooser) {
	op := oneOf(t, "op", "edit", "create", "move", "move", "delete", "mkdir", "chmod", "link", "over", "two", "chain", "restart", "batch", "batch", "batch")
	all := a.under("")
	switch {
	case op == "restart": // it does not know any more which revision all of its disk had
		a.synced = Base{}
	case op == "batch":
		a.batch(t)
	case len(all) == 0 || op == "edit" || op == "create" || op == "mkdir" || op == "chmod":
		a.do(t, op)
	default:
		p := oneOf(t, "path", all...)
		if a.disk[p].Kind == Dir && !a.covered(p) {
			a.pathByPath(t, op, p)
			return
		}
		a.doAt(t, op, p)
	}
}

// covered reports whether a daemon would move or delete the directory p as one: nothing in it is under way, or newer than
// what all of the disk had, and nothing has gone since.
func (a *author) covered(p id.Path) bool {
	for q, b := range a.base {
		if q.Within(p) && (b.Own != 0 || b.Revision > a.synced.Revision) {
			return false
		}
	}
	v := a.w.m.View()
	defer v.Close()
	all := true
	if err := v.Tree(a.w.folder, p, a.synced.Revision, func(x Version) error {
		_, has := a.disk[x.Path]
		all = all && has
		return nil
	}); err != nil {
		a.w.t.Fatal(err)
	}
	return all
}

// pathByPath moves or removes the directory p, or puts something else in its place, in a daemon's order: new
// directories, moves, deletions from the deepest, other puts.
func (a *author) pathByPath(t chooser, op string, p id.Path) {
	var dirs, moves, deletes []Change
	to := id.Path("")
	if op == "move" {
		var ok bool
		if to, ok = a.free(t); !ok || to.Within(p) {
			return
		}
	}
	for _, q := range a.under(p) {
		switch e := a.disk[q]; {
		case to != "" && e.Kind != Dir:
			moves = append(moves, mv(q, q.Rebase(p, to), a.base[q]))
			continue
		case to != "":
			dirs = append(dirs, put(q.Rebase(p, to), a.base[q.Rebase(p, to)], e))
		}
		deletes = append(deletes, rm(q, a.base[q]))
	}
	slices.Reverse(deletes)
	if to != "" {
		a.rename(p, to)
	} else {
		a.drop(p)
	}
	if op == "two" { // the file is proposed in the place of the directory's deletion
		a.disk[p] = a.content()
		deletes[len(deletes)-1] = put(p, a.base[p], a.disk[p])
	}
	a.change(slices.Concat(dirs, moves, deletes)...)
}

// batch does several things to the disk, and queues what a daemon finds that looks only then.
func (a *author) batch(t chooser) {
	before, from := maps.Clone(a.disk), map[id.Path]id.Path{} // where what is at a path was
	for p := range before {
		from[p] = p
	}
	for range 2 + t.choose(3, "deeds") {
		a.unnoticed(t, from)
	}
	var dirs, moves, deletes, puts, next []Change
	left := map[id.Path]bool{}
	for _, p := range a.under("") {
		e, old := a.disk[p], from[p]
		was, had := before[p]
		base := a.base[p]
		if _, taken := a.disk[old]; !had && !taken && old != "" && e.Kind != Dir {
			moves = append(moves, mv(old, p, a.base[old]))
			left[old] = true
			if !e.SameContent(before[old]) { // what was changed too comes with the next commit
				next = append(next, put(p, Base{}, e))
			} else if e != before[old] {
				next = append(next, chmod(p, Base{}, e, e.Mode))
			}
			continue
		}
		switch {
		case e == was:
		case e.Kind == Dir && was.Kind != Dir:
			dirs = append(dirs, put(p, base, e))
		case e.SameContent(was):
			puts = append(puts, chmod(p, base, e, e.Mode))
		case e.Kind == was.Kind && e.Mode == was.Mode:
			puts = append(puts, edit(p, base, e))
		default:
			puts = append(puts, put(p, base, e))
		}
		if !e.SameContent(was) && was.Kind == File {
			a.dropped[droppedFile{was.Content, p}] = 0
		}
	}
	for _, p := range slices.Backward(slices.Sorted(maps.Keys(before))) {
		if _, there := a.disk[p]; !there && !left[p] {
			deletes = append(deletes, rm(p, a.base[p]))
			a.dropped[droppedFile{before[p].Content, p}] = 0
		}
	}
	a.change(slices.Concat(dirs, moves, deletes, puts)...)
	for i, c := range next {
		next[i].Base = a.base[c.Path]
		if was := before[from[c.Path]]; !was.SameContent(c.Entry) {
			a.dropped[droppedFile{was.Content, c.Path}] = 0
		}
	}
	a.change(next...)
}

// unnoticed does one random thing to the disk, and keeps from true: see batch.
func (a *author) unnoticed(t chooser, from map[id.Path]id.Path) {
	op := oneOf(t, "deed", "write", "remove", "rename", "chmod", "create", "mkdir")
	to, free := a.free(t)
	all := a.under("")
	if op == "create" || op == "mkdir" || len(all) == 0 {
		if free && op == "mkdir" {
			a.disk[to] = dir()
		} else if free {
			a.disk[to] = a.content()
		}
		return
	}
	p := oneOf(t, "path", all...)
	switch e := a.disk[p]; {
	case op == "write" && e.Kind == File:
		n := a.content()
		n.Mode = e.Mode
		a.disk[p] = n
	case op == "chmod" && e.Kind != Symlink:
		e.Mode ^= 0o11
		a.disk[p] = e
	case op == "remove":
		for _, q := range a.under(p) {
			delete(a.disk, q)
			delete(from, q)
		}
	case op == "rename" && free && !to.Within(p):
		for _, q := range a.under(p) {
			from[q.Rebase(p, to)] = from[q]
			delete(from, q)
		}
		a.rename(p, to)
	}
}
