package ignore

import (
	"maps"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// HeldFile is the path of the file that lists the held paths of a folder; see Set.Hold.
const HeldFile = id.ReservedName + "/unignored"

// heldRule is the match of every held path.
var heldRule = &Rule{Text: "held until you send it or keep it private"}

// Held reports whether the rule represents a hold.
func (r *Rule) Held() bool { return r == heldRule }

// Hold makes the set ignore paths even if no rule does. It is for paths whose rule has been taken away without the
// consent of this node's user.
func (s *Set) Hold(paths []id.Path) {
	s.changeHeld(paths, func(names map[string]bool, name string) { names[name] = true })
}

// Release undoes Hold.
func (s *Set) Release(paths []id.Path) {
	s.changeHeld(paths, func(names map[string]bool, name string) { delete(names, name) })
}

// ShareHeld gives s the holds of another set.
func (s *Set) ShareHeld(other *Set) { s.held = other.held }

// changeHeld changes copies of the maps, because scopes and other sets go on using the old ones.
func (s *Set) changeHeld(paths []id.Path, change func(names map[string]bool, name string)) {
	changed := map[id.Path]map[string]bool{}
	for _, p := range paths {
		dir := p.Dir()
		if changed[dir] == nil {
			changed[dir] = map[string]bool{}
			maps.Copy(changed[dir], s.held[dir])
		}
		change(changed[dir], p.Base())
	}
	next := map[id.Path]map[string]bool{}
	maps.Copy(next, s.held)
	maps.Copy(next, changed)
	maps.DeleteFunc(next, func(_ id.Path, names map[string]bool) bool { return len(names) == 0 })
	s.held = next
}
