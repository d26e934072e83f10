package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/backup"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

// RestoreOptions of RestoreBackup.
type RestoreOptions struct {
	Home string
	In   io.Reader // the backup
	// Name, Listen and Advertise are as in Init; empty: as the backup says.
	Name, Listen, Advertise string
	// Token: the node joins with it, under a key of its own.
	Token string
	// Alone: all other members are gone, and the node goes on without them.
	Alone bool
	// Partial takes what is whole of a damaged backup.
	Partial bool
	// DryRun reads and checks everything, and changes nothing.
	DryRun bool
	// Progress, if set, is told how many bytes were read.
	Progress func(int64)
}

// Restored says what RestoreBackup found, and how the node goes on.
type Restored struct {
	Made    time.Time        `json:"time"` // of the backup
	Node    string           `json:"node"`
	Home    string           `json:"home"`
	DryRun  bool             `json:"dry_run"`
	Folders []RestoredFolder `json:"folders"`
	Objects uint64           `json:"objects"`
	Bytes   int64            `json:"bytes"` // read
	// Versions of files, and those of them that are not whole; Names are the first.
	Versions uint64   `json:"versions"`
	Lacking  uint64   `json:"lacking"`
	Names    []string `json:"lacking_names"`
	Damage   []string `json:"damage"` // where the file is, the first few places
	// Alone: it is its cluster's only member. Else Members are those with which it goes on.
	Alone   bool     `json:"alone"`
	Members []string `json:"members"`
}

// RestoredFolder is a folder of the backup. Nothing is put on the disk before the folder is
// added on the node; Path is where it was.
type RestoredFolder struct {
	Name     string `json:"name"`
	Revision uint64 `json:"revision"`
	Files    int64  `json:"files"`
	Size     int64  `json:"bytes"`
	Path     string `json:"path,omitempty"`
}

// restoring is one restore under way. All is made below the home's restoring, and moved from
// there in the end; node.json, which makes the home a node's, comes last.
type restoring struct {
	o    RestoreOptions
	home home.Dir
	info backup.Info
	end  backup.End
	out  Restored
	to   takes
	way  *wayIn // nil before it is known
}

// takes is what becomes of the parts: they are kept, or only checked.
type takes interface {
	objects(ctx context.Context, records []byte) (int, error)
	piece(p backup.Piece) error
}

// RestoreBackup makes a node in an empty home out of a backup. Run then runs it. Raft's own
// state is never restored: with others of the cluster the node takes up its membership under
// a new key, as one whose home is old does, and gets from them what is newer. An attempt that
// was cut short is begun anew by the next one.
func RestoreBackup(ctx context.Context, o RestoreOptions) (Restored, error) {
	r := &restoring{o: o, home: home.Dir(o.Home), out: Restored{
		Home: o.Home, DryRun: o.DryRun, Folders: []RestoredFolder{}, Names: []string{}, Damage: []string{}, Members: []string{},
	}}
	do := r.build
	if o.DryRun {
		do = r.check
	}
	err := do(ctx)
	if _, said := errors.AsType[*control.Error](err); err != nil && !said {
		err = fmt.Errorf("restore the backup: %w", err)
	}
	return r.out, err
}

// check reads everything and keeps nothing.
func (r *restoring) check(ctx context.Context) error {
	r.to = checked{}
	if err := r.parts(ctx); err != nil {
		return err
	}
	if len(r.out.Damage) > 0 {
		return control.Errorf(control.CodeProblems, "restore the backup: the file is damaged: %s", strings.Join(r.out.Damage, "; "))
	}
	r.out.Lacking, r.out.Names = r.end.Lacking, append(r.out.Names, r.end.Names...)
	return nil
}

type checked struct{}

func (checked) objects(_ context.Context, b []byte) (int, error) { return chunks.CheckRecords(b) }
func (checked) piece(backup.Piece) error                         { return nil }

// parts reads the whole file and hands out what is sound of it.
func (r *restoring) parts(ctx context.Context) error {
	in, err := backup.NewReader(r.o.In)
	if in == nil {
		return err
	}
	for {
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, backup.ErrDamaged), errors.Is(err, chunks.ErrCorrupt), errors.Is(err, backup.ErrCutOff):
			r.damage(err)
		case err != nil:
			return err
		}
		if errors.Is(err, backup.ErrCutOff) {
			return nil
		}
		var p backup.Part
		if p, err = in.Next(); err == nil {
			err = r.part(ctx, p)
		}
		r.out.Bytes = in.Offset()
		if r.o.Progress != nil {
			r.o.Progress(r.out.Bytes)
		}
	}
}

func (r *restoring) part(ctx context.Context, p backup.Part) error {
	switch p.Kind {
	case backup.KindInfo:
		return r.describe(p.Payload)
	case backup.KindObjects:
		n, err := r.to.objects(ctx, p.Payload)
		r.out.Objects += uint64(n)
		return err
	case backup.KindFile:
		piece, err := backup.ParsePiece(p.Payload)
		if err == nil {
			err = r.to.piece(piece)
		}
		if err == nil && piece.Name == backupKey && !r.o.DryRun && r.way == nil {
			return r.findWay(ctx) // before hours of reading
		}
		return err
	case backup.KindEnd:
		return json.Unmarshal(p.Payload, &r.end)
	}
	return nil // what a later version adds
}

func (r *restoring) describe(payload []byte) error {
	if !r.info.Made.IsZero() {
		return nil // the second time
	}
	if err := json.Unmarshal(payload, &r.info); err != nil {
		return fmt.Errorf("read what the backup is of: %w", err)
	}
	r.out.Made, r.out.Node = r.info.Made, r.info.Node.Name
	for _, f := range r.info.Folders {
		r.out.Folders = append(r.out.Folders, RestoredFolder{Name: f.Name, Revision: uint64(f.Revision), Files: f.Files, Size: f.Bytes, Path: f.Path})
	}
	return nil
}

// maxDamage bounds the damaged places that are named.
const maxDamage = 5

func (r *restoring) damage(err error) {
	switch n := len(r.out.Damage); {
	case n < maxDamage:
		r.out.Damage = append(r.out.Damage, err.Error())
	case n == maxDamage:
		r.out.Damage = append(r.out.Damage, "and more")
	}
}

// build makes the home.
func (r *restoring) build(ctx context.Context) (err error) {
	if _, err := r.home.NewConfig(r.o.Name, r.o.Listen, r.o.Advertise); err != nil {
		return err // what the user gave cannot be right
	}
	release, err := beginRestore(r.home)
	if err != nil {
		return err
	}
	defer release()
	done := false
	defer func() {
		if !done && r.o.Token == "" { // nothing is left of what failed; a key that has joined is
			err = errors.Join(err, r.home.ClearRestore())
		}
	}()
	err = r.home.Guard(func(stop func(error)) error {
		b, err := r.newRebuilt(stop)
		if err != nil {
			return err
		}
		r.to = b
		if err = r.parts(ctx); err == nil {
			err = b.finish(ctx)
		}
		return errors.Join(err, b.close())
	})
	if err == nil {
		err = r.judge()
	}
	if err == nil {
		err = r.settle()
	}
	if done = err == nil; done && (r.way.reached || r.way.remedy == cluster.Recover) {
		err = mendRestored(r.home, ctx)
	}
	return err
}

// judge refuses a backup that is damaged, unless what is whole of it is wanted.
func (r *restoring) judge() error {
	if r.way == nil {
		return errors.New("the file is too damaged: it does not say of which node it is")
	}
	if r.out.Versions == 0 && r.way.remedy == cluster.Recover && len(r.out.Damage) > 0 {
		return fmt.Errorf("the file is too damaged: its metadata is not whole (%s)", strings.Join(r.out.Damage, "; "))
	}
	if r.o.Partial || len(r.out.Damage) == 0 && r.out.Lacking <= r.end.Lacking {
		return nil
	}
	what := cmp.Or(strings.Join(r.out.Damage, "; "), "objects are missing")
	return control.Errorf(control.CodeProblems, "restore the backup: the file is not whole (%s); of %d versions of files %d are", what, r.out.Versions, r.out.Versions-r.out.Lacking).
		WithHint("nothing was restored: try another copy of the file, or take what is whole with --partial")
}
