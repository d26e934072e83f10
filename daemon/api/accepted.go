package api

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// LinkState describes a guest's contact with the owner of a shared folder.
type LinkState string

// Link states.
const (
	// LinkConnecting lasts until the first attempt has ended, and while the owner's changes are being read.
	LinkConnecting LinkState = "connecting"
	// LinkConnected means that this machine knows all of the owner's changes.
	LinkConnected LinkState = "connected"
	// LinkOffline means that the owner's machines are out of reach or cannot take changes. It needs no action.
	LinkOffline LinkState = "offline"
	// LinkStopped means that the share has ended or cannot be used. The files stay.
	LinkStopped LinkState = "stopped"
)

// AcceptedShare describes a folder that someone else shares with this machine.
type AcceptedShare struct {
	// Owner is the machine that created the share, and Folder is the folder's name there.
	Owner  string `json:"owner"`
	Folder string `json:"folder"`
	// Guest is the name under which this machine's changes appear.
	Guest string `json:"guest"`
	Write bool   `json:"write"`
	// AllowHooks is true if the owner takes hooks from this machine. It sends them only if Trusted is true too.
	AllowHooks bool `json:"allow_hooks,omitempty"`
	// Trusted is true if this machine installs the owner's symlinks, executable bits, hooks and Git directories.
	Trusted bool      `json:"trusted"`
	Expires time.Time `json:"expires,omitzero"`
	// Quota and Used are in bytes. A Quota of 0 is unlimited.
	Quota int64     `json:"quota"`
	Used  int64     `json:"used"`
	State LinkState `json:"state"`
	// Cause explains the states LinkOffline and LinkStopped. In the others, it is nil or says why saves wait.
	Cause *reason.Reason `json:"cause,omitempty"`
	// LastContact is when the owner last answered. It is the present while there is a connection.
	LastContact time.Time `json:"last_contact,omitzero"`
}

// IsOutOfTouch reports whether the link is offline or has stopped, for the reason in Cause.
func (s AcceptedShare) IsOutOfTouch() bool {
	return s.Cause != nil && !s.Cause.Is(reason.OwnerOutOfSpace)
}
