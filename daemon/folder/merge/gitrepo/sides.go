package gitrepo

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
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
	// foreign has the versions that the other side has made.
	foreign map[entry.VersionID]bool
}

// writer is one way of saving on one node. A mount and the synced directory do not see each other's changes
// at once, so they can be two sides.
type writer struct {
	node    id.Node
	folder  id.Folder
	isMount bool
}

func (w writer) made(c meta.Commit) bool {
	return c.Node == w.node && w.isMount == (c.Message == api.ThroughMount)
}

// MergeMounted returns the changes that merge the Git directory dir, if the saves that self has made in a
// mount were concurrent with other changes. m must have those saves. base is the head at the first of them.
func MergeMounted(m *meta.StateMachine, self id.Node, f id.Folder, dir entry.ID, base id.Revision, c Contents) (
	[]entry.Change, error,
) {
	v := m.View()
	t := v.In(f).Entries()
	s, err := readSides(v, t, writer{node: self, folder: f, isMount: true}, repository{ID: dir, Base: base})
	err = errors.Join(err, t.Err())
	v.Close() // Reading content may take long.
	if s == nil || err != nil {
		return nil, err
	}
	return s.merge(c)
}

// loadSides returns nil unless the synced directory has changed r while it was behind.
func loadSides(ws *workspace.Workspace, r repository) (_ *sides, err error) {
	v := ws.Machine.View()
	defer v.Close()
	t, synced := v.In(ws.ID).Entries(), ws.Local.Tree(ws.ID)
	defer func() {
		if err == nil {
			err = errors.Join(t.Err(), synced.Err())
		}
	}()
	s, err := readSides(v, t, writer{node: ws.Self, folder: ws.ID}, r)
	if s == nil || err != nil {
		return nil, err
	}
	root := t.Path(r.ID)
	onDisk := root // The directory may have moved in the head.
	if row := synced.Get(r.ID); row.Exists() {
		onDisk = reconcile.SyncedPaths(synced).Of(row.Location)
	}
	return s, ws.Local.Below(ws.ID, onDisk, func(p id.Path, row local.Row) error {
		p = p.Rebase(onDisk, root)
		s.ours.tree[p] = entry.Version{Entry: row.Entry}
		if s.foreign[row.Version] {
			s.base[p] = s.ours.tree[p] // It was installed before the repository was held.
		}
		return nil
	})
}

// readSides returns nil unless w has changed r concurrently with others. t is the folder's tree in v.
// It leaves the tree of our side empty, unless w is a mount.
func readSides(v *meta.View, t *history.Tree, w writer, r repository) (*sides, error) {
	folder := v.In(w.folder)
	head, err := folder.Head()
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
	authors := map[id.Revision]id.Node{}
	own := map[id.Revision]bool{}
	err = folder.Commits(head.Revision, r.Base+1, func(c meta.Commit) error {
		authors[c.Revision] = c.Node
		if w.made(c) {
			own[c.Revision] = true
		}
		return nil
	})
	if err != nil || len(own) == 0 {
		return nil, err
	}

	s := &sides{base: tree{}, head: tree{}, deleted: tree{}, ours: side{tree: tree{}}, theirs: side{tree: tree{}}}
	root := t.Path(r.ID)
	pathOf := func(x entry.Version) id.Path { return t.PathOf(x.Location, head.Revision) }
	// The sides diverge at the first change by another node, or at an unknown time if ours lost before that.
	var base id.Revision
	entries := map[entry.ID]bool{}
	theirs := map[entry.ID]entry.Version{}
	ours := map[entry.ID]history.Record{}
	lostTo := map[entry.ID]id.Revision{}
	s.foreign = map[entry.VersionID]bool{}
	for p := range t.Between(r.Base+1, head.Revision) {
		x, author := t.Get(p).Version, authors[p.Revision]
		if !pathOf(x).Below(root) {
			continue
		}
		diverged := s.ours.revision+s.theirs.revision > 0
		entries[x.ID] = true
		if own[p.Revision] {
			ours[x.ID] = t.Get(p)
			if winner := ours[x.ID].CopyOf; winner != entry.Root {
				lostTo[winner] = p.Revision
			}
		}
		if !own[p.Revision] {
			if !diverged {
				base = p.Revision - 1
			}
			s.theirs.node = names[author]
			s.theirs.revision = p.Revision
			theirs[x.ID] = x
			s.foreign[x.Version] = true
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

	if !w.isMount {
		return s, nil
	}

	// A save that loses a conflict also gives the winner a version, which has the other side's content.
	for winner, revision := range lostTo {
		if ours[winner].Revision <= revision {
			ours[winner] = history.Record{}
		}
	}
	// A mount has shown what was there before the sides diverged, with its own saves on top.
	for e := range entries {
		if _, changed := ours[e]; !changed {
			add(s.ours.tree, t.At(e, max(base, r.Base)).Version, entry.Live)
		}
	}
	saves := slices.SortedFunc(maps.Values(ours), func(a, b history.Record) int {
		return cmp.Compare(a.Revision, b.Revision)
	})
	for _, x := range saves {
		add(s.ours.tree, x.Version, entry.Live)
		add(s.ours.tree, x.Version, entry.Redirected) // The other side has created the same file.
	}
	// What has lost a conflict comes last, because the head has kept everything else.
	for _, x := range saves {
		x.Name = rules.OriginalName(x.Name)
		add(s.ours.tree, x.Version, entry.Hidden)
	}
	return s, nil
}

// label returns the side's directory in refs/lockstep. Some uses of dots are invalid in refs.
func (s side) label() string {
	node := strings.NewReplacer("..", "__", ".lock", "_lock").Replace(s.node)
	return fmt.Sprintf("%s/%d", cmp.Or(node, "unknown"), uint64(s.revision))
}
