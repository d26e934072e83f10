// Package command defines the operations that nodes propose to the replicated state machine, the values that they
// carry, and their encoding. Package meta applies them, and declares the outcomes and reasons that comments here name.
//
// [Encode] turns a [Command] into a [Body], which is what nodes queue and send to the leader.
//
// # Compatibility
//
// Each command is followed by the wire struct that defines its encoding. Never reuse a tag or change its meaning.
// A new command or tag requires a new level; see [Requires]. Make the tag omitempty, so that old data keeps its
// encoding.
// Decoding an unknown version, kind or tag fails with [wire.ErrNewer].
package command

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// Command is an operation on the state machine. Only the types in this package implement it.
type Command interface{ isCommand() }

// kinds lists every command with the number that identifies it in the encoding. Numbers must never be reused, and
// 10 and 12 are retired.
var kinds = []kind{
	declare[Session](1, toWireSession, fromWireSession),
	declare[CommitCmd](2, toWireCommit, fromWireCommit),
	declare[RollbackCmd](3, toWireRollback, fromWireRollback),
	declare[ResolveCmd](4, toWireResolve, fromWireResolve),
	declare[FolderCmd](5, toWireFolderCmd, fromWireFolderCmd),
	declare[NodeCmd](6, toWireNodeCmd, fromWireNodeCmd),
	declare[InviteCmd](7, toWireInviteCmd, fromWireInviteCmd),
	declare[ClusterCmd](8, toWireClusterCmd, fromWireClusterCmd),
	declare[TagCmd](9, toWireTag, fromWireTag),
	declare[PruneCmd](11, toWirePrune, fromWirePrune),
	declare[RecoverCmd](13, toWireRecover, fromWireRecover),
	declare[KeeperCmd](14, toWireKeeperCmd, fromWireKeeperCmd),
	declare[PurgeCmd](15, toWirePurge, fromWirePurge),
	declare[ShareCmd](16, toWireShareCmd, fromWireShareCmd),
	declare[GuestCommitCmd](17, toWireGuestCommit, fromWireGuestCommit),
	declare[MirrorCmd](18, toWireMirror, fromWireMirror),
	declare[RelayCmd](19, toWireRelayCmd, fromWireRelayCmd),
}

// kind describes one type of command.
type kind struct {
	number byte
	typ    reflect.Type
	toWire func(Command) any
	decode func(data []byte) (Command, error)
}

// declare describes the command C, which is encoded as the wire struct W.
func declare[C Command, W any](number byte, toWire func(C) *W, fromWire func(*W) (C, error)) kind {
	return kind{
		number: number,
		typ:    reflect.TypeFor[C](),
		toWire: func(c Command) any { return toWire(c.(C)) },
		decode: func(data []byte) (Command, error) {
			w := new(W)
			if err := wire.Unpack(data, w); err != nil {
				return nil, err
			}
			c, err := fromWire(w)
			if err != nil {
				return nil, fmt.Errorf("decode %T: %w", c, err)
			}
			return c, nil
		},
	}
}

// commandVersion is the first byte of an encoded command; its kind is the second.
const commandVersion = 2

// maxElements limits the length of an array or map in a command. Without it, a few compressed
// kilobytes could make the decoder allocate 16 million structs.
const maxElements = 1 << 18

// encodeCommand encodes c as a version byte, a kind byte and a msgpack map.
func encodeCommand(c Command) ([]byte, error) {
	switch c := c.(type) {
	case nil:
		return nil, errors.New("encode command: command is nil")
	case CommitCmd:
		if len(c.Changes) > MaxChanges {
			return nil, tooManyChanges("commit", len(c.Changes))
		}
	case GuestCommitCmd:
		if len(c.Changes) > MaxChanges {
			return nil, tooManyChanges("save", len(c.Changes))
		}
	}
	for _, k := range kinds {
		if k.typ == reflect.TypeOf(c) {
			return wire.Pack([]byte{commandVersion, k.number}, k.toWire(c)), nil
		}
	}
	return nil, fmt.Errorf("encode command: unknown type %T", c)
}

func tooManyChanges(what string, count int) error {
	return fmt.Errorf("encode %s of %d changes: %w (limit %d)", what, count, ErrTooLarge, MaxChanges)
}

// decodeCommand is the inverse of encodeCommand.
func decodeCommand(b []byte) (Command, error) {
	if len(b) < 2 {
		return nil, fmt.Errorf("%w: command of %d bytes", history.ErrCorrupt, len(b))
	}
	if b[0] != commandVersion {
		return nil, fmt.Errorf("command version %d: %w", b[0], wire.ErrNewer)
	}
	number, data := b[1], b[2:]
	if err := wire.Prescan(data, maxElements); err != nil {
		return nil, fmt.Errorf("command kind %d: %w", number, err)
	}
	for _, k := range kinds {
		if k.number == number {
			return k.decode(data)
		}
	}
	return nil, fmt.Errorf("command kind %d: %w", number, wire.ErrNewer)
}
