package api

// OpDriveArrange returns once the change is durable, and listings show it. An item that is gone drops out.
var OpDriveArrange = unary[ArrangeRequest, ArrangeResult](Operation{
	Name:    "drive/arrange",
	Summary: "Remove, move or copy a selection as one change, within a folder or between two",
	Route:   ByFolder, Guest: GuestAdapted,
})

// ArrangeAction is what happens to a selection.
type ArrangeAction string

// Actions on a selection. A directory goes with all that is in it.
const (
	ArrangeRemove ArrangeAction = "remove"
	ArrangeMove   ArrangeAction = "move"
	ArrangeCopy   ArrangeAction = "copy"
)

// IfTaken says what happens to an item whose name is in use at its destination.
type IfTaken string

// Answers to a name that is in use.
const (
	// TakenAsk changes nothing at all, and lists the names in ArrangeResult.Taken. It is the default.
	TakenAsk      IfTaken = "ask"
	TakenKeepBoth IfTaken = "keep_both"
	TakenSkip     IfTaken = "skip"
)

// ArrangeItem names one entry of a selection.
type ArrangeItem struct {
	// ID names the entry wherever it is now. Path is used only if ID is empty.
	ID   string  `json:"id,omitempty"`
	Path RawPath `json:"path,omitempty"`
	// Name, if set, is its name at the destination.
	Name RawPath `json:"name,omitempty"`
}

// ArrangeRequest removes, moves or copies entries of one folder, as one change.
type ArrangeRequest struct {
	// Key is as in DriveChange.
	Key    string        `json:"key,omitempty"`
	Action ArrangeAction `json:"action" enum:"remove,move,copy"`
	Folder string        `json:"folder"`
	Items  []ArrangeItem `json:"items"`
	// To is the directory that receives the items, in any folder. If it is zero, each stays in its own directory.
	To      Target  `json:"to,omitzero"`
	IfTaken IfTaken `json:"if_taken,omitempty" enum:"ask,keep_both,skip"`
}

// ArrangeResult says what became of a selection.
type ArrangeResult struct {
	// Undoing Revision of Folder takes the whole change back, also in the other folder of a move. Revision is 0 if
	// nothing has changed.
	Folder   string `json:"folder"`
	Revision uint64 `json:"revision"`
	// Earlier has the revisions before Revision, oldest first, if the change within a folder was too large for one.
	// They must be undone too, newest first.
	Earlier []uint64 `json:"earlier,omitempty"`
	// Done counts the items that were removed, moved or copied, and Vanished those that were gone already.
	Done     int `json:"done"`
	Vanished int `json:"vanished"`
	// Taken has the names that were in use at the destination, unless both were kept.
	Taken []RawPath `json:"taken,omitempty"`
	// Renamed has the names that items got instead, because both were kept.
	Renamed []RawPath `json:"renamed,omitempty"`
	// Stayed counts the originals that a move has left in place, because someone changed them meanwhile.
	Stayed int `json:"stayed,omitempty"`
	// Waiting is true if the originals of a move stay until enough machines are online to confirm the copies.
	Waiting bool `json:"waiting,omitempty"`
}
