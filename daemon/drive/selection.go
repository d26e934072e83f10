package drive

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// selection plans an Arrangement. It looks at one folder at a time.
type selection struct {
	Arrangement
	changeMaker
	items  []*item
	result api.ArrangeResult
	// changes are those of the destination. Each can be committed once the ones before it are.
	changes []entry.Change
	// originals has the version that each new entry copies, by the ID of the new entry.
	originals map[entry.ID]entry.Version
	// caches are entries of the source that get no copy, because the destination ignores them.
	caches map[entry.ID]bool
}

// item is a selected entry that is not inside another one.
type item struct {
	entry.Version
	// count is the number of the request's items that it stands for.
	count int
	// from and to start at the top of their folders.
	from, to id.Path
	at       entry.Location
	// entries is nil for a move within a folder, which changes only the item itself.
	entries subtree
	// replaces is what has to make way for it, if anything.
	replaces subtree
}

// A subtree lists an entry and all that it contains, each directory before its entries.
type subtree []member

type member struct {
	entry.Version
	// rel is the path below the first entry.
	rel id.Path
	// isSeen is false if the principal does not see it, or a directory above it.
	isSeen bool
}

func (s Scope) subtree(top entry.Version) subtree {
	all := subtree{{Version: top, isSeen: true}}
	for i := 0; i < len(all); i++ {
		dir := all[i]
		if dir.Kind != entry.Dir {
			continue
		}
		for child := range s.Tree.Children(dir.ID) {
			x := s.current(child)
			all = append(all, member{Version: x.Version, rel: dir.rel.Join(x.Name), isSeen: dir.isSeen && s.Sees(x)})
		}
	}
	return all
}

// pathOf returns the path of one of the item's entries at the destination.
func (it *item) pathOf(x member) id.Path { return Below(it.to, api.RawPath(x.rel)) }

// plan sets the result and the changes, or refuses the request.
func (s *selection) plan(ctx context.Context, w *Writer) error {
	if err := s.Source.Look(s.findItems); err != nil {
		return err
	}
	if s.Action != api.ArrangeRemove {
		if err := s.Destination.Look(s.placeItems); err != nil {
			return err
		}
	}
	if err := s.Source.Look(s.checkSource); err != nil {
		return err
	}
	if err := s.Destination.Look(s.makeChanges); err != nil {
		return err
	}
	if s.Action == api.ArrangeRemove {
		return nil
	}
	for _, it := range s.items {
		if err := s.checkIgnored(ctx, w, it); err != nil {
			return err
		}
	}
	s.changes = slices.DeleteFunc(s.changes, func(c entry.Change) bool {
		_, isCopied := s.originals[c.ID]
		return !c.Old.Exists() && !isCopied
	})
	return nil
}

func (s *selection) findItems(source Scope) error {
	if s.Action != api.ArrangeCopy {
		if err := source.Allow(nil); err != nil {
			return err
		}
	}
	selected := make(map[entry.ID]*item)
	var all []*item
	for _, named := range s.Items {
		rel := id.Path(named.Path)
		if named.ID != "" {
			rel = ""
		}
		x, p, ok, err := source.resolve(named.ID, rel)
		if err != nil {
			return err
		}
		if !ok {
			s.result.Vanished++
			continue
		}
		isNamedCopy := s.Action == api.ArrangeCopy && named.Name != "" && s.hasTarget()
		if x.ID == source.Root && !isNamedCopy { // The root's own name and place are outside it.
			return refusedAt(reason.DriveInvalidPath, "")
		}
		if selected[x.ID] == nil {
			at := entry.Location{Parent: x.Parent, Name: cmp.Or(string(named.Name), x.Name)}
			selected[x.ID] = &item{Version: x, from: p, at: at}
			all = append(all, selected[x.ID])
		}
		selected[x.ID].count++
	}
	for _, it := range all {
		outermost := it
		for at := it.ID; at != entry.Root; {
			at = source.Tree.Head(at).Parent
			outermost = cmp.Or(selected[at], outermost)
		}
		if outermost != it {
			outermost.count += it.count
			continue
		}
		if s.Action == api.ArrangeRemove || s.duplicates() {
			it.entries = source.subtree(it.Version)
		}
		s.items = append(s.items, it)
	}
	return nil
}

// placeItems gives each item its place at the destination, and drops those that get none or are there already.
func (s *selection) placeItems(to Scope) error {
	if err := to.Allow(nil); err != nil {
		return err
	}
	dir, _, ok, err := to.resolve(s.To.Entry, id.Path(s.To.Rel))
	switch {
	case err != nil:
		return err
	case !ok:
		return refusedAt(reason.DriveNotFound, id.Path(s.To.Rel))
	case dir.Kind != entry.Dir:
		return refusedAt(reason.DriveNotDirectory, id.Path(s.To.Rel))
	}
	var placed []*item
	names := nameClaims{selection: s, scope: to, claimed: map[entry.Location]bool{}}
	for _, it := range s.items {
		if s.hasTarget() {
			it.at.Parent = dir.ID
		}
		dirPath := to.Tree.Path(it.at.Parent)
		isInsideItself := it.from == "" || dirPath.Within(it.from)
		switch {
		case strings.Contains(it.at.Name, "/"), dirPath.Join(it.at.Name).Check() != nil:
			return refusedAt(reason.DriveInvalidPath, id.Path(it.at.Name))
		case isInsideItself && !s.crossesFolders():
			return refusedAt(reason.DriveInvalidPath, dirPath)
		case it.at == it.Location && !s.duplicates():
			s.result.Done += it.count
		case names.claim(it):
			it.to = dirPath.Join(it.at.Name)
			placed = append(placed, it)
		default:
			s.result.Taken = append(s.result.Taken, api.RawPath(it.at.Name))
		}
	}
	s.items = placed
	if len(s.result.Taken) > 0 && s.IfTaken != api.TakenSkip {
		s.items = nil
		s.result.Done = 0
	}
	return nil
}

// nameClaims hands out names at the destination.
type nameClaims struct {
	*selection
	scope Scope
	// claimed has the places of earlier items, with their names composed.
	claimed map[entry.Location]bool
}

// claim reports whether an item gets a place, which may have another name than it has asked for.
func (n nameClaims) claim(it *item) bool {
	composed := func() entry.Location { return entry.Location{Parent: it.at.Parent, Name: norm.NFC.String(it.at.Name)} }
	if n.Replace {
		if occupant, ok := n.scope.Tree.Child(it.at); ok && n.isOther(it, occupant) {
			it.replaces = n.scope.subtree(n.scope.Tree.Head(occupant))
		}
		return true
	}
	wanted := it.at.Name
	for number := 2; n.claimed[composed()] || n.isTaken(n.scope, it); number++ {
		if n.IfTaken != api.TakenKeepBoth {
			return false
		}
		it.at.Name = numbered(wanted, it.Kind, number)
	}
	if it.at.Name != wanted {
		n.result.Renamed = append(n.result.Renamed, api.RawPath(it.at.Name))
	}
	n.claimed[composed()] = true
	return true
}

// isTaken reports whether another entry has an item's name at the destination, in any spelling.
func (s *selection) isTaken(to Scope, it *item) bool {
	occupant, ok := ChildInAnySpelling(to.Tree, it.at)
	return ok && s.isOther(it, occupant)
}

// isOther reports whether an entry of the destination is neither a moved item, nor its copy from an earlier attempt.
func (s *selection) isOther(it *item, occupant entry.ID) bool {
	if s.duplicates() {
		return occupant != s.move.ArrivalOf(it.ID)
	}
	return occupant != it.ID
}

// numbered returns a variant of a name, such as "plan (2).txt", that is not too long.
func numbered(name string, kind entry.Kind, number int) string {
	extension := path.Ext(name)
	if kind == entry.Dir || extension == name || len(extension) > id.MaxComponent/2 {
		extension = ""
	}
	stem := strings.TrimSuffix(name, extension)
	suffix := fmt.Sprintf(" (%d)%s", number, extension)
	for len(stem)+len(suffix) > id.MaxComponent {
		_, size := utf8.DecodeLastRuneInString(stem)
		stem = stem[:len(stem)-size]
	}
	return stem + suffix
}

// checkPlacesAgain fails if a directory has gone or a name has been taken since the plan was made. The conflict rules
// would bring the directory back, and give the item a conflict name.
func (s *selection) checkPlacesAgain(to Scope) error {
	if s.Action == api.ArrangeRemove {
		return nil
	}
	for _, it := range s.items {
		if _, _, ok := to.find(it.at.Parent); !ok {
			return refusedAt(reason.DriveNotFound, it.to.Dir())
		}
		if !s.Replace && s.isTaken(to, it) {
			return refusedAt(reason.DriveExists, it.to)
		}
	}
	return nil
}

// checkSource refuses a move between folders whose originals could not leave, and applies keepWithheld and
// the function checkSource to this machine's request.
func (s *selection) checkSource(source Scope) error {
	var leaving []entry.Change
	for _, it := range s.items {
		if s.leaves() {
			leaving = append(leaving, s.deletions(it.entries)...)
		}
		if s.Source.Identity().isShare() || !source.Tree.HasMarks() {
			continue
		}
		refusal := reason.NotRestorable
		isWithheld := meta.IsWithheldAt(source.Tree, it.from)
		switch {
		case s.Action == api.ArrangeRemove && isWithheld:
			continue
		case s.Action == api.ArrangeRemove:
			refusal = reason.DriveWithheldInside
		case isWithheld:
			return refusedAt(refusal, it.from)
		}
		for _, x := range it.entries {
			if meta.IsWithheld(source.Tree, x.Version) {
				return refusedAt(refusal, Below(it.from, api.RawPath(x.rel)))
			}
		}
	}
	if !s.leaves() {
		return nil
	}
	return source.Allow(leaving)
}

func (s *selection) makeChanges(to Scope) error {
	f, _, err := to.View.Folder(s.Destination.Identity().Folder)
	if err != nil {
		return err
	}
	s.result.Folder = f.Name
	s.originals = make(map[entry.ID]entry.Version)
	s.caches = make(map[entry.ID]bool)
	for _, it := range s.items {
		s.result.Done += it.count
		s.changes = append(s.changes, s.deletions(it.replaces)...)
		switch {
		case s.Action == api.ArrangeRemove:
			s.changes = append(s.changes, s.deletions(it.entries)...)
		case s.duplicates():
			if err := s.addCopies(to, it); err != nil {
				return err
			}
		default:
			s.changes = append(s.changes, s.update(it.Version, it.At(it.at)))
		}
	}
	return to.Allow(s.changes)
}

// addCopies adds the copies that no earlier attempt has made. One that has been deleted since stays so.
func (s *selection) addCopies(to Scope, it *item) error {
	isGone := make(map[entry.ID]bool)
	for _, x := range it.entries {
		at := it.at
		if x.rel != "" {
			at = entry.Location{Parent: s.move.ArrivalOf(x.Parent), Name: x.Name}
		}
		c := s.duplicate(x.Version, at)
		earlier := heirOf(to.Tree, entry.Version{ID: c.ID, Version: c.Version})
		switch {
		case !x.isSeen:
		case earlier.State != 0:
			isGone[c.ID] = !earlier.IsLive()
		case isGone[at.Parent]:
			isGone[c.ID] = true
		case it.pathOf(x).Check() != nil || c.Check() != nil: // The cluster would refuse it for ever.
			return refusedAt(reason.DriveInvalidPath, it.pathOf(x))
		default:
			s.changes = append(s.changes, c)
			s.originals[c.ID] = x.Version
		}
	}
	return nil
}

func (s *selection) itemIDs() (ids []entry.ID) {
	for _, it := range s.items {
		ids = append(ids, it.ID)
	}
	return ids
}
