package command

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Key identifies one request of one principal. A folder accepts only one commit with a given key, so a request
// that is repeated has no further effect. The zero Key means that there is none.
type Key [16]byte

// KeyOf returns the key for a text that a client has chosen, or zero if that is empty. The principal is this machine,
// or the Guest of a share or of a person's device.
func KeyOf(principal id.Node, text string) Key {
	if text == "" {
		return Key{}
	}
	sum := id.Sum(slices.Concat([]byte("lockstep request key v1\x00"), principal[:], []byte(text)))
	return Key(sum[:len(Key{})])
}

// IsZero reports whether there is no key.
func (k Key) IsZero() bool { return k == Key{} }

// CommitID returns the ID of a member's commit that has the key, or zero if k is. For the save of a share,
// see meta.Share.CommitID.
func (k Key) CommitID() CommitID {
	if k.IsZero() {
		return CommitID{}
	}
	sum := id.Sum(slices.Concat([]byte("lockstep keyed commit id v1\x00"), k[:]))
	return CommitID(sum[:len(CommitID{})])
}
