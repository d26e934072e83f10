package api

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// MaxWaitingPaths limits Tentative.Waiting.
const MaxWaitingPaths = 100

// Tentative describes how a folder syncs while too few machines are online to add to its history.
type Tentative struct {
	// OwnSaves and CarriedSaves count the saves of this machine and of others that wait to be added to
	// history. Authors names those others.
	OwnSaves     int      `json:"own_saves"`
	CarriedSaves int      `json:"carried_saves"`
	Authors      []string `json:"authors,omitempty"`
	// Scanning is true until a first scan or a rescan ends. Unsaved counts the changed paths that are
	// still being read, and Installing is true while saves of others are being written to the disk.
	Scanning   bool `json:"scanning,omitempty"`
	Unsaved    int  `json:"unsaved,omitempty"`
	Installing bool `json:"installing,omitempty"`
	// Peers lists the reachable machines that sync the folder.
	Peers []TentativePeer `json:"peers,omitempty"`
	// SyncedWith names those whose files match this machine's. See summary.SyncedWith.
	SyncedWith []string `json:"synced_with,omitempty"`
	// EditedOnBothSides, GitDirectories and ByFormerMachines count what stays as it is until enough
	// machines are back. Waiting lists the first MaxWaitingPaths of these.
	EditedOnBothSides int           `json:"edited_on_both_sides,omitempty"`
	GitDirectories    int           `json:"git_directories,omitempty"`
	ByFormerMachines  int           `json:"by_former_machines,omitempty"`
	Waiting           []BlockedPath `json:"waiting,omitempty"`
	// Full is true if so many changes wait that this machine takes no more from others.
	Full bool `json:"full,omitempty"`
}

// Saves returns the number of saves that wait to be added to history.
func (t *Tentative) Saves() int { return t.OwnSaves + t.CarriedSaves }

// WaitingPaths returns the number of paths that stay as they are until enough machines are back.
func (t *Tentative) WaitingPaths() int {
	return t.EditedOnBothSides + t.GitDirectories + t.ByFormerMachines
}

// TentativePeer tells how far another machine and this one have exchanged their saves.
type TentativePeer struct {
	Name string `json:"name"`
	// Exchanged is true if each has the other's saves, and that machine has nothing left to install.
	Exchanged bool `json:"exchanged"`
	// Waiting counts the paths that stay as they are on that machine until enough machines are back.
	Waiting int `json:"waiting,omitempty"`
	// Cause is set if the exchange cannot get further for now.
	Cause *reason.Reason `json:"cause,omitempty"`
}
