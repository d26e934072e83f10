package meta

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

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
	Records    []byte `codec:"r"` // see encodeRecords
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

func encodeRecords(records []history.Record) []byte {
	b := binary.AppendUvarint(make([]byte, 0, 160*len(records)), uint64(len(records)))
	for i := range records {
		b = records[i].Append(append(b, records[i].ID[:]...))
	}
	return b
}

func decodeRecords(b []byte) ([]history.Record, error) {
	r := fields.NewReader(b)
	n := r.Uvarint()
	if n > uint64(min(MaxPageRecords, r.Len()/len(entry.ID{}))) {
		return nil, fmt.Errorf("%w: too many records (%d)", ErrCorrupt, n)
	}
	records := make([]history.Record, n)
	for i := range records {
		r.Copy(records[i].ID[:])
		records[i].Read(r)
		records[i].Purged = false
	}
	if !r.Done() {
		return nil, fmt.Errorf("%w: malformed records", ErrCorrupt)
	}
	return records, nil
}

func toWireMirror(c MirrorCmd) *wireMirror {
	w := &wireMirror{
		Purge:        *toWirePurge(PurgeCmd{Folder: c.Folder, Path: c.PurgedPath, Versions: c.Purged}),
		SetConflicts: c.SetConflicts, Refused: putFixed(c.Refused),
	}
	for _, p := range c.Pages {
		w.Pages = append(w.Pages, wirePage{
			Number: p.Number, More: p.More, Records: encodeRecords(p.Records),
			After: uint64(p.After.Revision), AfterHash: putFixed(p.After.Hash),
			Cursor: uint64(p.Cursor.Revision), CursorHash: putFixed(p.Cursor.Hash),
			Author: putFixed(p.Author), AuthorName: p.AuthorName, Time: nanos(p.Time),
		})
	}
	for _, x := range c.Conflicts {
		w.Conflicts = append(w.Conflicts, wireMirrorConflict{putFixed(x.ID), putFixed(x.CopyID), uint8(x.Kind), putFixed(entry.ID(x.Base))})
	}
	return w
}

func fromWireMirror(w *wireMirror) (MirrorCmd, error) {
	if len(w.Pages) > MaxMirrorPages || len(w.Conflicts) > MaxMirrorConflicts {
		return MirrorCmd{}, fmt.Errorf("%w: too many pages or conflicts", ErrCorrupt)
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
		winner, e1 := getFixed[entry.ID](x.ID)
		loser, e2 := getFixed[entry.ID](x.CopyID)
		base, e3 := getFixed[entry.ID](x.Base)
		if err := errors.Join(e1, e2, e3); err != nil {
			return c, err
		}
		c.Conflicts = append(c.Conflicts, MirrorConflict{ID: winner, CopyID: loser, Kind: ConflictKind(x.Kind), Base: entry.VersionID(base)})
	}
	c.Refused, err = getFixed[CommitID](w.Refused)
	return c, err
}

func fromWirePage(w wirePage) (MirrorPage, error) {
	after, e1 := getFixed[[8]byte](w.AfterHash)
	cursor, e2 := getFixed[[8]byte](w.CursorHash)
	author, e3 := getFixed[id.Node](w.Author)
	records, e4 := decodeRecords(w.Records)
	return MirrorPage{
		Number: w.Number, More: w.More, Records: records,
		After: Base{id.Revision(w.After), after}, Cursor: Base{id.Revision(w.Cursor), cursor},
		Author: author, AuthorName: w.AuthorName, Time: fromNanos(w.Time),
	}, errors.Join(e1, e2, e3, e4)
}
