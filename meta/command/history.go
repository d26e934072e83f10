package command

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// Base names a revision. Hash is the first eight bytes of its hash, because revision numbers can
// be reused after a cluster recovery.
type Base struct {
	Revision id.Revision
	Hash     [8]byte
}

// IsNone reports whether b is the zero Base.
func (b Base) IsNone() bool { return b == Base{} }

// RollbackCmd creates a revision that restores Path to its state at revision Target. An empty
// Path means the whole folder. The command is refused unless TargetHash is the prefix of
// Target's hash. Entries get their old IDs back, except those that now live outside Path.
//
// If Path did not exist at Target because its entry has since been moved there, a file or symlink is
// restored in place, and a directory is refused.
//
// A file whose version at Target is purged keeps its current content, or stays absent.
type RollbackCmd struct {
	Folder     id.Folder
	Path       id.Path
	Target     id.Revision
	TargetHash [8]byte
	Message    string
	// Undelete, if not empty, is used instead of Path and makes the command create paths only. Each
	// listed path is restored with its missing parents but without its descendants. It is skipped if
	// it exists or if a parent is not a directory.
	Undelete []id.Path
	// Reopen makes the command reopen each resolved conflict whose copy it puts back. Always set it:
	// it is false only so that entries from before rules version 15 keep their effect.
	Reopen bool
	// Follow goes by entries instead of paths. A file at Path gets the value that it had itself, wherever it was then.
	// What Undelete lists comes back in its directory, wherever that is now.
	Follow bool
	// Key is as in a CommitCmd.
	Key Key
}

func (RollbackCmd) isCommand() {}

type wireRollback struct {
	Folder     []byte   `codec:"f"`
	Path       []byte   `codec:"p,omitempty"`
	Target     uint64   `codec:"t,omitempty"`
	TargetHash []byte   `codec:"h,omitempty"`
	Message    []byte   `codec:"m,omitempty"`
	Undelete   [][]byte `codec:"u,omitempty"`
	Reopen     bool     `codec:"r,omitempty"`
	Key        []byte   `codec:"y,omitempty"`
	Follow     bool     `codec:"w,omitempty"`
}

func toWireRollback(c RollbackCmd) *wireRollback {
	w := &wireRollback{
		Folder: wire.PutFixed(c.Folder), Path: wire.BytesOrNil(c.Path), Message: wire.BytesOrNil(c.Message),
		Target: uint64(c.Target), TargetHash: wire.PutFixed(c.TargetHash), Reopen: c.Reopen,
		Key: wire.PutFixed(c.Key), Follow: c.Follow,
	}
	for _, p := range c.Undelete {
		w.Undelete = append(w.Undelete, []byte(p))
	}
	return w
}

func fromWireRollback(w *wireRollback) (c RollbackCmd, err error) {
	c = RollbackCmd{Path: id.Path(w.Path), Target: id.Revision(w.Target), Message: string(w.Message), Reopen: w.Reopen}
	if c.Folder, err = wire.GetFixed[id.Folder](w.Folder); err != nil {
		return c, err
	}
	c.Follow = w.Follow
	if c.Key, err = wire.GetFixed[Key](w.Key); err != nil {
		return c, err
	}
	for _, p := range w.Undelete {
		c.Undelete = append(c.Undelete, id.Path(p))
	}
	c.TargetHash, err = wire.GetFixed[[8]byte](w.TargetHash)
	return c, err
}

// TagCmd tags a revision, or deletes the tag if Remove is set.
type TagCmd struct {
	Folder   id.Folder
	Name     string
	Revision id.Revision
	Remove   bool
}

func (TagCmd) isCommand() {}

type wireTag struct {
	Folder   []byte `codec:"f"`
	Name     string `codec:"n"`
	Revision uint64 `codec:"r,omitempty"`
	Remove   bool   `codec:"d,omitempty"`
}

func toWireTag(c TagCmd) *wireTag {
	return &wireTag{wire.PutFixed(c.Folder), c.Name, uint64(c.Revision), c.Remove}
}

func fromWireTag(w *wireTag) (c TagCmd, err error) {
	c = TagCmd{Name: w.Name, Revision: id.Revision(w.Revision), Remove: w.Remove}
	c.Folder, err = wire.GetFixed[id.Folder](w.Folder)
	return c, err
}

// RevisionRange is an inclusive range of revisions.
type RevisionRange struct{ First, Last id.Revision }

// PruneCmd prunes revisions from a folder's history, leaving only their headers. It skips the
// head, the revisions needed by tags and open conflicts, ShareView.RevisionsBeforeGuests and
// ShareView.LinkedRevisions. It is proposed in the folder's lane.
//
// Applying it takes time proportional to the number of versions created between each pruned
// revision and the next retained one. The proposer must bound that work.
type PruneCmd struct {
	Folder id.Folder
	Drop   []RevisionRange
	// Policy is the value of OptionRetention for which the prune was planned. The command is
	// refused if the policy changed while it was queued.
	Policy string
	// DeferSweep marks the revisions as pruned but leaves their versions for later commands to
	// delete, because one revision can have too many for a single entry.
	DeferSweep bool
	// SweepUntil continues a deferred sweep up to, but not including, this position; see
	// FolderView.Unswept.
	SweepUntil history.Position
}

func (PruneCmd) isCommand() {}

type wireRange struct {
	First uint64 `codec:"a"`
	Last  uint64 `codec:"b"`
}

type wirePrune struct {
	Folder  []byte      `codec:"f"`
	Drop    []wireRange `codec:"d,omitempty"`
	Policy  string      `codec:"p,omitempty"`
	Later   bool        `codec:"l,omitempty"`
	Until   uint64      `codec:"u,omitempty"`
	UntilID []byte      `codec:"n,omitempty"`
}

func toWirePrune(c PruneCmd) *wirePrune {
	w := &wirePrune{
		Folder: wire.PutFixed(c.Folder), Policy: c.Policy, Later: c.DeferSweep,
		Until: uint64(c.SweepUntil.Revision), UntilID: wire.PutFixed(c.SweepUntil.ID),
	}
	for _, r := range c.Drop {
		w.Drop = append(w.Drop, wireRange{uint64(r.First), uint64(r.Last)})
	}
	return w
}

func fromWirePrune(w *wirePrune) (c PruneCmd, err error) {
	if c.Folder, err = wire.GetFixed[id.Folder](w.Folder); err != nil {
		return c, err
	}
	for _, r := range w.Drop {
		c.Drop = append(c.Drop, RevisionRange{id.Revision(r.First), id.Revision(r.Last)})
	}
	c.Policy = w.Policy
	c.DeferSweep = w.Later
	c.SweepUntil.Revision = id.Revision(w.Until)
	c.SweepUntil.ID, err = wire.GetFixed[entry.ID](w.UntilID)
	return c, err
}

// MaxPurge limits the number of versions in a PurgeCmd.
const MaxPurge = 100_000

// PurgeCmd marks file versions as purged, so that nobody stores their content. It creates no revision
// and leaves the hash chain as it is. It is proposed in the cluster lane.
//
// Versions that are already pruned or purged are skipped. The command is refused if a version has
// the current content of its entry, because the head must remain available. Folder.Purges rises even if
// no version is marked, since packs may still hold the content of pruned ones.
type PurgeCmd struct {
	Folder id.Folder
	// Path is what the user asked to purge. It is only recorded.
	Path     id.Path
	Versions []history.Position
}

func (PurgeCmd) isCommand() {}

type wirePurge struct {
	Folder   []byte `codec:"f"`
	Path     []byte `codec:"p,omitempty"`
	Versions []byte `codec:"v,omitempty"` // revision and entry of each version
}

func toWirePurge(c PurgeCmd) *wirePurge {
	w := &wirePurge{Folder: wire.PutFixed(c.Folder), Path: wire.BytesOrNil(c.Path)}
	for _, p := range c.Versions {
		w.Versions = binary.BigEndian.AppendUint64(w.Versions, uint64(p.Revision))
		w.Versions = append(w.Versions, p.ID[:]...)
	}
	return w
}

func fromWirePurge(w *wirePurge) (c PurgeCmd, err error) {
	const size = 8 + len(entry.ID{})
	if len(w.Versions)%size != 0 {
		return c, fmt.Errorf("%w: malformed versions", history.ErrCorrupt)
	}
	for b := range slices.Chunk(w.Versions, size) {
		c.Versions = append(c.Versions, history.Position{
			Revision: id.Revision(binary.BigEndian.Uint64(b)), ID: entry.ID(b[8:]),
		})
	}
	c.Path = id.Path(w.Path)
	c.Folder, err = wire.GetFixed[id.Folder](w.Folder)
	return c, err
}
