package historytest

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// DoInCluster applies c as the next command in the cluster lane.
func (f *Fixture) DoInCluster(c meta.Command) meta.Outcome {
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
func (f *Fixture) AddGuest(name string) meta.GuestCommitCmd {
	f.T.Helper()
	invitation := id.Sum([]byte(name))
	share := meta.ShareID(invitation[:])
	_, guest := Key(name)
	f.DoInCluster(meta.ShareCmd{Op: meta.ShareAdd, ID: share, Folder: f.Folder, Name: name, Invitation: invitation, Write: true})
	f.DoInCluster(meta.ShareCmd{Op: meta.ShareAccept, Invitation: invitation, Guest: guest})
	return meta.GuestCommitCmd{Share: share, Guest: guest}
}
