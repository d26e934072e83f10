package materialize

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// priority orders installs so that data appears before references to it. Programs such as git,
// package managers and backup tools write data files first and the files that refer to them
// afterwards. Using the same order keeps readers on this node from seeing dangling references.
type priority uint8

const (
	// priorityData is for new read-only files, which are usually immutable data, and for the
	// directories that other steps depend on.
	priorityData priority = iota
	// priorityNew is for other new files, which may refer to new data.
	priorityNew
	// priorityReplaced is for existing files, which may refer to any new file.
	priorityReplaced
)

func (p *plan) priority(i int) priority {
	it := &p.items[i]
	displacesNothing := it.Expect.Kind == vfs.Absent || it.Expect.Kind == vfs.Dir
	switch {
	case it.Want.Kind == entry.Dir && displacesNothing:
		return priorityData // sortByRank accounts for its contents.
	case it.Expect.Kind != vfs.Absent:
		return priorityReplaced
	case it.Want.Kind == entry.File && it.Want.Mode&0o222 == 0:
		return priorityData
	}
	return priorityNew
}

// rank is the sort key of an install. Within a priority, older files come first, because data may
// refer to older data, as git's commit-graph refers to packs.
type rank struct {
	priority priority
	mtime    int64
}

func (r rank) compare(o rank) int {
	return cmp.Or(cmp.Compare(r.priority, o.priority), cmp.Compare(r.mtime, o.mtime))
}

// sortByRank sorts install steps by rank. Parents must precede their children on entry, and
// still do on return. A new subtree is a single step with the highest rank of its entries.
func (p *plan) sortByRank(steps []step) {
	if len(steps) < 2 {
		return
	}
	ranks := make([]rank, len(p.items))
	atLeast := func(i int, r rank) {
		if r.compare(ranks[i]) > 0 {
			ranks[i] = r
		}
	}
	for _, i := range p.order {
		if p.items[i].Want.Kind != entry.Absent {
			atLeast(p.roles[i].owner, rank{p.priority(i), p.items[i].Want.ModTime.UnixNano()})
		}
	}
	wanted := func(i int) bool { return p.items[i].Want.Kind != entry.Absent }
	for _, i := range p.order {
		atLeast(i, ranks[p.roles[i].owner])
		if d, ok := p.findAncestor(p.items[i].Path, wanted); ok {
			atLeast(i, ranks[d])
		}
	}
	slices.SortStableFunc(steps, func(a, b step) int { return ranks[a.item].compare(ranks[b.item]) })
}
