package access

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/status/alerts"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Alerts keeps the mass changes to people's own folders. It is implemented by *alerts.Service.
type Alerts interface {
	MassChanges(own id.Folder, device command.ShareID) []alerts.MassChange
	DismissMassChanges(own id.Folder, device command.ShareID, ids []uint64) (int, error)
}

// Alert tells a person that most of the files in their own folder were deleted or changed.
type Alert struct {
	ID     uint64
	Folder string
	// By names who did it. ByKind is "this_device", "device" for another of the person's, or "other".
	By, ByKind  string
	Files       int
	OnlyDeleted bool
	// Time is when the change began, and Revision is the one that still has the files.
	Time     time.Time
	Revision uint64
}

// describePerson adds to d what only a person's device is told. It reads nothing but the person's own shares and
// folders, and so leaves out the machine's problems: these can be about another person's folder, and the person could
// do nothing about them.
func (s *Session) describePerson(d *Description) error {
	v := s.shares.opts.Machine.View()
	defer v.Close()
	folders, err := v.Shares().FoldersOf(s.credential.Person)
	if err != nil {
		return err
	}
	d.Name = s.credential.Name
	for _, share := range folders {
		folder, _, err := v.Folder(share.Folder)
		if err != nil {
			return err
		}
		if share.IsPerson() {
			d.Person = spelling.Shown(share.Name, share.Label)
		}
		switch {
		case share.Suspended:
			title := cmp.Or(spelling.Title(folder.Name, folder.Directory()), folder.Name)
			d.Problems = append(d.Problems, Problem{
				Message: fmt.Sprintf("Your access to %s is paused.", title),
				Hint:    "Ask whoever runs your server to resume it.",
			})
		case share.IsPerson():
			if d.Alerts, err = s.alertsOf(v, folder); err != nil {
				return err
			}
		}
	}
	return nil
}

// alertsOf returns the alerts about the person's own folder that this device shows.
func (s *Session) alertsOf(v *meta.View, own meta.Folder) ([]Alert, error) {
	var out []Alert
	for _, change := range s.shares.opts.Alerts.MassChanges(own.ID, s.id) {
		by, kind, err := s.describeAuthor(v, change.Author)
		if err != nil {
			return nil, err
		}
		out = append(out, Alert{
			ID: change.ID, Folder: own.Name, By: by, ByKind: kind, Files: change.Files, OnlyDeleted: change.OnlyDeleted,
			Time: change.Start, Revision: uint64(change.Base),
		})
	}
	return out, nil
}

// describeAuthor returns the values of Alert.By and Alert.ByKind.
func (s *Session) describeAuthor(v *meta.View, author id.Node) (name, kind string, _ error) {
	share, _, err := v.Shares().OfAuthor(author)
	if err != nil {
		return "", "", err
	}
	if share.ID == s.id {
		return spelling.Shown(share.Name, share.Label), "this_device", nil
	}
	if share.Kind.IsCredential() && share.Person == s.credential.Person {
		return spelling.Shown(share.Name, share.Label), "device", nil
	}
	names, err := v.NodeNames()
	if err != nil {
		return "", "", err
	}
	return cmp.Or(names[author], author.Short()), "other", nil
}

// dismiss handles api.OpDismiss for a person's browser. It cannot reach the alerts of the machine.
func (s *Session) dismiss(_ context.Context, r api.DismissRequest) (api.DismissResult, error) {
	if _, err := s.accesses(); err != nil {
		return api.DismissResult{}, err
	}
	dismissed, err := s.shares.opts.Alerts.DismissMassChanges(s.credential.Folder, s.id, r.IDs)
	return api.DismissResult{Dismissed: dismissed}, err
}
