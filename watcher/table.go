package watcher

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// table tracks the watched directories.
//
// fsnotify identifies watches by path, but the kernel identifies them by inode. A watch left on
// a renamed directory would report wrong names and mask the new watch. All watches within a
// path are therefore dropped from the tree when it is removed or created. add and drop hold mu while
// calling the notifier, to keep it consistent with the tree.
type table struct {
	root string

	mu        sync.Mutex // guards the fields below; acquired before the notifier's locks
	n         notifier   // nil if events are unavailable
	tree      node
	watches   int
	unwatched map[id.Path]string // directories without events, and why
	former    []id.Path          // see leave
}

// node is a watched directory or an ancestor of one.
type node struct {
	watched  bool
	children map[string]*node
}

func newTable(root string) *table {
	return &table{root: root, unwatched: make(map[id.Path]string)}
}

// path converts p to an operating system path.
func (t *table) path(p id.Path) string {
	if p == "" {
		return t.root
	}
	return filepath.Join(t.root, filepath.FromSlash(string(p)))
}

// rel is the inverse of path. It returns false if name is outside the root.
func (t *table) rel(name string) (id.Path, bool) {
	if name == t.root {
		return "", true
	}
	prefix := t.root
	if !strings.HasSuffix(prefix, string(filepath.Separator)) {
		prefix += string(filepath.Separator)
	}
	rest, ok := strings.CutPrefix(name, prefix)
	return id.Path(filepath.ToSlash(rest)), ok && rest != ""
}

// swap installs n, which may be nil, and forgets all watches. The caller must close the
// returned notifier.
func (t *table) swap(n notifier) notifier {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.n
	t.n = n
	t.tree = node{}
	t.watches = 0
	t.former = nil
	clear(t.unwatched)
	return old
}

func (t *table) noNotifier() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.n == nil
}

// add watches directory p. It returns an error only if p is missing. Other failures mark p as
// unwatched.
func (t *table) add(p id.Path) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.n == nil {
		return nil
	}
	if err := t.n.Add(t.path(p)); err != nil {
		if isMissingDir(err) {
			return err
		}
		t.unwatched[p] = err.Error()
		return nil
	}
	delete(t.unwatched, p)
	if n := t.tree.ensure(p); !n.watched {
		n.watched = true
		t.watches++
	}
	return nil
}

// drop removes the watches of p and of everything below, and reports whether any directory
// there was watched or polled. If so, the caller must look at p afterwards: see loop.rewatch.
func (t *table) drop(p id.Path) bool { return t.detach(p, t.remove) }

// leave is like drop for a path that may have been renamed. The directories below it keep sending events
// under their old names, until they are added under new ones or removeStaleWatches is called.
func (t *table) leave(p id.Path) bool {
	return t.detach(p, func(q id.Path) {
		if q == p {
			t.remove(q)
		} else {
			t.former = append(t.former, q)
		}
	})
}

// removeStaleWatches removes the watches that leave has kept.
func (t *table) removeStaleWatches() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.former {
		if n := t.tree.find(p); n == nil || !n.watched {
			t.remove(p)
		}
	}
	t.former = nil
}

// remove removes one watch from the notifier. The caller must hold mu.
func (t *table) remove(p id.Path) {
	_ = t.n.Remove(t.path(p)) // A deleted directory has already lost its watch.
}

// detach takes p out of the tree, and calls unwatch with mu held for each watch within it.
func (t *table) detach(p id.Path, unwatch func(id.Path)) (dropped bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.unwatched) > 0 {
		for q := range t.unwatched {
			if q.Within(p) {
				delete(t.unwatched, q)
				dropped = true
			}
		}
	}
	n := t.tree.detach(p)
	if n == nil || t.n == nil {
		return dropped
	}
	n.each(p, func(q id.Path) {
		t.watches--
		unwatch(q)
	})
	return true
}

// poll marks p as unwatched, so that it is scanned periodically until add succeeds.
func (t *table) poll(p id.Path, why error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.n != nil {
		t.unwatched[p] = why.Error()
	}
}

// lost returns the directories that were added but that the notifier does not watch, parents
// first.
func (t *table) lost() (out []id.Path) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.n == nil {
		return nil
	}
	live := make(map[id.Path]bool, t.watches)
	for _, name := range t.n.List() {
		if p, ok := t.rel(name); ok {
			live[p] = true
		}
	}
	t.tree.each("", func(p id.Path) {
		if !live[p] {
			out = append(out, p)
		}
	})
	return out
}

// rootWatched returns false if the notifier has lost its watch on the root.
func (t *table) rootWatched() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.n == nil || !t.tree.watched || slices.Contains(t.n.List(), t.root)
}

// has reports whether p was added to the current notifier.
func (t *table) has(p id.Path) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.tree.find(p)
	return n != nil && n.watched
}

// unwatchedRoots returns the topmost unwatched directories and the reason for the first.
func (t *table) unwatchedRoots() (out []id.Path, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p, reason := range t.unwatched {
		top := true
		for d := p; top && d != ""; {
			d = d.Dir()
			_, covered := t.unwatched[d]
			top = !covered
		}
		if top {
			out = append(out, p)
			if why == "" {
				why = reason
			}
		}
	}
	return out, why
}

func (t *table) counts() (watches, unwatched int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.watches, len(t.unwatched)
}

func isMissingDir(err error) bool {
	return errors.Is(err, errNoEntry) || errors.Is(err, errNoDir)
}

// ensure returns the node for p, creating it if necessary.
func (n *node) ensure(p id.Path) *node {
	for p != "" {
		name := p.First()
		c := n.children[name]
		if c == nil {
			if n.children == nil {
				n.children = make(map[string]*node)
			}
			c = &node{}
			n.children[strings.Clone(name)] = c
		}
		n, p = c, trimFirst(p)
	}
	return n
}

// find returns p's node or nil.
func (n *node) find(p id.Path) *node {
	for p != "" && n != nil {
		n, p = n.children[p.First()], trimFirst(p)
	}
	return n
}

// detach removes and returns the subtree at p, or nil if there is none.
func (n *node) detach(p id.Path) *node {
	if p == "" {
		old := *n
		*n = node{}
		return &old
	}
	parent := n.find(p.Dir())
	if parent == nil {
		return nil
	}
	c := parent.children[p.Base()]
	delete(parent.children, p.Base())
	if len(parent.children) == 0 {
		parent.children = nil
	}
	return c
}

// each calls f for every watched directory in n, whose own path is p.
func (n *node) each(p id.Path, f func(id.Path)) {
	if n.watched {
		f(p)
	}
	for name, c := range n.children {
		c.each(p.Join(name), f)
	}
}

// trimFirst returns p without its first component.
func trimFirst(p id.Path) id.Path {
	if f := p.First(); len(f) < len(p) {
		return p[len(f)+1:]
	}
	return ""
}
