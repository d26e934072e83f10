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
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/archive"
	"github.com/lockstep-sync/lockstep/internal/level"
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
}

// RestoreResult describes a backup and the node restored from it.
type RestoreResult struct {
	Created time.Time        `json:"time"` // when the backup was created
	Node    string           `json:"node"`
	Home    string           `json:"home"`
	DryRun  bool             `json:"dry_run"`
	Folders []RestoredFolder `json:"folders"`
	Objects uint64           `json:"objects"`
	Bytes   int64            `json:"bytes"` // archive bytes read
	// Versions counts file versions, and Incomplete those with missing content. IncompleteNames lists the
	// first few of the latter.
	Versions        uint64   `json:"versions"`
	Incomplete      uint64   `json:"incomplete"`
	IncompleteNames []string `json:"incomplete_names"`
	Corruption      []string `json:"corruption"` // the first few corrupt parts of the archive
	// Outdated means that Recover fell back to an older snapshot, because a newer one is corrupt.
	Outdated bool `json:"outdated,omitempty"`
	// SoleMember is true if the node is now the only member. Otherwise Members lists its peers.
	SoleMember bool     `json:"sole_member"`
	Members    []string `json:"members"`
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
type restoreJob struct {
	opts       RestoreOptions
	home       home.Dir
	info       archive.Info
	trailer    archive.Trailer
	result     RestoreResult
	maxNamed   int // limits result.Names
	sink       sink
	membership *membership // nil until the node's key has been read
}

func newRestoreJob(o RestoreOptions) *restoreJob {
	return &restoreJob{opts: o, home: home.Dir(o.Home), maxNamed: maxNamed, result: RestoreResult{
		Home: o.Home, DryRun: o.DryRun, Folders: []RestoredFolder{}, IncompleteNames: []string{}, Corruption: []string{}, Members: []string{},
	}}
}

// sink receives the contents of an archive.
type sink interface {
	objects(ctx context.Context, records []byte) (int, error)
	piece(p archive.Piece) error
}

// Restore creates a node in an empty home directory from a backup. Unless o.Token is set, it
// refuses if the original node is still running. An interrupted restore starts over on the next
// call. The result is partly filled in even on error.
func Restore(ctx context.Context, o RestoreOptions) (RestoreResult, error) {
	r := newRestoreJob(o)
	var err error
	if o.DryRun {
		err = r.check(ctx)
	} else {
		err = r.build(ctx, r.stageArchive)
	}
	if err != nil {
		err = fmt.Errorf("restore backup: %w", err)
	}
	return r.result, err
}

// check verifies the archive without storing anything.
func (r *restoreJob) check(ctx context.Context) error {
	r.sink = verifySink{}
	if err := r.readArchive(ctx); err != nil {
		return err
	}
	if len(r.result.Corruption) > 0 {
		return reason.Errorf(reason.BackupCorrupt, "the file is corrupt: %s", strings.Join(r.result.Corruption, "; "))
	}
	r.result.Incomplete = r.trailer.Incomplete
	r.result.IncompleteNames = append(r.result.IncompleteNames, r.trailer.Names...)
	return nil
}

type verifySink struct{}

func (verifySink) objects(_ context.Context, b []byte) (int, error) { return chunks.CheckRecords(b) }

func (verifySink) piece(archive.Piece) error { return nil }

// readArchive passes every intact frame to the sink and records the corrupt ones.
func (r *restoreJob) readArchive(ctx context.Context) error {
	in, err := archive.NewReader(r.opts.In)
	if in == nil {
		return err
	}
	for {
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, archive.ErrCorrupt), errors.Is(err, chunks.ErrCorrupt), errors.Is(err, archive.ErrTruncated):
			r.noteCorruption(err)
		case err != nil:
			return err
		}
		if errors.Is(err, archive.ErrTruncated) {
			return nil
		}
		var p archive.Part
		if p, err = in.Next(); err == nil {
			err = r.handleFrame(ctx, p)
		}
		r.result.Bytes = in.Offset()
		if r.opts.Progress != nil {
			r.opts.Progress(r.result.Bytes)
		}
	}
}

func (r *restoreJob) handleFrame(ctx context.Context, p archive.Part) error {
	switch p.Kind {
	case archive.KindInfo:
		return r.readInfo(p.Payload)
	case archive.KindObjects:
		n, err := r.sink.objects(ctx, p.Payload)
		r.result.Objects += uint64(n)
		return err
	case archive.KindFile:
		piece, err := archive.ParsePiece(p.Payload)
		if err == nil {
			err = r.sink.piece(piece)
		}
		if err == nil && piece.Name == backupKey && !r.opts.DryRun && r.membership == nil {
			return r.planMembership(ctx) // fail early, since the rest may take hours to read
		}
		return err
	case archive.KindTrailer:
		if err := json.Unmarshal(p.Payload, &r.trailer); err != nil {
			return fmt.Errorf("decode the backup's trailer: %w", err)
		}
	}
	return nil // ignore frame kinds from newer releases
}

func (r *restoreJob) readInfo(payload []byte) error {
	if !r.info.Created.IsZero() {
		return nil // this is the second copy
	}
	if err := json.Unmarshal(payload, &r.info); err != nil {
		return fmt.Errorf("decode backup info: %w", err)
	}
	if r.info.Level > level.Max() {
		return fmt.Errorf("%w %d; upgrade Lockstep to read this file", archive.ErrVersion, r.info.Level)
	}
	r.result.Created = r.info.Created
	r.result.Node = r.info.Node.Name
	for _, f := range r.info.Folders {
		r.result.Folders = append(r.result.Folders, RestoredFolder{Name: f.Name, Revision: uint64(f.Revision), Files: f.Files, Size: f.Bytes, Path: f.Path})
	}
	return nil
}

// maxCorruption limits the corrupt parts that are listed.
const maxCorruption = 5

func (r *restoreJob) noteCorruption(err error) {
	switch n := len(r.result.Corruption); {
	case n < maxCorruption:
		r.result.Corruption = append(r.result.Corruption, err.Error())
	case n == maxCorruption:
		r.result.Corruption = append(r.result.Corruption, "and more")
	}
}

// stageArchive fills the stores from the archive.
func (r *restoreJob) stageArchive(ctx context.Context, s *staging) error {
	r.sink = s
	if err := r.readArchive(ctx); err != nil {
		return err
	}
	if err := s.finish(ctx); err != nil {
		return err
	}
	return r.validate()
}

// build creates the node. stage fills its stores, and sets r.info and r.membership.
func (r *restoreJob) build(ctx context.Context, stage func(context.Context, *staging) error) (err error) {
	if _, err := r.home.NewConfig(r.opts.Name, r.opts.Listen, r.opts.Advertise); err != nil {
		return err
	}
	release, err := startRestore(r.home)
	if err != nil {
		return err
	}
	defer release()
	done := false
	defer func() {
		if !done && r.opts.Token == "" { // with a token, the next attempt needs the admitted key
			err = errors.Join(err, clearRestore(r.home))
		}
	}()
	err = diskguard.Run(r.home, func(fatal func(error)) error {
		b, err := r.newStaging(fatal)
		if err != nil {
			return err
		}
		if err := stage(ctx, b); err != nil {
			_ = b.close() // The staged stores are discarded.
			return err
		}
		return b.close()
	})
	if err != nil {
		return err
	}
	if err := r.install(); err != nil {
		return err
	}
	done = true
	if r.membership.reached || r.membership.remedy == cluster.Recover {
		return r.resumeMembership(ctx)
	}
	return nil
}

// validate rejects an unusable archive, and an incomplete one unless Partial is set.
func (r *restoreJob) validate() error {
	if r.membership == nil {
		return errors.New("the file is too corrupt to use: the machine's identity is missing")
	}
	if r.result.Versions == 0 && r.membership.remedy == cluster.Recover && len(r.result.Corruption) > 0 {
		return fmt.Errorf("the file is too corrupt to use: the metadata is incomplete (%s)", strings.Join(r.result.Corruption, "; "))
	}
	intact := len(r.result.Corruption) == 0 && r.result.Incomplete <= r.trailer.Incomplete
	if intact || r.opts.Partial {
		return nil
	}
	detail := cmp.Or(strings.Join(r.result.Corruption, "; "), "objects are missing")
	return reason.Errorf(reason.BackupIncomplete, "the file is incomplete (%s); of %d file versions, %d are intact", detail, r.result.Versions, r.result.Versions-r.result.Incomplete)
}
