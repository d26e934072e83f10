package guest

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// settingsFile names the file whose presence marks a home directory as that of an accepted share. Accept writes it
// last, so a directory without it is an unfinished attempt.
const settingsFile = "share.json"

// ErrNoShare means that a home directory is not that of a share, or that accepting it has not finished.
var ErrNoShare = errors.New("the home directory has no accepted share")

// Settings is what a share's node remembers outside its databases, in settingsFile. Only that node writes the file,
// and other processes may read it at any time.
type Settings struct {
	// Folder and Name identify the folder on this machine. Path is its directory.
	Folder id.Folder `json:"folder"`
	Name   string    `json:"name"`
	Path   string    `json:"path"`
	// Trusted is described at api.AcceptedShare.
	Trusted bool `json:"trusted,omitempty"`
	// Only has the patterns that were chosen when the share was accepted.
	Only []string `json:"only,omitempty"`

	// Grant is the latest grant from the owner. Grant.Used may be out of date, because a change in usage alone is not
	// saved.
	Grant protocol.Grant `json:"grant"`
	// Invited has the addresses in the invitation, which may include some that the Grant lacks.
	Invited []protocol.Contact `json:"invited,omitempty"`
	// Refused is why the owner last refused to go on, or empty.
	Refused     protocol.Code `json:"refused,omitempty"`
	LastContact time.Time     `json:"last_contact,omitzero"`

	// Mirrored is true once the mirror has caught up with the owner for the first time. Until then, the files on disk
	// must not be compared with the mirror; see ShareState.AwaitMirror.
	Mirrored bool `json:"mirrored,omitempty"`
	// StartingOver is true while the mirror is being replaced with an empty one; see ShareState.StartOver. StartedOver
	// is when the latest replacement began.
	StartingOver bool      `json:"starting_over,omitempty"`
	StartedOver  time.Time `json:"started_over,omitzero"`
}

// LoadSettings reads the settings in the home directory dir. It returns ErrNoShare if there are none.
func LoadSettings(dir string) (Settings, error) {
	var s Settings
	path := home.Dir(dir).Path(settingsFile)
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		return s, ErrNoShare
	}
	if err := home.ReadJSON(path, &s); err != nil {
		return s, err
	}
	if s.Folder.IsZero() {
		return s, fmt.Errorf("read %q: it names no folder", path)
	}
	return s, nil
}

func (s Settings) save(h home.Dir) error { return home.WriteJSON(h.Path(settingsFile), s) }

// contacts returns the owner's machines to dial. These are the members in the Grant, each with any further addresses
// that the invitation had for it. If the Grant lists no members, contacts returns the members in the invitation.
func (s Settings) contacts() []protocol.Contact {
	if len(s.Grant.Members) == 0 {
		return slices.Clone(s.Invited)
	}
	var all []protocol.Contact
	for _, member := range s.Grant.Members {
		member.Addresses = slices.Clone(member.Addresses)
		for _, invited := range s.Invited {
			for _, address := range invited.Addresses {
				if invited.Key == member.Key && !slices.Contains(member.Addresses, address) {
					member.Addresses = append(member.Addresses, address)
				}
			}
		}
		all = append(all, member)
	}
	return all
}

// without returns the contacts other than the given members.
func without(contacts []protocol.Contact, members ...id.Node) []protocol.Contact {
	return slices.DeleteFunc(slices.Clone(contacts), func(c protocol.Contact) bool { return slices.Contains(members, c.Key) })
}
