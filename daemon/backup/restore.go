package backup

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
	"github.com/lockstep-sync/lockstep/daemon/backup/archive"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

// RestoreOptions configures Restore.
type RestoreOptions struct {
	Home string
	In   io.Reader // the archive
	// Name, Listen and Advertise override the node's name and addresses. Name and Listen
	// default to the values in the backup.
	Name, Listen, Advertise string
	// Token, if set, is an invite with which to join as an additional member.
	Token string
	// Alone asserts that all other members are gone, making this node the only one.
	Alone bool
	// Partial restores the intact parts of a corrupt archive.
	Partial bool
	// DryRun verifies the archive without writing anything.
	DryRun bool
	// Progress, if set, receives the total number of bytes read so far.
	Progress func(int64)
	// Resume performs the pending rejoin or recovery.
	Resume func(context.Context, home.Dir) error
}

// RestoreResult describes a backup and the node restored from it.
type RestoreResult struct {
	Made    time.Time        `json:"time"` // when the backup was created
	Node    string           `json:"node"`
	Home    string           `json:"home"`
	DryRun  bool             `json:"dry_run"`
	Folders []RestoredFolder `json:"folders"`
	Objects uint64           `json:"objects"`
	Bytes   int64            `json:"bytes"` // archive bytes read
	// Versions counts file versions, and Incomplete those with missing content. Names lists the
	// first few of the latter.
	Versions uint64   `json:"versions"`
	Lacking  uint64   `json:"lacking"`
	Names    []string `json:"lacking_names"`
	Damage   []string `json:"damage"` // the first few corrupt parts of the archive
	// Alone is true if the node is now the only member. Otherwise Members lists its peers.
	Alone   bool     `json:"alone"`
	Members []string `json:"members"`
}

// RestoredFolder describes a folder in the backup. Path is its former location. No files are
// written until the user adds the folder again.
type RestoredFolder struct {
	Name     string `json:"name"`
	Revision uint64 `json:"revision"`
	Files    int64  `json:"files"`
	Size     int64  `json:"bytes"`
	Path     string `json:"path,omitempty"`
}

// restoreJob holds the state of one Restore call.
type restoring struct {
	o    RestoreOptions
	home home.Dir
	info archive.Info
	end  archive.End
	out  RestoreResult
	to   takes
	way  *wayIn // nil until the node's key has been read
}

// sink receives the contents of an archive.
type takes interface {
	objects(ctx context.Context, records []byte) (int, error)
	piece(p archive.Piece) error
}

// Restore creates a node in an empty home directory from a backup. Unless o.Token is set, it
// refuses if the original node is still running. An interrupted restore starts over on the next
// call. The result is partly filled in even on error.
func Restore(ctx context.Context, o RestoreOptions) (RestoreResult, error) {
	r := &restoring{o: o, home: home.Dir(o.Home), out: RestoreResult{
		Home: o.Home, DryRun: o.DryRun, Folders: []RestoredFolder{}, Names: []string{}, Damage: []string{}, Members: []string{},
	}}
	do := r.build
	if o.DryRun {
		do = r.check
	}
	err := do(ctx)
	if _, said := errors.AsType[*control.Error](err); err != nil && !said {
		err = fmt.Errorf("restore backup: %w", err)
	}
	return r.out, err
}

// check verifies the archive without storing anything.
func (r *restoring) check(ctx context.Context) error {
	r.to = checked{}
	if err := r.parts(ctx); err != nil {
		return err
	}
	if len(r.out.Damage) > 0 {
		return control.Errorf(control.CodeProblems, "restore backup: the file is corrupt: %s", strings.Join(r.out.Damage, "; "))
	}
	r.out.Lacking, r.out.Names = r.end.Lacking, append(r.out.Names, r.end.Names...)
	return nil
}

type checked struct{}

func (checked) objects(_ context.Context, b []byte) (int, error) { return chunks.CheckRecords(b) }

func (checked) piece(archive.Piece) error { return nil }

// readArchive passes every intact frame to the sink and records the corrupt ones.
func (r *restoring) parts(ctx context.Context) error {
	in, err := archive.NewReader(r.o.In)
	if in == nil {
		return err
	}
	for {
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, archive.ErrDamaged), errors.Is(err, chunks.ErrCorrupt), errors.Is(err, archive.ErrCutOff):
			r.damage(err)
		case err != nil:
			return err
		}
		if errors.Is(err, archive.ErrCutOff) {
			return nil
		}
		var p archive.Part
		if p, err = in.Next(); err == nil {
			err = r.part(ctx, p)
		}
		r.out.Bytes = in.Offset()
		if r.o.Progress != nil {
			r.o.Progress(r.out.Bytes)
		}
	}
}

func (r *restoring) part(ctx context.Context, p archive.Part) error {
	switch p.Kind {
	case archive.KindInfo:
		return r.describe(p.Payload)
	case archive.KindObjects:
		n, err := r.to.objects(ctx, p.Payload)
		r.out.Objects += uint64(n)
		return err
	case archive.KindFile:
		piece, err := archive.ParsePiece(p.Payload)
		if err == nil {
			err = r.to.piece(piece)
		}
		if err == nil && piece.Name == backupKey && !r.o.DryRun && r.way == nil {
			return r.findWay(ctx) // fail early, since the rest may take hours to read
		}
		return err
	case archive.KindEnd:
		return json.Unmarshal(p.Payload, &r.end)
	}
	return nil // ignore frame kinds from newer releases
}

func (r *restoring) describe(payload []byte) error {
	if !r.info.Made.IsZero() {
		return nil // this is the second copy
	}
	if err := json.Unmarshal(payload, &r.info); err != nil {
		return fmt.Errorf("decode backup info: %w", err)
	}
	r.out.Made, r.out.Node = r.info.Made, r.info.Node.Name
	for _, f := range r.info.Folders {
		r.out.Folders = append(r.out.Folders, RestoredFolder{Name: f.Name, Revision: uint64(f.Revision), Files: f.Files, Size: f.Bytes, Path: f.Path})
	}
	return nil
}

// maxCorruption limits the corrupt parts that are listed.
const maxDamage = 5

func (r *restoring) damage(err error) {
	switch n := len(r.out.Damage); {
	case n < maxDamage:
		r.out.Damage = append(r.out.Damage, err.Error())
	case n == maxDamage:
		r.out.Damage = append(r.out.Damage, "and more")
	}
}

// build restores the archive into the home directory.
func (r *restoring) build(ctx context.Context) (err error) {
	if _, err := r.home.NewConfig(r.o.Name, r.o.Listen, r.o.Advertise); err != nil {
		return err
	}
	release, err := beginRestore(r.home)
	if err != nil {
		return err
	}
	defer release()
	done := false
	defer func() {
		if !done && r.o.Token == "" { // with a token, the next attempt needs the admitted key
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
		err = r.resumeMembership(ctx)
	}
	return err
}

// validate rejects an unusable archive, and an incomplete one unless Partial is set.
func (r *restoring) judge() error {
	if r.way == nil {
		return errors.New("the file is too corrupt to use: the node's identity is missing")
	}
	if r.out.Versions == 0 && r.way.remedy == cluster.Recover && len(r.out.Damage) > 0 {
		return fmt.Errorf("the file is too corrupt to use: the metadata is incomplete (%s)", strings.Join(r.out.Damage, "; "))
	}
	if r.o.Partial || len(r.out.Damage) == 0 && r.out.Lacking <= r.end.Lacking {
		return nil
	}
	what := cmp.Or(strings.Join(r.out.Damage, "; "), "objects are missing")
	return control.Errorf(control.CodeProblems, "restore backup: the file is incomplete (%s); of %d file versions, %d are intact", what, r.out.Versions, r.out.Versions-r.out.Lacking).
		WithHint("nothing was restored; try another copy of the file, or use --partial to restore the intact parts")
}
