package cli

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// folderTitles maps the names of folders to api.Folder.Title. Sentences and tables use the title. Suggested
// commands use the name, which needs no quotes.
type folderTitles map[string]string

// titlesOf returns the titles of the current folders, or none if the daemon does not tell them promptly.
func titlesOf(ctx context.Context, svc api.Service) folderTitles {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	folders, _ := api.OpFolders.Call(ctx, svc, api.FoldersRequest{}) // The names will do.
	return titlesIn(folders)
}

func titlesIn(folders []api.Folder) folderTitles {
	titles := folderTitles{}
	for _, f := range folders {
		titles[f.Name] = f.Title
	}
	return titles
}

// addRemoved adds the folders that can be restored, unless their names have been reused.
func (t folderTitles) addRemoved(ctx context.Context, svc api.Service) {
	removed, _ := api.OpRemovedFolders.Call(ctx, svc, api.FoldersRequest{}) // The names will do.
	for _, f := range removed {
		if _, reused := t[f.Name]; !reused {
			t[f.Name] = f.Title
		}
	}
}

// addPeople adds the titles of people and their devices. They replace the titles of folders with the same name.
func (t folderTitles) addPeople(ctx context.Context, svc api.Service) {
	list, _ := api.OpPeople.Call(ctx, svc, api.PeopleRequest{}) // The names will do.
	for _, p := range list.People {
		t[p.Name] = personName(p)
		for _, d := range p.Devices {
			t[d.Name] = deviceTitle(d)
		}
	}
}

// of returns what to call the folder with the given name.
func (t folderTitles) of(name string) string { return spelling.Titles(t).Of(name) }
