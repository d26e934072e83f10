package api

// Tally is the size of a change, as every command and page states it. Each file or symlink that the change
// creates, modifies, moves or deletes counts once, also if it only moves or goes with its directory.
type Tally struct {
	Files uint64 `json:"files"`
	// Actions has Files by action: "create", "modify", "attributes", "rename" or "delete".
	Actions map[string]uint64 `json:"actions,omitempty"`
	// Directories is shown only for a change without Files.
	Directories uint64 `json:"directories"`
}

// Add counts what has happened to one entry.
func (t *Tally) Add(action string, isDirectory bool) {
	if isDirectory {
		t.Directories++
		return
	}
	if t.Actions == nil {
		t.Actions = map[string]uint64{}
	}
	t.Files++
	t.Actions[action]++
}
