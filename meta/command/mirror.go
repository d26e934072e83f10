package command

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// Limits on a MirrorCmd.
const (
	// MaxMirrorPages is the number of pages in one command, and MaxPageRecords that of records in one page.
	MaxMirrorPages = 256
	MaxPageRecords = 2048
	// MaxMirrorConflicts is the number of open conflicts.
	MaxMirrorConflicts = 4096
)

// MirrorCmd writes what the owner's feed says into a mirror. It is proposed in the cluster lane. Nothing
// in it is trusted. If it is refused, the revisions before the faulty one still take effect.
//
// It has either Pages and Conflicts, or Purged, or Refused.
type MirrorCmd struct {
	Folder id.Folder
	Pages  []MirrorPage
	// If SetConflicts is true, Conflicts become the open conflicts after the pages. Those that name
	// unknown entries are skipped.
	SetConflicts bool
	Conflicts    []MirrorConflict
	// PurgedPath and Purged are as in PurgeCmd.
	PurgedPath id.Path
	Purged     []history.Position
	// Refused makes the next CommitCmd with this ID fail with ReasonOwnerRefused.
	Refused CommitID
}

func (MirrorCmd) isCommand() {}

// MirrorPage is one of the owner's revisions, or a part of one. Pages are staged until the last one
// arrives. A revision that the mirror already has is skipped.
type MirrorPage struct {
	// Number counts the pages of the revision from 0. Page 0 discards what is staged. More is true on all
	// pages but the last.
	Number int
	More   bool
	// After must be the mirror's cursor, which becomes Cursor.
	After, Cursor Base
	// Records must pass CheckMirrored. Their Revision, Gap and Purged are ignored. One that is deleted or
	// forgotten may have no Entry. It then keeps its last value, and is skipped if it is unknown.
	Records []history.Record
	// The last page supplies the header. AuthorName is ignored unless it is a valid name.
	Author     id.Node
	AuthorName string
	Time       time.Time
}

// MirrorConflict is a conflict that is open at the owner.
type MirrorConflict struct {
	ID, CopyID entry.ID
	Kind       ConflictKind
	// Base is the common ancestor, or zero.
	Base entry.VersionID
}

type wireMirror struct {
	Purge        wirePurge            `codec:"u"` // It also has the folder.
	Pages        []wirePage           `codec:"p,omitempty"`
	SetConflicts bool                 `codec:"s,omitempty"`
	Conflicts    []wireMirrorConflict `codec:"c,omitempty"`
	Refused      []byte               `codec:"r,omitempty"`
}

type wirePage struct {
	Number     int    `codec:"n,omitempty"`
	More       bool   `codec:"m,omitempty"`
	After      uint64 `codec:"a,omitempty"`
	AfterHash  []byte `codec:"b,omitempty"`
	Cursor     uint64 `codec:"c,omitempty"`
	CursorHash []byte `codec:"d,omitempty"`
	Records    []byte `codec:"r"` // see EncodeRecords
	Author     []byte `codec:"w,omitempty"`
	AuthorName string `codec:"x,omitempty"`
	Time       int64  `codec:"t,omitempty"`
}

type wireMirrorConflict struct {
	ID     []byte `codec:"i,omitempty"`
	CopyID []byte `codec:"c,omitempty"`
	Kind   uint8  `codec:"k,omitempty"`
	Base   []byte `codec:"b,omitempty"`
}

// EncodeRecords encodes the records of a MirrorPage.
func EncodeRecords(records []history.Record) []byte {
	b := binary.AppendUvarint(make([]byte, 0, 160*len(records)), uint64(len(records)))
	for i := range records {
		b = records[i].Append(append(b, records[i].ID[:]...))
	}
	return b
}

// DecodeRecords is the inverse of EncodeRecords. It rejects more than MaxPageRecords, and clears Purged.
func DecodeRecords(b []byte) ([]history.Record, error) {
	r := fields.NewReader(b)
	n := r.Uvarint()
	if n > uint64(min(MaxPageRecords, r.Len()/len(entry.ID{}))) {
		return nil, fmt.Errorf("%w: too many records (%d)", history.ErrCorrupt, n)
	}
	records := make([]history.Record, n)
	for i := range records {
		r.Copy(records[i].ID[:])
		records[i].Read(r)
		records[i].Purged = false
	}
	if !r.Done() {
		return nil, fmt.Errorf("%w: malformed records", history.ErrCorrupt)
	}
	return records, nil
}

func toWireMirror(c MirrorCmd) *wireMirror {
	w := &wireMirror{
		Purge:        *toWirePurge(PurgeCmd{Folder: c.Folder, Path: c.PurgedPath, Versions: c.Purged}),
		SetConflicts: c.SetConflicts, Refused: wire.PutFixed(c.Refused),
	}
	for _, p := range c.Pages {
		w.Pages = append(w.Pages, wirePage{
			Number: p.Number, More: p.More, Records: EncodeRecords(p.Records),
			After: uint64(p.After.Revision), AfterHash: wire.PutFixed(p.After.Hash),
			Cursor: uint64(p.Cursor.Revision), CursorHash: wire.PutFixed(p.Cursor.Hash),
			Author: wire.PutFixed(p.Author), AuthorName: p.AuthorName, Time: wire.Nanos(p.Time),
		})
	}
	for _, x := range c.Conflicts {
		w.Conflicts = append(w.Conflicts, wireMirrorConflict{
			wire.PutFixed(x.ID), wire.PutFixed(x.CopyID), uint8(x.Kind), wire.PutFixed(entry.ID(x.Base)),
		})
	}
	return w
}

func fromWireMirror(w *wireMirror) (MirrorCmd, error) {
	if len(w.Pages) > MaxMirrorPages || len(w.Conflicts) > MaxMirrorConflicts {
		return MirrorCmd{}, fmt.Errorf("%w: too many pages or conflicts", history.ErrCorrupt)
	}
	purge, err := fromWirePurge(&w.Purge)
	if err != nil {
		return MirrorCmd{}, err
	}
	c := MirrorCmd{Folder: purge.Folder, PurgedPath: purge.Path, Purged: purge.Versions, SetConflicts: w.SetConflicts}
	for _, p := range w.Pages {
		page, err := fromWirePage(p)
		if err != nil {
			return c, err
		}
		c.Pages = append(c.Pages, page)
	}
	for _, x := range w.Conflicts {
		winner, e1 := wire.GetFixed[entry.ID](x.ID)
		loser, e2 := wire.GetFixed[entry.ID](x.CopyID)
		base, e3 := wire.GetFixed[entry.ID](x.Base)
		if err := errors.Join(e1, e2, e3); err != nil {
			return c, err
		}
		c.Conflicts = append(c.Conflicts, MirrorConflict{
			ID: winner, CopyID: loser, Kind: ConflictKind(x.Kind), Base: entry.VersionID(base),
		})
	}
	c.Refused, err = wire.GetFixed[CommitID](w.Refused)
	return c, err
}

func fromWirePage(w wirePage) (MirrorPage, error) {
	after, e1 := wire.GetFixed[[8]byte](w.AfterHash)
	cursor, e2 := wire.GetFixed[[8]byte](w.CursorHash)
	author, e3 := wire.GetFixed[id.Node](w.Author)
	records, e4 := DecodeRecords(w.Records)
	return MirrorPage{
		Number: w.Number, More: w.More, Records: records,
		After: Base{id.Revision(w.After), after}, Cursor: Base{id.Revision(w.Cursor), cursor},
		Author: author, AuthorName: w.AuthorName, Time: wire.FromNanos(w.Time),
	}, errors.Join(e1, e2, e3, e4)
}
