package manager

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/internal/spelling/offer"
	"github.com/lockstep-sync/lockstep/meta"
)

// NameFor returns the name of the folder that adding root joins or creates. requested is what the user has
// written, if anything. If that is unusable, so is the result.
func (r *Registry) NameFor(requested, root string) string {
	written := spelling.Base(root)
	if requested != "" {
		if !spelling.IsDirectory(requested) {
			return requested
		}
		written = requested
	}
	name := spelling.FolderName(written)
	v := r.machine.View()
	defer v.Close()
	if _, exists, err := v.FolderByName(name); exists || err != nil { // The caller's own lookup reports the error.
		return name
	}
	// An earlier release may have made a folder from a directory of the same name.
	former, exists, err := v.FolderByName(spelling.FormerFolderName(written))
	if err == nil && exists && spelling.StandsFor(written, former.Name) && !r.Mapped(former.ID) {
		return former.Name
	}
	return name
}

// CatchUp lets a machine that has just joined learn of the folders. If it cannot, what it knows will have to do.
func CatchUp(ctx context.Context, members *cluster.Members, quorum *cluster.Quorum) {
	justJoined := len(members.Records()) == 0
	if !justJoined && quorum.Leader().IsZero() {
		return // Adding the folder waits for a leader too, and the user should not wait twice.
	}
	ctx, cancel := quorum.CommitContext(ctx)
	defer cancel()
	if quorum.WaitLeader(ctx) == nil {
		_ = quorum.Barrier(ctx)
	}
}

// Title returns api.Folder.Title. root is the folder's directory on this node, if it has one.
func Title(f meta.Folder, root string) string {
	return spelling.Title(f.Name, f.Directory(), spelling.Base(root))
}

// suggestionFor returns the directory that other machines are offered for a new folder, which is also the source of
// its title. A name that the user has written, such as "Mum's Taxes", comes first, because nothing else records it.
func suggestionFor(name, requested, root string) string {
	if title := spelling.Title(name, requested); title != "" {
		return title
	}
	return directoryToSuggest(name, root)
}

// directoryToSuggest returns the name of root if that is of use on other machines, and otherwise "". It is for a
// folder "docs" at ~/Documents, but not for one at /srv/data.
func directoryToSuggest(name, root string) string {
	base := spelling.Base(root)
	if base != name && filepath.Dir(root) == userHome() && spelling.IsDirectory(base) {
		return base
	}
	return spelling.Title(name, base)
}

// suggestDirectories sets the SuggestedDirectory of each folder in list. records has at least the same folders.
func suggestDirectories(list []api.Folder, records []meta.Folder) {
	home := userHome()
	isSynced := func(dir string) bool {
		return slices.ContainsFunc(list, func(f api.Folder) bool { return f.Path == offer.Path(home, dir) })
	}
	recorded := make(map[string]string)
	for _, rec := range records {
		recorded[rec.ID.String()] = rec.Directory()
	}
	for i, f := range list {
		if f.Subscribed {
			list[i].SuggestedDirectory = offer.Directory(f.Name, recorded[f.ID], directoryToSuggest(f.Name, f.Path))
		} else {
			list[i].SuggestedDirectory = offer.Free(offer.In(home, f.Name, recorded[f.ID]), isSynced)
		}
	}
}

// userHome returns the real path of the user's home directory, or "" if there is none.
func userHome() string {
	home, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	resolved, _ := filepath.EvalSymlinks(home)
	return resolved
}
