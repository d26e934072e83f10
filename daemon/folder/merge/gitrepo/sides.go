package gitrepo

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// tree has a repository's entries by their paths in the folder.
type tree map[id.Path]entry.Version

// side is a repository as one author left it.
type side struct {
	tree
	node     string
	revision id.Revision // of the author's last change
}

// sides describes concurrent changes to a repository. All other nodes count as one side, because
// they repair the differences among themselves.
type sides struct {
	base, head   tree
	ours, theirs side
	// deleted has the entries that either side has deleted since base.
	deleted tree
}

// loadSides returns nil unless this node has changed r while it was behind.
func loadSides(ws *workspace.Workspace, r repository) (_ *sides, err error) {
	v := ws.Machine.View()
	defer v.Close()
	t, synced := v.Entries(ws.ID), ws.Local.Tree(ws.ID)
	defer func() {
		if err == nil {
			err = errors.Join(t.Err(), synced.Err())
		}
	}()
	head, err := v.Head(ws.ID)
	if err != nil || !t.Head(r.ID).IsLive() {
		return nil, err
	}
	if r.Base > head.Revision { // The cluster was recovered.
		r.Base = 0
	}
	names, err := v.NodeNames()
	if err != nil {
		return nil, err
	}
	authors, anyOwn := map[id.Revision]id.Node{}, false
	err = v.Commits(ws.ID, head.Revision, r.Base+1, func(c meta.Commit) error {
		authors[c.Revision] = c.Node
		anyOwn = anyOwn || c.Node == ws.Self
		return nil
	})
	if err != nil || !anyOwn {
		return nil, err
	}

	s := &sides{base: tree{}, head: tree{}, deleted: tree{}, ours: side{tree: tree{}}, theirs: side{tree: tree{}}}
	root := t.Path(r.ID)
	pathOf := func(x entry.Version) id.Path { return t.PathOf(x.Location, head.Revision) }
	// The sides diverge at the first change by another node, or at an unknown time if ours lost before that.
	var base id.Revision
	entries := map[entry.ID]bool{}
	theirs := map[entry.ID]entry.Version{}
	foreign := map[entry.VersionID]bool{}
	for p := range t.Between(r.Base+1, head.Revision) {
		x, author := t.Get(p).Version, authors[p.Revision]
		if !pathOf(x).Below(root) {
			continue
		}
		diverged := s.ours.revision+s.theirs.revision > 0
		entries[x.ID] = true
		if author != ws.Self {
			if !diverged {
				base = p.Revision - 1
			}
			s.theirs.node = names[author]
			s.theirs.revision = p.Revision
			theirs[x.ID] = x
			foreign[x.Version] = true
		} else if diverged || x.State == entry.Hidden {
			s.ours.node = names[author]
			s.ours.revision = p.Revision
		}
	}
	if s.ours.revision == 0 {
		return nil, nil
	}

	var walk func(entry.ID)
	walk = func(e entry.ID) {
		entries[e] = true
		if t.Head(e).Kind == entry.Dir {
			for child := range t.Children(e) {
				walk(child)
			}
		}
	}
	walk(r.ID)
	add := func(to tree, x entry.Version, state entry.State) {
		if x.State == state {
			to[pathOf(x)] = x
		}
	}
	for e := range entries {
		add(s.head, t.Head(e), entry.Live)
		add(s.deleted, t.Head(e), entry.Deleted)
		add(s.base, t.At(e, base).Version, entry.Live)
		add(s.theirs.tree, cmp.Or(theirs[e], t.At(e, base).Version), entry.Live)
	}

	onDisk := root // The directory may have moved in the head.
	if row := synced.Get(r.ID); row.Exists() {
		onDisk = reconcile.SyncedPaths(synced).Of(row.Location)
	}
	return s, ws.Local.Below(ws.ID, onDisk, func(p id.Path, row local.Row) error {
		p = p.Rebase(onDisk, root)
		s.ours.tree[p] = entry.Version{Entry: row.Entry}
		if foreign[row.Version] {
			s.base[p] = s.ours.tree[p] // It was installed before the repository was held.
		}
		return nil
	})
}

// label returns the side's directory in refs/lockstep. Some uses of dots are invalid in refs.
func (s side) label() string {
	node := strings.NewReplacer("..", "__", ".lock", "_lock").Replace(s.node)
	return fmt.Sprintf("%s/%d", cmp.Or(node, "unknown"), uint64(s.revision))
}
