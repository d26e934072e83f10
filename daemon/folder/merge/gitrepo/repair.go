package gitrepo

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// MergeMessage is the message of a commit that merges two sides.
const MergeMessage = "merge concurrent changes to a Git repository"

// Contents reads and stores the files of a repository.
type Contents struct {
	Read  func(entry.Version) ([]byte, error)
	Store func([]byte) (entry.Content, error)
}

// merge returns the changes that give the head the objects and refs of both sides.
func (s *sides) merge(c Contents) ([]entry.Change, error) {
	read := func(x entry.Version) ([]byte, error) {
		if x.Size == 0 || x.Size > maxRead {
			return nil, nil
		}
		return c.Read(x)
	}
	planner := &repair{sides: s, read: read, store: c.Store, newID: workspace.NewIDs(), now: entry.TimeOf(time.Now())}
	return planner.run()
}

// repair plans the changes that give the head the objects and refs of both sides.
type repair struct {
	*sides
	read  func(entry.Version) ([]byte, error)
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
		if err := r.restoreObjects(dir.Join("objects")); err != nil {
			return nil, err
		}
		if err := r.mergeRefs(dir); err != nil {
			return nil, err
		}
		// Directories and moved files get conflict names despite HideCopy, and Git rejects those.
		for p := range r.head {
			namesRef := p.Below(dir.Join("refs")) || p.Below(dir.Join("logs"))
			if namesRef && isCopy(string(p[len(dir):])) {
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
			data, err := r.read(r.head[id.Path(stem+".idx")])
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
		r.remove(objects.Join("pack/multi-pack-index"))  // This cache may name the pack.
		data, _ := r.read(missing[id.Path(stem+".idx")]) // Without its index, the pack counts as needed.
		index := openIndex(bytes.NewReader(data))
		name := objectName(stem[strings.LastIndex(stem, "-")+1:])
		redundant := index.objects > 0 && name != nil
		for i := 0; i < index.objects && redundant; i++ {
			redundant = index.read(i, name) && r.headHasObject(objects, indexes, name)
		}
		for _, ext := range []string{".pack", ".idx", ".mtimes", ".promisor"} {
			if x, ok := missing[id.Path(stem+ext)]; ok && !redundant {
				r.put(id.Path(stem+ext), x.Entry)
			}
		}
	}
	return nil
}

// headHasObject reports whether the head has an object, either loose or in one of the given packs.
func (r *repair) headHasObject(objects id.Path, indexes []packIndex, name []byte) bool {
	return isPacked(indexes, name) || r.head[objects.Join(fmt.Sprintf("%x/%x", name[:1], name[1:]))].Exists()
}

// mergeRefs restores the refs that were only dropped with a packed-refs file, and saves those in conflict.
func (r *repair) mergeRefs(dir id.Path) error {
	head, err := readRefs(r.head, dir, r.read)
	if err != nil {
		return err
	}
	ours, err := readRefs(r.ours.tree, dir, r.read)
	if err != nil {
		return err
	}
	// Old versions may be gone for good. Without a base, every difference is a conflict.
	base, _ := readRefs(r.base, dir, r.read)
	theirs, _ := readRefs(r.theirs.tree, dir, func(x entry.Version) ([]byte, error) {
		data, err := r.read(x)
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
		if !name.Below("refs") || r.head[dir.Join(string(name))].Exists() || head.clashes(name) {
			return false
		}
		return len(base) > 0 || head[name] == ""
	}
	for i, own := range []refs{ours, theirs} {
		label := []side{r.ours, r.theirs}[i].label()
		for _, name := range slices.Sorted(maps.Keys(own)) {
			value := own[name]
			wins := value == merged(base[name], ours[name], theirs[name])
			superseded := value == base[name] && !wins
			settled := value == head[name] || superseded
			switch {
			case objectName(value) == nil, settled && !isCopy(string(name)):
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
	r.restoreIndexes(dir, head, ours, theirs)
	return nil
}

// restoreIndexes gives our index to each work tree that is at our commit. An index must go with its
// commit, or the next commit would undo that one.
func (r *repair) restoreIndexes(dir id.Path, head, ours, theirs refs) {
	for name := range head {
		if name.Base() != "HEAD" || name.Below("refs") {
			continue
		}
		index := dir.Join(string(name.Dir().Join("index")))
		commit := head.resolve(name)
		x, ok := r.ours.tree[index]
		if !ok || commit != ours.resolve(name) {
			continue
		}
		if commit != theirs.resolve(name) || r.overriddenByRefresh(index, len(objectName(commit))) {
			r.put(index, x.Entry)
		}
	}
}

// overriddenByRefresh reports whether our side has changed an index that the head has only refreshed.
func (r *repair) overriddenByRefresh(index id.Path, hashSize int) bool {
	if c := r.head[index].Content; c == r.ours.tree[index].Content || c == r.base[index].Content {
		return false
	}
	staged := func(t tree) []byte {
		data, _ := r.read(t[index]) // Old versions may be gone for good.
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
	obstructed := old.Exists() && old.Kind != value.Kind
	unchanged := old.Exists() && old.Content == value.Content
	if obstructed || unchanged || p.Check() != nil {
		return
	}
	r.put(p.Dir(), entry.Entry{Kind: entry.Dir})
	parent := r.head[p.Dir()]
	if parent.Kind != entry.Dir {
		return
	}
	value.Location = entry.Location{Parent: parent.ID, Name: p.Base()}
	if value.Kind == entry.Dir {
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
