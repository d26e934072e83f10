package peers

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Erasure says how far a node or a backup has got with erasing purged content.
type Erasure struct {
	// Delay is how long it holds back content that it has yet to learn is purged.
	Delay time.Duration `json:"delay,omitempty"`
	// Folders has the folders of which it knows a purge.
	Folders map[id.Folder]FolderErasure `json:"folders,omitempty"`
}

// FolderErasure is the progress in one folder. Purges are numbered from 1, as by meta.Folder.Purges.
type FolderErasure struct {
	// Known is the last purge that the report covers, and Erased the last one up to which nothing is left.
	Known  uint64 `json:"known"`
	Erased uint64 `json:"erased,omitempty"`
	// Held is true if content of the other purges is held back. It is erased by Until or, if that is
	// zero, only on request.
	Held  bool      `json:"held,omitempty"`
	Until time.Time `json:"until,omitzero"`
}
