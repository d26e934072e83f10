package gitrepo

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// repair plans the changes that give the head the objects and refs of both sides.
type repair struct {
	*sides
	read  func(entry.Content) ([]byte, error)
	store func([]byte) (entry.Content, error)
	newID func() [16]byte
	now   entry.Time

	changes []entry.Change // parents and objects first; head includes them
}

func (r *repair) run() ([]entry.Change, error) {
	for _, dir := range slices.Sorted(maps.Keys(r.head)) {
		if r.head[dir].Kind != entry.Dir || !isGitDir(dir, func(p id.Path) entry.Kind { return r.head[p].Kind }) {
			continue
		}
		if err := cmp.Or(r.restoreObjects(dir.Join("objects")), r.mergeRefs(dir)); err != nil {
			return nil, err
		}
		// Directories and moved files get conflict names despite HideCopy, and Git rejects those.
		for p := range r.head {
			if name := string(p); (p.Below(dir.Join("refs")) || p.Below(dir.Join("logs"))) && isCopy(name[len(dir):]) {
				r.remove(p)
			}
		}
	}
	return r.changes, nil
}

func isCopy(name string) bool { return rules.OriginalName(name) != name }

// restoreObjects brings back the loose objects and packs of either side that have an object which the
// head lacks. It does not ask what is reachable; the next "git gc" does that.
func (r *repair) restoreObjects(objects id.Path) error {
	missing := tree{}
	for _, t := range []tree{r.theirs.tree, r.ours.tree} {
		for p, x := range t {
			if p.Dir().Dir() == objects && x.Kind == entry.File && !r.head[p].Exists() {
				missing[p] = x
			}
		}
	}
	var indexes []packIndex
	for p := range r.head {
		if stem, ok := strings.CutSuffix(string(p), ".pack"); ok && p.Dir() == objects.Join("pack") && len(missing) > 0 {
			data, err := r.read(r.head[id.Path(stem+".idx")].Content)
			if err != nil {
				return err
			}
			indexes = append(indexes, openIndex(bytes.NewReader(data)))
		}
	}
	for p, x := range missing {
		if name := objectName(p.Dir().Base() + p.Base()); name != nil && !isPacked(indexes, name) {
			r.put(p, x.Entry)
		}
		stem, ok := strings.CutSuffix(string(p), ".pack")
		if !ok {
			continue
		}
		r.remove(objects.Join("pack/multi-pack-index"))          // This cache may name the pack.
		data, _ := r.read(missing[id.Path(stem+".idx")].Content) // Without its index, the pack counts as needed.
		index, name := openIndex(bytes.NewReader(data)), objectName(stem[strings.LastIndex(stem, "-")+1:])
		redundant := index.objects > 0 && name != nil
		for i := 0; i < index.objects && redundant; i++ {
			redundant = index.read(i, name) &&
				(isPacked(indexes, name) || r.head[objects.Join(fmt.Sprintf("%x/%x", name[:1], name[1:]))].Exists())
		}
		for _, ext := range []string{".pack", ".idx", ".mtimes", ".promisor"} {
			if x, ok := missing[id.Path(stem+ext)]; ok && !redundant {
				r.put(id.Path(stem+ext), x.Entry)
			}
		}
	}
	return nil
}

// mergeRefs restores the refs that were only lost with a packed-refs file, and saves those in conflict.
func (r *repair) mergeRefs(dir id.Path) error {
	head, headErr := readRefs(r.head, dir, r.read)
	ours, err := readRefs(r.ours.tree, dir, r.read)
	if err := cmp.Or(headErr, err); err != nil {
		return err
	}
	// Old versions may be gone for good. Without a base, every difference is a conflict.
	base, _ := readRefs(r.base, dir, r.read)
	theirs, _ := readRefs(r.theirs.tree, dir, func(c entry.Content) ([]byte, error) {
		data, err := r.read(c)
		if err != nil {
			base, data = nil, nil
		}
		return data, nil
	})

	// A stash has no lasting name, so it is known by its value.
	isStash := func(name id.Path) bool { return name == "refs/stash" || strings.HasPrefix(string(name), "stash-") }
	kept := map[string]bool{}
	for _, known := range []refs{base, head} {
		for name, value := range known {
			kept[value] = kept[value] || isStash(name) || name.Below(savedRefs)
		}
	}
	canRestore := func(name id.Path) bool {
		return name.Below("refs") && !r.head[dir.Join(string(name))].Exists() && !head.clashes(name) &&
			(len(base) > 0 || head[name] == "")
	}
	for i, own := range []refs{ours, theirs} {
		label := []side{r.ours, r.theirs}[i].label()
		for _, name := range slices.Sorted(maps.Keys(own)) {
			value, copied := own[name], isCopy(string(name))
			wins := value == merged(base[name], ours[name], theirs[name])
			switch {
			case objectName(value) == nil, !copied && (value == head[name] || value == base[name] && !wins):
				continue
			case wins && canRestore(name):
			case kept[value]:
				continue
			default:
				kept[value] = true
				name = id.Path(path.Join(savedRefs, label, strings.TrimPrefix(rules.OriginalName(string(name)), "refs/")))
			}
			if err := r.writeRef(dir, name, value); err != nil {
				return err
			}
			head[name] = value
		}
	}

	// An index must go with its commit, or the next commit would undo that one.
	for name := range head {
		index, commit := dir.Join(string(name.Dir().Join("index"))), head.resolve(name)
		if x, ok := r.ours.tree[index]; ok && name.Base() == "HEAD" && !name.Below("refs") &&
			commit == ours.resolve(name) && (commit != theirs.resolve(name) || r.lostToRefresh(index, len(objectName(commit)))) {
			r.put(index, x.Entry)
		}
	}
	return nil
}

// lostToRefresh reports whether our side has changed an index that the head has only refreshed.
func (r *repair) lostToRefresh(index id.Path, hashSize int) bool {
	if c := r.head[index].Content; c == r.ours.tree[index].Content || c == r.base[index].Content {
		return false
	}
	staged := func(t tree) []byte {
		data, _ := r.read(t[index].Content) // Old versions may be gone for good.
		return withoutStats(data, hashSize)
	}
	base, ours := staged(r.base), staged(r.ours.tree)
	return base != nil && ours != nil && !bytes.Equal(base, ours) && bytes.Equal(base, staged(r.head))
}

func (r *repair) writeRef(dir, name id.Path, value string) error {
	p := dir.Join(string(name))
	if invalidRef.MatchString(string(name)) || r.head[p].Exists() {
		return nil
	}
	content, err := r.store([]byte(value + "\n"))
	attributes := r.head[dir.Join("HEAD")].Attributes
	attributes.ModTime = r.now
	r.put(p, entry.Entry{Kind: entry.File, Content: content, Attributes: attributes})
	return err
}

// put gives p a value, and creates its directories. It does nothing if another kind is in the way.
func (r *repair) put(p id.Path, value entry.Entry) {
	old := r.head[p]
	if old.Exists() && (old.Kind != value.Kind || old.Content == value.Content) || p.Check() != nil {
		return
	}
	r.put(p.Dir(), entry.Entry{Kind: entry.Dir})
	parent := r.head[p.Dir()]
	if parent.Kind != entry.Dir {
		return
	}
	if value.Location = (entry.Location{Parent: parent.ID, Name: p.Base()}); value.Kind == entry.Dir {
		value.Attributes = parent.Attributes
	}
	if x := r.deleted[p]; !old.Exists() && x.Kind == value.Kind {
		old.ID = x.ID // Nodes that still have the file then keep it.
	}
	c := entry.Change{ID: cmp.Or(old.ID, r.newID()), Version: r.newID(), Base: old.Version, Old: old.Entry, New: value, Saved: r.now, HideCopy: true}
	r.changes = append(r.changes, c)
	r.head[p] = entry.Version{ID: c.ID, Entry: value}
}

func (r *repair) remove(p id.Path) {
	if x, ok := r.head[p]; ok {
		r.changes = append(r.changes, entry.Change{ID: x.ID, Version: r.newID(), Base: x.Version, Old: x.Entry, Saved: r.now})
		delete(r.head, p)
	}
}
