package control

import "time"

// Target identifies a path in a folder. At least one of Folder and Local is set. If both are,
// the user's argument was ambiguous, and the folder takes precedence if it exists.
type Target struct {
	// Folder is a folder name. Rel is a path within it, or empty for the root.
	Folder string  `json:"folder,omitempty"`
	Rel    RawPath `json:"rel,omitempty"`
	// Local is an absolute, clean path on this machine, symlinks not resolved.
	// The node finds the folder that holds it.
	Local RawPath `json:"local,omitempty"`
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
	RevTime   RevKind = "time"   // Time: the newest revision stamped at or before it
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
