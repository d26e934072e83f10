// Package rulestest provides an in-memory rules.Tree for tests and simulations.
package rulestest

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// Tree is a folder with all its versions. It is not safe for concurrent use.
type Tree struct {
	versions map[entry.ID][]entry.Version
	children map[entry.ID]map[string]entry.ID
	aliases  map[entry.VersionID]rules.Alias
}

// NewTree returns an empty tree.
func NewTree() *Tree {
	return &Tree{map[entry.ID][]entry.Version{}, map[entry.ID]map[string]entry.ID{}, map[entry.VersionID]rules.Alias{}}
}

// Add stores the result of a commit.
func (t *Tree) Add(r rules.Result) {
	for _, v := range r.Versions {
		if old := t.Head(v.ID); old.IsLive() {
			delete(t.children[old.Parent], old.Name)
		}
	}
	for _, v := range r.Versions {
		t.versions[v.ID] = append(t.versions[v.ID], v)
		if t.children[v.Parent] == nil {
			t.children[v.Parent] = map[string]entry.ID{}
		}
		if v.IsLive() {
			t.children[v.Parent][v.Name] = v.ID
		}
	}
	for _, a := range r.Aliases {
		t.aliases[a.Version] = a
	}
}

// Head implements rules.Tree.
func (t *Tree) Head(e entry.ID) entry.Version {
	if versions := t.versions[e]; len(versions) > 0 {
		return versions[len(versions)-1]
	}
	return entry.Version{}
}

// Child implements rules.Tree.
func (t *Tree) Child(l entry.Location) (entry.ID, bool) {
	e, ok := t.children[l.Parent][l.Name]
	return e, ok
}

// Children implements rules.Tree.
func (t *Tree) Children(dir entry.ID) iter.Seq[entry.ID] {
	var children []entry.ID
	for _, name := range slices.Sorted(maps.Keys(t.children[dir])) {
		children = append(children, t.children[dir][name])
	}
	return slices.Values(children)
}

// Versions implements rules.Tree.
func (t *Tree) Versions(e entry.ID) iter.Seq[entry.Version] {
	versions := slices.Clone(t.versions[e])
	slices.Reverse(versions)
	return slices.Values(versions)
}

// CanUndelete implements rules.Tree.
func (t *Tree) CanUndelete(e entry.ID) bool { return t.Head(e).State == entry.Deleted }

// Alias implements rules.Tree.
func (t *Tree) Alias(v entry.VersionID) (rules.Alias, bool) {
	a, ok := t.aliases[v]
	return a, ok
}

// Paths returns the live entries by path.
func (t *Tree) Paths() map[id.Path]entry.Version {
	paths := map[id.Path]entry.Version{}
	var walk func(entry.ID, id.Path)
	walk = func(dir entry.ID, p id.Path) {
		for name, child := range t.children[dir] {
			paths[p.Join(name)] = t.Head(child)
			walk(child, p.Join(name))
		}
	}
	walk(entry.Root, "")
	return paths
}

// Check returns an error if t is not a valid tree.
func (t *Tree) Check() error {
	for e := range t.versions {
		v := t.Head(e)
		if err := t.check(v); err != nil {
			return fmt.Errorf("entry %s named %q: %w", e, v.Name, err)
		}
	}
	return nil
}

func (t *Tree) check(v entry.Version) error {
	if occupant, _ := t.Child(v.Location); v.IsLive() && occupant != v.ID {
		return fmt.Errorf("its name belongs to %s", occupant)
	}
	if v.State == entry.Redirected {
		if to := t.Head(v.Redirect); to.Kind != v.Kind || to.State == entry.Redirected {
			return fmt.Errorf("invalid redirect to %s", v.Redirect)
		}
	}
	for at, depth := v, 0; at.Parent != entry.Root; depth++ {
		at = t.Head(at.Parent)
		orphaned := v.IsLive() && !at.IsLive()
		if at.Kind != entry.Dir || at.State == entry.Redirected || orphaned || depth > len(t.versions) {
			return fmt.Errorf("invalid ancestor %q at distance %d", at.Name, depth+1)
		}
	}
	return v.Check()
}
