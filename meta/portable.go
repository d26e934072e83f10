package meta

import (
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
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

// ID returns a hash of the commit's folder, origin, message, changes in their order, and KeepLastEdit.
func (cmd CommitCmd) ID() CommitID { return idOf(cmd.digest()) }

func idOf(digest id.Digest) CommitID { return CommitID(digest[:len(CommitID{})]) }

func (cmd CommitCmd) digest() id.Digest {
	h := hashers.Get().(*blake3.Hasher)
	defer hashers.Put(h)
	h.Reset()
	b := append(make([]byte, 0, 512), commitIDDomain...)
	b = append(b, cmd.Folder[:]...)
	b = append(b, byte(cmd.Origin))
	b = appendText(b, cmd.Message)
	_, _ = h.Write(b)
	for i := range cmd.Changes {
		b = history.AppendChange(b[:0], &cmd.Changes[i])
		_, _ = h.Write(b)
	}
	if cmd.KeepLastEdit {
		_, _ = h.Write([]byte{1}) // No change is as short.
	}
	return id.Digest(h.Sum(b[:0]))
}

// statement returns what the author signs.
func (cmd CommitCmd) statement(digest id.Digest) []byte {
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
	cmd.Signature = ed25519.Sign(key, cmd.statement(cmd.digest()))
	return cmd
}

// Verify returns an error unless the commit is Portable and its Author has signed it as it is. It does
// not check that the author has ever been a member; the state machine and Fork.Replay do.
func (cmd CommitCmd) Verify() error { return cmd.verify(cmd.digest()) }

func (cmd CommitCmd) verify(digest id.Digest) error {
	switch {
	case !cmd.Portable || cmd.isTransaction():
		return errors.New("this kind of commit cannot be carried")
	case !cmd.IsCarried() || !ed25519.Verify(cmd.Author[:], cmd.statement(digest), cmd.Signature):
		return errors.New("the commit was not signed by its author")
	}
	return nil
}

func (cmd CommitCmd) isTransaction() bool { return cmd.Origin == OriginTransaction || cmd.Undoes != 0 }

// Proposer returns the member that brought the revision into the log: its carrier, or else its author.
func (c Commit) Proposer() id.Node {
	if c.Carrier.IsZero() {
		return c.Node
	}
	return c.Carrier
}

// HasCommit reports whether a Portable commit has been applied to folder f, even if it changed nothing.
// Neither pruning nor a purge changes the answer.
func (v *View) HasCommit(f id.Folder, c CommitID) (bool, error) {
	_, ok, err := v.d.r.Get(commitIDKey(f, c))
	return ok, err
}

// LateRevisions returns the revisions of folder f after the given one whose author's key was no longer
// that of a member when they were committed, oldest first.
func (v *View) LateRevisions(f id.Folder, after id.Revision) (out []id.Revision, err error) {
	err = v.d.each(lateKey(f, after+1), lateKey(f, ^id.Revision(0)), func(key, _ []byte) error {
		out = append(out, id.Revision(binary.BigEndian.Uint64(key[len(key)-8:])))
		return nil
	})
	return out, err
}

// commitResult is what a CommitCmd did.
type commitResult struct {
	Outcome
	// known is true if the commit was a repeat.
	known bool
	// late is true if its author's key is no longer that of a member.
	late      bool
	records   []history.Record
	conflicts []rules.Conflict
}

// commitCmd applies a commit, unless it is a repeat of a Portable one.
func (t *txn) commitCmd(e logEntry, cmd CommitCmd) (result commitResult, err error) {
	var author carriedAuthor
	var mirrored id.Revision
	header := Commit{Folder: cmd.Folder, Origin: cmd.Origin, Message: cmd.Message}
	result.Outcome, err = t.runCommit(e, header, func(c *commit) error {
		var err error
		if author, err = c.identify(cmd); err != nil {
			return err
		}
		header.ID = c.header.ID
		if cmd.Portable {
			_, result.known, err = t.Get(commitIDKey(cmd.Folder, header.ID))
			if err != nil || result.known {
				return err
			}
		}
		if c.folder.IsMirror() {
			mirrored = mirroredAt(c.base, cmd.Changes)
			if !t.forked {
				return c.checkOwnerAccepted(cmd)
			}
			result.known = mirrored != 0
			if result.known {
				return nil
			}
		}
		err = cmd.apply(c)
		result.records = c.records
		result.conflicts = c.conflicts.reported
		return err
	})
	if err != nil || result.Kind == Refused {
		return result, err
	}
	if cmd.Portable && !result.known {
		t.set(commitIDKey(cmd.Folder, header.ID), []byte{})
	}
	if mirrored != 0 && !t.forked {
		result.Revision = mirrored
		return result, nil
	}
	result.late = author.former
	if result.late && result.Revision != 0 {
		t.set(lateKey(cmd.Folder, result.Revision), []byte{})
	}
	return result, nil
}

// identify sets the commit's ID, author and carrier. The author is zero unless cmd is carried.
func (c *commit) identify(cmd CommitCmd) (carriedAuthor, error) {
	if !cmd.Portable && !cmd.IsCarried() {
		return carriedAuthor{}, nil
	}
	if cmd.isTransaction() {
		return carriedAuthor{}, refusef("a transaction cannot be carried")
	}
	digest := cmd.digest()
	c.header.ID = idOf(digest)
	if !cmd.IsCarried() {
		return carriedAuthor{}, nil
	}
	if err := cmd.verify(digest); err != nil {
		return carriedAuthor{}, refusef("%v", err)
	}
	author, err := c.t.authorOf(cmd)
	if err != nil {
		return carriedAuthor{}, err
	}
	if cmd.Author != c.header.Node {
		c.header.Carrier = c.header.Node
		c.header.Node = cmd.Author
	}
	c.authorName = author.name
	return author, nil
}

// carriedAuthor is what the state knows about the author of a carried commit.
type carriedAuthor struct {
	name string
	// former is true if the key is not that of a member: it was removed, replaced or lost in a recovery.
	former bool
}

// authorOf refuses an author that has never been a member. It must not read the rows of removals, which
// some nodes lack.
func (t *txn) authorOf(cmd CommitCmd) (carriedAuthor, error) {
	v := &View{d: reader{t}}
	record, member, err := v.Node(cmd.Author)
	if err != nil || member {
		return carriedAuthor{name: record.Name}, err
	}
	names, err := v.MemberNames()
	if err != nil {
		return carriedAuthor{}, err
	}
	if name, ok := names[cmd.Author]; ok {
		return carriedAuthor{name: name, former: true}, nil
	}
	former, err := v.FormerNodes()
	if err != nil {
		return carriedAuthor{}, err
	}
	started, err := v.HasStarted(cmd.Author)
	if err != nil {
		return carriedAuthor{}, err
	}
	if !former[cmd.Author] && !started {
		return carriedAuthor{}, refusef("the commit's author has never been a member")
	}
	if id.CheckName(cmd.AuthorName) != nil {
		return carriedAuthor{name: cmd.Author.Short(), former: true}, nil
	}
	return carriedAuthor{name: cmd.AuthorName, former: true}, nil
}
