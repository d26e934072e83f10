package meta

import (
	"encoding/binary"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// Proposer returns the member that brought the revision into the log: its carrier, or else its author.
func (c Commit) Proposer() id.Node {
	if c.Carrier.IsZero() {
		return c.Node
	}
	return c.Carrier
}

// HasCommit reports whether a commit that is Portable or has a Key has been applied to the folder, even if it changed
// nothing. Neither pruning nor a purge changes the answer.
func (v *FolderView) HasCommit(c command.CommitID) (bool, error) {
	_, ok, err := v.d.r.Get(commitIDKey(v.folder, c))
	return ok, err
}

// LateRevisions returns the revisions of the folder after the given one whose author's key was no longer
// that of a member when they were committed, oldest first.
func (v *FolderView) LateRevisions(after id.Revision) (out []id.Revision, err error) {
	err = v.d.each(lateKey(v.folder, after+1), lateKey(v.folder, ^id.Revision(0)), func(key, _ []byte) error {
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

// commitCmd applies a commit, unless it is a repeat of one that is Portable or has a Key.
func (w revisionWriter) commitCmd(e logEntry, cmd command.CommitCmd) (result commitResult, err error) {
	var author carriedAuthor
	var mirrored id.Revision
	isRecorded := cmd.Portable || !cmd.Key.IsZero()
	header := Commit{Folder: cmd.Folder, Origin: cmd.Origin, Message: cmd.Message, ID: cmd.Key.CommitID(), Move: cmd.Move}
	result.Outcome, err = w.runCommit(e, header, func(c *commit) error {
		var err error
		if author, err = c.identify(cmd); err != nil {
			return err
		}
		header.ID = c.header.ID
		if isRecorded {
			_, result.known, err = w.txn.Get(commitIDKey(cmd.Folder, header.ID))
			if err != nil || result.known {
				return err
			}
		}
		if c.folder.IsMirror() {
			mirrored = mirroredAt(c.base, cmd.Changes)
			if !w.forked {
				return c.checkOwnerAccepted(cmd)
			}
			result.known = mirrored != 0
			if result.known {
				return nil
			}
		}
		err = c.applyChanges(cmd)
		result.records = c.records
		result.conflicts = c.conflicts.reported
		if err != nil {
			return err
		}
		return c.suspendDoubted(cmd.Changes)
	})
	if err != nil || result.Kind == Refused {
		return result, err
	}
	if isRecorded && !result.known {
		w.txn.set(commitIDKey(cmd.Folder, header.ID), []byte{})
	}
	if mirrored != 0 && !w.forked {
		result.Revision = mirrored
		return result, nil
	}
	result.late = author.former
	if result.late && result.Revision != 0 {
		w.txn.set(lateKey(cmd.Folder, result.Revision), []byte{})
	}
	return result, nil
}

// identify sets the commit's ID, author and carrier. The author is zero unless cmd is carried.
func (c *commit) identify(cmd command.CommitCmd) (carriedAuthor, error) {
	if !cmd.Portable && !cmd.IsCarried() {
		return carriedAuthor{}, nil
	}
	if cmd.IsTransaction() {
		return carriedAuthor{}, refusef("a transaction cannot be carried")
	}
	c.header.ID = cmd.ID()
	if !cmd.IsCarried() {
		return carriedAuthor{}, nil
	}
	if err := cmd.Verify(); err != nil {
		return carriedAuthor{}, refusef("%v", err)
	}
	author, err := c.t.members().authorOf(cmd)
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
func (v MemberView) authorOf(cmd command.CommitCmd) (carriedAuthor, error) {
	record, member, err := v.Get(cmd.Author)
	if err != nil || member {
		return carriedAuthor{name: record.Name}, err
	}
	names, err := v.Names()
	if err != nil {
		return carriedAuthor{}, err
	}
	if name, ok := names[cmd.Author]; ok {
		return carriedAuthor{name: name, former: true}, nil
	}
	former, err := v.Former()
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
