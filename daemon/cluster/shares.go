package cluster

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// NamedShare is a share with the name of its folder.
type NamedShare struct {
	meta.Share
	FolderName string
	// Title and FolderTitle are as in api.ShareName.
	Title, FolderTitle string
}

// Shares returns the shares that are not revoked, sorted by the names of their folders and guests.
func Shares(m *meta.StateMachine) ([]NamedShare, error) {
	v := m.View()
	defer v.Close()
	all, err := v.Shares().All()
	if err != nil {
		return nil, err
	}
	folders, err := v.Folders()
	if err != nil {
		return nil, err
	}
	byID := make(map[id.Folder]meta.Folder)
	for _, folder := range folders {
		byID[folder.ID] = folder
	}
	people := make(map[command.ShareID]meta.Share)
	for _, share := range all {
		if share.IsPerson() {
			people[share.ID] = share
		}
	}
	var out []NamedShare
	for _, share := range all {
		if share.Revoked {
			continue
		}
		folder, person := byID[share.Folder], people[share.Person]
		out = append(out, NamedShare{
			Share: share, FolderName: folder.Name, FolderTitle: spelling.Title(folder.Name, folder.Directory()),
			Title: spelling.ShareTitle(share.Name, share.Label, person.Name, spelling.Title(person.Name, person.Label)),
		})
	}
	slices.SortFunc(out, func(a, b NamedShare) int {
		return cmp.Or(strings.Compare(a.FolderName, b.FolderName), strings.Compare(a.Name, b.Name))
	})
	return out, nil
}

// ShareNames names those of Shares that match, which are or would be suspended.
func ShareNames(m *meta.StateMachine, match func(meta.Share) bool) ([]api.ShareName, error) {
	shares, err := Shares(m)
	lockedOut := lockedOutBy(shares, match)
	var out []api.ShareName
	for _, share := range shares {
		if !match(share.Share) {
			continue
		}
		name := api.ShareName{Folder: share.FolderName, Name: share.Name, Title: share.Title, FolderTitle: share.FolderTitle}
		if share.Kind != command.ShareLink {
			person := lockedOut[share.Person]
			name.LocksOut = person.Name
			name.LocksOutTitle = spelling.Title(person.Name, person.Label)
		}
		out = append(out, name)
	}
	return out, err
}

// lockedOutBy returns, by their IDs, the people who cannot reach their own folder without the shares that
// match. Either that folder matches, or they have no other device.
func lockedOutBy(shares []NamedShare, match func(meta.Share) bool) map[command.ShareID]NamedShare {
	keepsDevice := make(map[command.ShareID]bool)
	for _, share := range shares {
		works := !share.Suspended && !share.IsUnclaimed()
		if share.Kind.IsCredential() && works && !match(share.Share) {
			keepsDevice[share.Person] = true
		}
	}
	people := make(map[command.ShareID]NamedShare)
	for _, share := range shares {
		isLockedOut := match(share.Share) || !keepsDevice[share.ID]
		if share.IsPerson() && isLockedOut {
			people[share.ID] = share
		}
	}
	return people
}

// PersonTitle returns a person's name as it was written. It returns "" if that is the plain name, or is not known.
func PersonTitle(v *meta.View, name string) string {
	shares, _ := v.Shares().All() // The plain name will do.
	for _, share := range shares {
		if share.IsPerson() && share.Name == name {
			return spelling.Title(name, share.Label)
		}
	}
	return ""
}
