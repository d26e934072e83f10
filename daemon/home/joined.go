package home

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Joined records that the user has joined this machine again with an invite. The cluster's state cannot prove that,
// because any member can remove a key and admit it again.
type Joined struct {
	// Key is the machine's new key.
	Key id.Node `json:"key"`
	// Time is when the user asked to join, by this machine's clock.
	Time time.Time `json:"time"`
}

// SaveJoined durably writes JoinedFile.
func (h Dir) SaveJoined(j Joined) error { return WriteJSON(h.Path(JoinedFile), j) }

// LoadJoined reads JoinedFile. It returns the zero Joined if there is no such file.
func (h Dir) LoadJoined() (Joined, error) {
	var j Joined
	err := ReadJSON(h.Path(JoinedFile), &j)
	return j, err
}
