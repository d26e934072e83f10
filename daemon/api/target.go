package api

import (
	"strconv"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Target identifies a path in a folder. At least one of Folder and Local is set. If both are,
// the user's argument was ambiguous, and the folder takes precedence if it exists.
type Target struct {
	// Folder is a folder name. Rel is a path within it, or empty for the root.
	Folder string  `json:"folder,omitempty"`
	Rel    RawPath `json:"rel,omitempty"`
	// Entry, if set, is the ID of the file or directory at which Rel starts, wherever that is now. A request that names
	// what it has seen in this way is not misled by a rename.
	Entry string `json:"entry,omitempty"`
	// Local is an absolute, clean path on this machine, symlinks not resolved.
	// The node finds the folder that holds it.
	Local RawPath `json:"local,omitempty"`
	// Checkpoint, if set, names the checkpoint in which to find the folder and its history. Only
	// operations that read history accept it.
	Checkpoint string `json:"checkpoint,omitempty"`
}

// ErrEntryGone returns the failure of a request that names an entry which is unknown or no longer exists.
func ErrEntryGone() error {
	return reason.Errorf(reason.DriveNotFound(""), "the file or its folder has been deleted")
}

// ErrEntryNotAccepted returns the refusal of a Target with an Entry by an operation that goes by paths alone.
func ErrEntryNotAccepted() error {
	return Usagef("this operation cannot find an entry by its ID").WithHint("give its path")
}

// String formats t as a command-line argument.
func (t Target) String() string {
	switch {
	case t.Folder != "" && t.Rel == "":
		return t.Folder
	case t.Folder != "":
		text, _ := EncodePath(string(t.Rel))
		return t.Folder + ":" + text
	}
	text, _ := EncodePath(string(t.Local))
	return text
}

// RevKind is a way to specify a revision.
type RevKind string

// Revision kinds. The comments name the field of Rev that each one uses.
const (
	RevNumber RevKind = "number" // Number
	RevHead   RevKind = "head"   // Back: the number of revisions before the head
	RevTag    RevKind = "tag"    // Text
	RevTime   RevKind = "time"   // Time: what had been saved by then
)

// Rev names a revision of a folder.
type Rev struct {
	Kind   RevKind   `json:"kind"`
	Number uint64    `json:"number,omitempty"`
	Back   uint64    `json:"back,omitempty"`
	Time   time.Time `json:"time,omitzero"`
	// Text is the user's original input.
	Text string `json:"text"`
}

// String returns the user's original input.
func (r Rev) String() string { return r.Text }

// FirstQueued is the lowest revision number that identifies a queued save instead of a position in
// history. Requests accept such a number even after the save is committed. It is exact as a float64.
const FirstQueued uint64 = 1 << 52

const queuedPrefix = "queued~"

// IsQueued reports whether a revision number identifies a queued save.
func IsQueued(n uint64) bool { return n >= FirstQueued && n < 2*FirstQueued }

// FormatRevision returns a revision number as the user writes it after an @.
func FormatRevision(n uint64) string {
	if IsQueued(n) {
		return queuedPrefix + strconv.FormatUint(n-FirstQueued, 36)
	}
	return strconv.FormatUint(n, 10)
}

// ParseQueued is the inverse of FormatRevision for queued saves. It reports whether s names one.
func ParseQueued(s string) (uint64, bool) {
	digits, ok := strings.CutPrefix(s, queuedPrefix)
	n, err := strconv.ParseUint(digits, 36, 52)
	return FirstQueued + n, ok && err == nil
}

// Save describes how a revision reached history, unless a machine simply committed it at once.
type Save struct {
	// By names the person and their device as those were typed, such as "Sam (Work PC)". It is empty for other authors.
	By string `json:"by,omitempty"`
	// NodeTitle is ClusterMember.Title of the machine that is its author.
	NodeTitle string `json:"node_title,omitempty"`
	// Saved is when its author saved it, if that was at least a second before the commit.
	Saved time.Time `json:"saved,omitzero"`
	// Queued is its name, such as "queued~hq3k2m9x1a", while it is not committed.
	Queued string `json:"queued,omitempty"`
	// Carrier is the machine that added it to history, or has it queued, if that is not its author.
	// It is empty for the saves of guests.
	Carrier string `json:"carrier,omitempty"`
}
