package history

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// namesIn yields, in order, each name at or after from that any of dirs has ever had, and the
// directories that had it. The slice is reused.
func (t Paths) namesIn(dirs []span, from string) iter.Seq2[string, []span] {
	return func(yield func(string, []span) bool) {
		// This is a merge of sorted lists. next has the first name of each directory that has not been
		// yielded, or "" if there is none.
		next := make([]string, len(dirs))
		var having []span
		for name, from := "", from; ; from = name + successor {
			previous := name
			name = ""
			for i, dir := range dirs {
				// Advance only the directories that had the previous name. In the first pass, that is all.
				if next[i] == previous {
					next[i] = t.nextName(dir.id, from)
				}
				switch {
				case next[i] == "":
				case name == "" || next[i] < name:
					name, having = next[i], append(having[:0], dir)
				case next[i] == name:
					having = append(having, dir)
				}
			}
			if name == "" || !yield(name, having) {
				return
			}
		}
	}
}

// descents is a stack of subdirectories that wait for their turn. In byte order, "a.txt" comes
// between "a" and "a/b".
type descents []descent

type descent struct {
	prefix id.Path
	walk   func() bool
}

// push ignores a directory whose children have no valid path. That bounds the depth of a walk.
func (d *descents) push(dir id.Path, walk func() bool) {
	if len(dir) < id.MaxPath {
		*d = append(*d, descent{dir + "/", walk})
	}
}

// runBefore walks the subdirectories that sort before p, or all if p is empty. It reports whether
// to continue.
func (d *descents) runBefore(p id.Path) bool {
	for n := len(*d) - 1; n >= 0; n-- {
		if p != "" && (*d)[n].prefix >= p {
			break
		}
		if !(*d)[n].walk() {
			return false
		}
		*d = (*d)[:n]
	}
	return true
}

// Range selects the paths that List yields.
type Range struct {
	// Dir is the directory to list, or empty for the folder's root.
	Dir id.Path
	// Prefix selects the paths that start with it, relative to Dir.
	Prefix string
	// After selects the paths that sort after it.
	After id.Path
	// Recursive includes the contents of subdirectories.
	Recursive bool
}

// List yields, in byte order, the state at the retained revision r of each path in the range that
// has existed. It also yields the other paths that it examines, with revision 0, so that the caller
// can limit the work.
func (t Paths) List(in Range, r id.Revision) iter.Seq[Item] {
	return func(yield func(Item) bool) {
		base := ""
		if in.Dir != "" {
			base = string(in.Dir) + "/"
		}
		prefix := base + in.Prefix
		if from, ok := strings.CutPrefix(max(prefix, string(in.After)+successor), base); ok {
			l := lister{t, r, in.Recursive, func(x Item) bool { return strings.HasPrefix(string(x.Path), prefix) && yield(x) }}
			l.list(in.Dir, t.withChildren(t.spans(in.Dir, r)), from)
		}
	}
}

func (t Paths) withChildren(spans iter.Seq[span]) (dirs []span) {
	for s := range spans {
		if t.nextName(s.id, "") != "" {
			dirs = append(dirs, s)
		}
	}
	return dirs
}

type lister struct {
	t         Paths
	revision  id.Revision
	recursive bool
	yield     func(Item) bool
}

// list visits the paths below dir, starting at the relative path from. dirs are the spans of dir.
func (l lister) list(dir id.Path, dirs []span, from string) bool {
	var below descents
	descend := func(parents []span, name, from string) {
		if !l.recursive {
			return
		}
		if dirs := l.t.withChildren(l.t.childSpans(slices.Values(parents), name)); len(dirs) > 0 {
			below.push(dir.Join(name), func() bool { return l.list(dir.Join(name), dirs, from) })
		}
	}
	// A directory that sorts before from can have contents that do not: "a" is before "a.txt", but "a/b" is
	// after it. Such a directory is a prefix of from that is followed by a byte below the slash.
	fromName, fromRest, nested := strings.Cut(from, "/")
	for i := 1; i < len(fromName); i++ {
		if fromName[i] < '/' {
			descend(dirs, fromName[:i], "")
		}
	}
	if nested {
		descend(dirs, fromName, fromRest)
	}
	for name, having := range l.t.namesIn(dirs, from) {
		child := dir.Join(name)
		if !below.runBefore(child) {
			return false
		}
		spans := l.t.childSpans(slices.Values(having), name)
		if !l.yield(l.t.newestItem(child, spans, l.revision)) {
			return false
		}
		descend(having, name, "")
	}
	return below.runBefore("")
}

// Compare yields, in byte order, both states of each path at or below root whose entry or value
// differs between two retained revisions. A state that is not live has only its Path. oldRev must
// not be after newRev.
//
// The cost is proportional to the smaller of the subtree and the changes between the revisions.
// Here the move of a directory counts as a change of all its descendants.
func (t Paths) Compare(root id.Path, oldRev, newRev id.Revision) iter.Seq2[Item, Item] {
	return func(yield func(before, after Item) bool) {
		c := comparison{t: t, revisions: [2]id.Revision{min(oldRev, t.head), min(newRev, t.head)}, yield: yield}
		var at [2]span
		for side, r := range c.revisions {
			for at[side] = range t.spans(root, r) {
				break
			}
		}
		var below descents
		if c.visit(root, at, &below) {
			below.runBefore("")
		}
	}
}

// A comparison walks both trees. Each time that the number of visited paths has doubled, it tries to
// read as many changes from the revision index. Once it has them all, it skips everything else.
type comparison struct {
	t         Paths
	revisions [2]id.Revision
	yield     func(before, after Item) bool
	visited   int
	// changed holds the names in each directory that lead to a change. It is nil until it is known.
	changed map[entry.ID]map[string]bool
}

// maxIndexed limits the number of changes that a query collects in memory.
const maxIndexed = 1 << 16

func (c *comparison) readChanges(limit int) {
	var ids []entry.ID
	for p := range c.t.Between(c.revisions[0]+1, c.revisions[1]) {
		ids = append(ids, p.ID)
		if len(ids) > limit {
			return
		}
	}
	c.changed = map[entry.ID]map[string]bool{}
	for _, r := range c.revisions {
		seen := map[entry.ID]bool{entry.Root: true}
		for _, i := range ids {
			for !seen[i] {
				seen[i] = true
				if x := c.t.At(i, r); x.IsLive() {
					i = x.Parent
					if c.changed[i] == nil {
						c.changed[i] = map[string]bool{}
					}
					c.changed[i][x.Name] = true
				}
			}
		}
	}
}

// visit compares one path, given its newest span on each side.
func (c *comparison) visit(p id.Path, at [2]span, below *descents) bool {
	c.visited++
	powerOfTwo := c.visited&(c.visited-1) == 0
	if c.changed == nil && c.revisions[0] != 0 && powerOfTwo && c.visited <= maxIndexed {
		c.readChanges(c.visited)
	}
	items := [2]Item{{Path: p}, {Path: p}}
	for side, r := range slices.Backward(c.revisions[:]) { // Newer rows are stored first.
		if at[side].state == entry.Live && at[side].last == r {
			items[side] = c.t.item(p, at[side], r)
		}
		if p != "" && items[side].Kind != entry.Dir {
			at[side] = span{}
		}
	}
	if at != [2]span{} {
		dirs := at
		below.push(p, func() bool { return c.walk(p, dirs) })
	}
	if c.t.err != nil {
		return false
	}
	same := items[0].ID == items[1].ID && items[0].Entry == items[1].Entry
	return same || c.yield(items[0], items[1])
}

// walk compares the contents of p. A side on which p is not a directory has the zero span.
func (c *comparison) walk(p id.Path, dirs [2]span) bool {
	var below descents
	for name := range c.names(dirs) {
		var at [2]span
		for side, dir := range slices.Backward(dirs[:]) { // Newer rows are stored first.
			if dir.last != 0 {
				b := c.t.binding(entry.Location{Parent: dir.id, Name: name}, dir.last)
				at[side] = span{b, max(b.revision, dir.first), dir.last}
			}
		}
		if child := p.Join(name); !below.runBefore(child) || !c.visit(child, at, &below) {
			return false
		}
	}
	return below.runBefore("")
}

// names yields, in order, the names at or below which two directories may differ.
func (c *comparison) names(dirs [2]span) iter.Seq[string] {
	return func(yield func(string) bool) {
		same := dirs[0].id == dirs[1].id
		distinct := dirs[:]
		if same || dirs[0].last == 0 {
			distinct = dirs[1:]
		} else if dirs[1].last == 0 {
			distinct = dirs[:1]
		}
		for name := range c.t.namesIn(distinct, "") {
			if same && c.changed != nil {
				names := slices.Sorted(maps.Keys(c.changed[dirs[0].id]))
				i, _ := slices.BinarySearch(names, name)
				slices.Values(names[i:])(yield)
				return
			}
			if !yield(name) {
				return
			}
		}
	}
}
