package command

import (
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Domain separators for a commit's ID and for its author's signature.
const (
	commitIDDomain  = "lockstep commit id v1\x00"
	signatureDomain = "lockstep carried commit v1\x00"
)

// CommitID identifies a CommitCmd, whoever proposes it.
type CommitID [16]byte

// IsZero reports whether c is the zero CommitID.
func (c CommitID) IsZero() bool { return c == CommitID{} }

// ID returns a hash of the commit's folder, origin, message, changes in their order, KeepLastEdit and Move.
// If the commit has a Key, that alone decides.
func (cmd CommitCmd) ID() CommitID {
	if !cmd.Key.IsZero() {
		return cmd.Key.CommitID()
	}
	digest := cmd.digest()
	return CommitID(digest[:len(CommitID{})])
}

// hashers reuses hashers, which take 10 KB each.
var hashers = sync.Pool{New: func() any { return blake3.New() }}

func (cmd CommitCmd) digest() id.Digest {
	h := hashers.Get().(*blake3.Hasher)
	defer hashers.Put(h)
	h.Reset()
	b := append(make([]byte, 0, 512), commitIDDomain...)
	b = append(b, cmd.Folder[:]...)
	b = append(b, byte(cmd.Origin))
	b = binary.BigEndian.AppendUint32(b, uint32(len(cmd.Message)))
	b = append(b, cmd.Message...)
	_, _ = h.Write(b)
	for i := range cmd.Changes {
		b = history.AppendChange(b[:0], &cmd.Changes[i])
		_, _ = h.Write(b)
	}
	if cmd.KeepLastEdit {
		_, _ = h.Write([]byte{1}) // No change is as short.
	}
	if !cmd.Key.IsZero() { // A carrier must not be able to change the ID.
		_, _ = h.Write(cmd.Key[:])
	}
	_, _ = h.Write(cmd.Move.Bytes())
	return id.Digest(h.Sum(b[:0]))
}

// statement returns what the author signs.
func (cmd CommitCmd) statement() []byte {
	digest := cmd.digest()
	return slices.Concat([]byte(signatureDomain), digest[:], []byte(cmd.AuthorName))
}

// IsCarried reports whether the commit names its author, who need not be the node that has it.
func (cmd CommitCmd) IsCarried() bool { return !cmd.Author.IsZero() }

// Signed returns the commit with key as its author, for a peer to carry. Only a Portable commit can be
// carried. A commit that is already carried is returned unchanged.
func (cmd CommitCmd) Signed(key ed25519.PrivateKey) CommitCmd {
	if cmd.IsCarried() {
		return cmd
	}
	cmd.Author = id.Node(key.Public().(ed25519.PublicKey))
	cmd.Signature = ed25519.Sign(key, cmd.statement())
	return cmd
}

// Verify returns an error unless the commit is Portable and its Author has signed it as it is. It does
// not check that the author has ever been a member; the state machine and Fork.Replay do.
func (cmd CommitCmd) Verify() error {
	switch {
	case !cmd.Portable || cmd.IsTransaction():
		return errors.New("this kind of commit cannot be carried")
	case !cmd.IsCarried() || !ed25519.Verify(cmd.Author[:], cmd.statement(), cmd.Signature):
		return errors.New("the commit was not signed by its author")
	}
	return nil
}
