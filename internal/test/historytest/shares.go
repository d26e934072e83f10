package historytest

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// DoInCluster applies c as the next command in the cluster lane.
func (f *Fixture) DoInCluster(c command.Command) meta.Outcome {
	f.T.Helper()
	v := f.Machine.View()
	defer v.Close()
	lane, err := v.Lane(f.Self, id.Folder{})
	if err != nil {
		f.T.Fatal(err)
	}
	return f.Apply(meta.Envelope{Node: f.Self, Session: f.Session, Sequence: lane.Last + 1}, c)
}

// AddGuest shares the folder with a writer who has the given name, and that name's Key. It returns
// an empty save by that guest.
func (f *Fixture) AddGuest(name string) command.GuestCommitCmd {
	f.T.Helper()
	invitation := id.Sum([]byte(name))
	share := command.ShareID(invitation[:])
	_, guest := Key(name)
	f.DoInCluster(command.ShareCmd{
		Op: command.ShareAdd, ID: share, Folder: f.Folder, Name: name, Invitation: invitation, Write: true,
	})
	f.DoInCluster(command.ShareCmd{Op: command.ShareAccept, Invitation: invitation, Guest: guest})
	return command.GuestCommitCmd{Share: share, Guest: guest}
}
