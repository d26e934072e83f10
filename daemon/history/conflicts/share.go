package conflicts

import (
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Failures of a Shared that its user can do something about.
var (
	ErrNotOpen    = errors.New("the conflict is not open")
	ErrChanged    = errors.New("a version has changed since the conflict was shown")
	ErrImpossible = errors.New("the conflict cannot be resolved in this way")
)

// Shared has the open conflicts of one folder, for a device or a person. It reads one view of committed history, and
// is valid for as long as that is. It never looks at this machine's files, and changes nothing.
type Shared struct {
	service *Service
	view    *meta.View
	folder  id.Folder
	name    string
}

// ForShare returns the conflicts of the folder f, which has the given name.
func (s *Service) ForShare(v *meta.View, f id.Folder, name string) Shared {
	return Shared{service: s, view: v, folder: f, name: name}
}

// List returns the open conflicts, newest first.
func (s Shared) List() (all []api.Conflict, _ error) {
	records, err := s.view.In(s.folder).OpenConflictRecords()
	if err != nil {
		return nil, err
	}
	for _, record := range slices.Backward(records) {
		x, err := s.find(record.Number)
		if err != nil {
			return nil, err
		}
		all = append(all, s.service.describe(s.name, x))
	}
	return all, nil
}

func (s Shared) find(number uint64) (meta.Conflict, error) {
	x, exists, err := s.view.In(s.folder).Conflict(number)
	if err != nil {
		return meta.Conflict{}, err
	}
	if !exists || x.State != meta.ConflictOpen {
		return meta.Conflict{}, ErrNotOpen
	}
	return x, nil
}

// Show returns an open conflict with its versions. It sets neither ThisMachine nor Titles.
func (s Shared) Show(number uint64) (api.ConflictDetail, error) {
	x, err := s.find(number)
	if err != nil {
		return api.ConflictDetail{}, err
	}
	return s.service.detail(s.view.In(s.folder), s.name, x)
}

// Plan is a resolution in terms of ordinary changes. The state machine takes them for one because the copy goes.
type Plan struct {
	Changes []entry.Change
	// Current is the version that had the conflict's path before the changes. Path is that path.
	Current entry.Version
	Path    id.Path
	// KeptAs is the new path of the copy, if both versions are kept.
	KeptAs id.Path
}

// Plan returns the changes that keep one version of a conflict, or both. It fails with ErrChanged if anything that
// they touch, or either version, has changed after the revision seen.
func (s Shared) Plan(number uint64, keep string, seen uint64) (Plan, error) {
	choice, isKnown := keepChoices[keep]
	if !isKnown || choice == command.KeepWith {
		return Plan{}, api.Usagef("invalid choice %q", keep)
	}
	x, err := s.find(number)
	if err != nil {
		return Plan{}, err
	}
	folder := s.view.In(s.folder)
	sides, err := folder.Sides(x)
	if err != nil {
		return Plan{}, err
	}
	edits, err := planFor(folder.Entries(), x, sides, command.ResolveCmd{Keep: choice})
	if err != nil {
		return Plan{}, err
	}
	t := translator{tree: folder.Entries(), newID: workspace.NewIDs(), now: entry.TimeOf(time.Now())}
	current := t.tree.Head(sides.Current.ID)
	t.translate(edits, current.Location, t.tree.Head(x.CopyID))

	newest := max(t.tree.Revision(current.ID), t.tree.Revision(x.CopyID))
	for _, c := range t.changes {
		newest = max(newest, t.tree.Revision(c.ID))
	}
	if err := t.tree.Err(); err != nil {
		return Plan{}, err
	}
	if uint64(newest) > seen {
		return Plan{}, ErrChanged
	}
	plan := Plan{Changes: t.changes, Current: current, Path: x.Path}
	if choice == command.KeepBoth {
		plan.KeptAs = edits.moveTo
	}
	return plan, nil
}

// Outcome returns a conflict that a Plan was to resolve. It fails with ErrChanged if a concurrent change has kept it open.
func (s Shared) Outcome(number uint64) (api.Conflict, error) {
	x, _, err := s.view.In(s.folder).Conflict(number)
	if err != nil {
		return api.Conflict{}, err
	}
	if x.State == meta.ConflictOpen {
		return api.Conflict{}, ErrChanged
	}
	return s.service.describe(s.name, x), nil
}

// translator turns an editPlan into changes of entries.
type translator struct {
	tree    *history.Tree
	newID   func() [16]byte
	now     entry.Time
	changes []entry.Change
}

// translate adds the changes for plan. place is the location of the conflict's path, and other is its copy.
func (t *translator) translate(plan *editPlan, place entry.Location, other entry.Version) {
	for i, edit := range plan.edits {
		old := t.tree.Head(plan.edited[i])
		if edit.Old.Kind == edit.New.Kind {
			t.change(old, edit.New.At(old.Location))
			continue
		}
		if edit.Old.Exists() {
			t.change(old, entry.Entry{})
		}
		if edit.New.Exists() {
			t.change(entry.Version{ID: t.newID()}, edit.New.At(place))
		}
	}
	switch {
	case plan.moveTo == "" && other.State == entry.Hidden: // No disk has this copy, so the plan leaves it out.
		t.change(other, entry.Entry{})
	case plan.moveTo == "":
	case plan.moveTo.Base() == place.Name:
		t.change(other, other.At(place))
	default:
		t.change(other, other.At(entry.Location{Parent: other.Parent, Name: plan.moveTo.Base()}))
	}
}

func (t *translator) change(old entry.Version, value entry.Entry) {
	t.changes = append(t.changes, entry.Change{
		ID: old.ID, Version: t.newID(), Base: old.Version, Old: old.Entry, New: value, Saved: t.now,
	})
}
