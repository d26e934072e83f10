package command

import (
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// MoveID identifies one move between two folders.
type MoveID [16]byte

// String returns the ID in hex.
func (m MoveID) String() string { return hex.EncodeToString(m[:]) }

// Again returns the ID under which the move is made again if its undo is taken back.
func (m MoveID) Again() MoveID {
	sum := id.Sum(slices.Concat([]byte("lockstep repeated move v1\x00"), m[:]))
	return MoveID(sum[:len(m)])
}

// MoveStep is the part that a commit has in a move. The values are part of the stored format.
type MoveStep uint8

// The steps of a move, and of its undo. Each can take several commits, and comes after the one before it.
const (
	// MoveArrive adds the entries to the destination.
	MoveArrive MoveStep = 1
	// MoveLeave deletes them from the source.
	MoveLeave MoveStep = 2
	// MoveReturn brings them back in the source.
	MoveReturn MoveStep = 3
	// MoveWithdraw deletes them from the destination, and hides them from its shares.
	MoveWithdraw MoveStep = 4
)

// IsUndo reports whether the step takes a move back.
func (s MoveStep) IsUndo() bool { return s == MoveReturn || s == MoveWithdraw }

// IsInDestination reports whether the step changes the folder to which the entries were first moved.
func (s MoveStep) IsInDestination() bool { return s == MoveArrive || s == MoveWithdraw }

// Adds reports whether the step brings the entries into its folder.
func (s MoveStep) Adds() bool { return s == MoveArrive || s == MoveReturn }

// Move links a commit to a move between folders. It is zero for any other commit.
type Move struct {
	ID   MoveID
	Step MoveStep
	// Other is the move's other folder. It is zero for a copy.
	Other id.Folder
}

// IsCopy reports whether the commit is part of a copy from another folder, or of its undo. A copy has only the steps in
// the destination, and does not name its source.
func (m Move) IsCopy() bool { return m.Step.IsInDestination() && m.Other.IsZero() }

// IsZero reports whether the commit is no part of a move.
func (m Move) IsZero() bool { return m == Move{} }

// Bytes returns the stored form of m, which is nil if m is zero.
func (m Move) Bytes() []byte {
	if m.IsZero() {
		return nil
	}
	return slices.Concat([]byte{byte(m.Step)}, m.ID[:], m.Other[:])
}

// ParseMove is the inverse of Move.Bytes.
func ParseMove(b []byte) (m Move, _ error) {
	if len(b) == 0 {
		return m, nil
	}
	if len(b) != 1+len(m.ID)+len(m.Other) {
		return m, fmt.Errorf("%w: invalid length %d for a move", history.ErrCorrupt, len(b))
	}
	return Move{Step: MoveStep(b[0]), ID: MoveID(b[1:]), Other: id.Folder(b[1+len(m.ID):])}, nil
}

// ArrivalOf returns the ID that an entry of the source gets in the destination. A move that is repeated after a crash
// finds its own work by it, and so does an undo.
func (m MoveID) ArrivalOf(source entry.ID) entry.ID {
	sum := id.Sum(slices.Concat([]byte("lockstep moved entry v1\x00"), m[:], source[:]))
	return entry.ID(sum[:len(entry.ID{})])
}
