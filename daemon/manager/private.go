package manager

import (
	"cmp"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// IsPrivate reports whether this machine must show only the name, the size and the health of f, unless its user asks
// for that folder by name. That holds for a person's own folder. It does not once this machine syncs the folder, as
// the owner's laptop does with the folder that they made their own in order to get a phone.
func (r *Registry) IsPrivate(f meta.Folder) bool { return f.Person() != "" && !Syncs(r.local, f.ID) }

// PrivateTo returns api.Folder.PrivateTo.
func (r *Registry) PrivateTo(f meta.Folder) string {
	if r.IsPrivate(f) {
		return f.Person()
	}
	return ""
}

// ShownPath returns what to show of a path in f to a user who has not asked for that folder by name.
func (r *Registry) ShownPath(f meta.Folder, p id.Path) id.Path {
	if r.IsPrivate(f) {
		return api.PrivatePath
	}
	return p
}

// checkNotPrivate fails if the folder with the given name is private. Call it before joining a folder that the user
// has not named: a directory ~/Sam with letters to Sam must not be merged with Sam's own folder. known is the ID of
// the folder that the directory has belonged to so far, or zero.
func (r *Registry) checkNotPrivate(name string, known id.Folder) error {
	v := r.machine.View()
	defer v.Close()
	f, exists, err := v.FolderByName(name)
	if err != nil {
		return err
	}
	if !exists || f.ID == known || !r.IsPrivate(f) {
		return nil
	}
	person := cmp.Or(cluster.PersonTitle(v, f.Person()), f.Person())
	return api.Failf("add folder: %q is the private folder of %s", cmp.Or(Title(f, ""), name), person).
		WithHint("choose another name for yours").
		WithActions(action.TerminalAdvice("use --name for that"), action.SyncHere("", name).If("to sync their files here on purpose"))
}

// personTitle returns api.Folder.PersonTitle for the person with the given name, which may be empty.
func (s *Service) personTitle(name string) string {
	if name == "" {
		return ""
	}
	v := s.machine.View()
	defer v.Close()
	return cluster.PersonTitle(v, name)
}
