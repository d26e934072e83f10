package liveset

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Exemptions lists the folders whose history need not be stored in full.
type Exemptions map[id.Folder]Exemption

// Exemption describes which of a folder's content may be collected.
type Exemption struct {
	// EvictFrom, if set, is this node's ID, and allows an eviction. Unless the node is a keeper of the folder, the
	// chunks of the versions that enough keepers hold are then left unmarked.
	EvictFrom id.Node
	// Keep lists content that is marked even if EvictFrom would exempt it, such as the copies kept for undo.
	Keep []chunks.File
	// Freed has the versions that the user wants off this node. They are evicted if even one other keeper holds
	// them.
	Freed map[meta.VersionKey]bool
	// Drop lists revisions to treat as already pruned, for a dry run.
	Drop []command.RevisionRange
	// Removed exempts the folder's entire history.
	Removed bool
}

func (e Exemptions) coverage(v *meta.View, f id.Folder) workspace.Coverage {
	if e[f].EvictFrom.IsZero() {
		return workspace.Coverage{}
	}
	return workspace.CoverageOf(v, f, e[f].EvictFrom)
}

// Mark marks the content referenced by the proposal queue, the local file records and the
// history, except as listed in exempt.
//
// The queue is read first, so a proposal that commits during the scan is found in the history.
// The caller must ensure that the history is complete.
func Mark(ctx context.Context, live *chunks.Marker, l *local.DB, m *meta.StateMachine, exempt Exemptions) error {
	if err := markQueue(ctx, live, l, m); err != nil {
		return fmt.Errorf("scan proposal queue: %w", err)
	}
	if err := markRecords(ctx, live, l, m, exempt); err != nil {
		return fmt.Errorf("scan local file records: %w", err)
	}
	for _, e := range exempt {
		for _, file := range e.Keep {
			if err := ignoreMissing(live.File(ctx, file)); err != nil {
				return fmt.Errorf("scan cached files: %w", err)
			}
		}
	}
	return MarkHistory(ctx, live, m, exempt)
}

// MarkHistory marks the content of every version of every folder, including removed folders,
// except as listed in exempt.
func MarkHistory(ctx context.Context, live *chunks.Marker, m *meta.StateMachine, exempt Exemptions) (err error) {
	v := m.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	drop := map[id.Folder][]command.RevisionRange{}
	coverage := map[id.Folder]workspace.Coverage{}
	for f, e := range exempt {
		coverage[f] = exempt.coverage(v, f)
		if len(e.Drop) > 0 {
			drop[f] = e.Drop
		}
	}
	err = v.ContentsAfterPrune(drop, func(f id.Folder, x meta.Version) error {
		if exempt[f].Removed {
			return nil
		}
		e := x.Entry
		if x.Lost.Kind == entry.File {
			e = x.Lost
		}
		position := meta.Position{Revision: x.Revision, ID: x.ID}
		freed := exempt[f].Freed[meta.VersionKey{Position: position, Hash: e.Hash}] && coverage[f].HeldElsewhere(position)
		evictable := freed || coverage[f].Covers(position)
		if e.Kind == entry.File && evictable {
			if err := ctx.Err(); err != nil {
				return err
			}
			return ignoreMissing(live.Manifest(ctx, workspace.FileOf(e.Content)))
		}
		return markEntry(ctx, live, e)
	})
	if err != nil {
		return fmt.Errorf("scan history: %w", err)
	}
	return nil
}

// markEntry marks the content of e. Missing content is not an error, because a node that joins
// late never receives old versions. If a manifest was lost to corruption, the store itself
// aborts the collection after marking.
func markEntry(ctx context.Context, live *chunks.Marker, e entry.Entry) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if e.Kind != entry.File {
		return nil
	}
	return ignoreMissing(live.File(ctx, workspace.FileOf(e.Content)))
}

func ignoreMissing(err error) error {
	if errors.Is(err, chunks.ErrMissing) {
		return nil
	}
	return err
}

// markQueue marks the content of the queued proposals that are not yet in the local history. It skips a commit that
// another member has already proposed on this node's behalf. Such a commit can stay queued for a long time, and
// would otherwise keep its content on disk after a purge.
func markQueue(ctx context.Context, live *chunks.Marker, l *local.DB, m *meta.StateMachine) error {
	v := m.View()
	defer v.Close()
	lanes, err := l.Lanes()
	if err != nil {
		return err
	}
	for _, lane := range lanes {
		err := l.Queue(lane, 0, func(it local.Item) error {
			body, err := command.UnmarshalBody(it.Body)
			if err != nil {
				return err
			}
			cmd, err := body.Command()
			if err != nil {
				return err
			}
			if known, err := isRepeat(v, cmd); err != nil || known {
				return err
			}
			return walkEntries(reflect.ValueOf(cmd), func(e entry.Entry) error { return markEntry(ctx, live, e) })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// isRepeat reports whether cmd is a commit that history already has, whoever proposed it.
func isRepeat(v *meta.View, cmd command.Command) (bool, error) {
	switch cmd := cmd.(type) {
	case command.CommitCmd:
		if cmd.Portable {
			return v.In(cmd.Folder).HasCommit(cmd.ID())
		}
	case command.GuestCommitCmd:
		share, _, err := v.Shares().Get(cmd.Share)
		if err != nil {
			return false, err
		}
		return v.Shares().HasGuestSave(share, cmd.Save)
	}
	return false, nil
}

// walkEntries calls fn for each entry.Entry in the command v. Of an entry.Change, it visits only the new entry. It
// uses reflection so that a new command type cannot be overlooked, which would get that command's content freed.
func walkEntries(v reflect.Value, fn func(entry.Entry) error) error {
	if !v.IsValid() {
		return nil
	}
	switch e := v.Interface().(type) {
	case entry.Entry:
		return fn(e)
	case entry.Change:
		return fn(e.New)
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			return walkEntries(v.Elem(), fn)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if !v.Type().Field(i).IsExported() {
				continue
			}
			if err := walkEntries(v.Field(i), fn); err != nil {
				return err
			}
		}
	case reflect.Slice, reflect.Array:
		switch v.Type().Elem().Kind() {
		case reflect.Struct, reflect.Pointer, reflect.Interface, reflect.Slice:
		default:
			return nil
		}
		for i := range v.Len() {
			if err := walkEntries(v.Index(i), fn); err != nil {
				return err
			}
		}
	}
	return nil
}

// markRecords marks the versions that the local file records list as being in the synced directories. Marking
// history is not enough, because a paused or lagging folder may still have a version that was pruned. The chunks of
// such a version are evicted only if the chunk index can find them in the file itself.
func markRecords(ctx context.Context, live *chunks.Marker, l *local.DB, m *meta.StateMachine, exempt Exemptions) error {
	v := m.View()
	defer v.Close()
	folders, err := l.Folders()
	if err != nil {
		return err
	}
	for _, f := range folders {
		coverage := exempt.coverage(v, f.ID)
		err := l.Below(f.ID, "", func(_ id.Path, r local.Row) error {
			if r.File != 0 && !r.Unpacked && coverage.CoversContent(r.ID, r.Hash) {
				return ignoreMissing(live.Manifest(ctx, workspace.FileOf(r.Content)))
			}
			return markEntry(ctx, live, r.Entry)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
