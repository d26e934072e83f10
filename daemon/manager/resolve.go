package manager

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/shell"
	"github.com/lockstep-sync/lockstep/meta"
)

// ByName returns the cluster's folder with the given name, or an API error.
func (r *Registry) ByName(name string) (meta.Folder, error) {
	rec, ok, err := r.lookup(name)
	if err == nil && !ok {
		if err := r.checkNotPending(name, ""); err != nil {
			return rec, err
		}
		err = reason.Errorf(reason.UnknownFolder(), "there is no folder %q", name)
	}
	return rec, err
}

// lookup finds a folder by name. Before reporting it missing, it waits up to replayTimeout for
// log replay.
func (r *Registry) lookup(name string) (rec meta.Folder, ok bool, err error) {
	for range 2 {
		v := r.machine.View()
		rec, ok, err = v.FolderByName(name)
		err = errors.Join(err, v.Close())
		if ok || err != nil {
			return rec, ok, err
		}
		ctx, cancel := context.WithTimeout(context.Background(), replayTimeout)
		cerr := r.WaitReplayed(ctx)
		cancel()
		if cerr != nil {
			return rec, false, nil
		}
	}
	return rec, false, nil
}

// WaitKnown waits a few seconds for the state machine to know all local folders, which it may
// not just after a crash.
func (r *Registry) WaitKnown(ctx context.Context) {
	v := r.machine.View()
	defer v.Close()
	for f := range r.Engines() {
		if _, ok, err := v.Folder(f); ok || err != nil {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, replayTimeout)
		defer cancel()
		_ = r.WaitReplayed(ctx) // on timeout, callers show what is known
		return
	}
}

// replayTimeout limits how long a lookup waits for log replay. It is longer than an election.
const replayTimeout = 8 * time.Second

// Resolve returns the folder and path that t refers to. The engine is nil if the folder is not
// synced on this node.
func (r *Registry) Resolve(t api.Target) (meta.Folder, *folder.Engine, id.Path, error) {
	if t.Checkpoint != "" {
		return meta.Folder{}, nil, "", api.Usagef("this operation cannot use a checkpoint")
	}
	if t.Entry != "" {
		return meta.Folder{}, nil, "", api.ErrEntryNotAccepted()
	}
	if t.Folder != "" {
		rec, ok, err := r.lookup(t.Folder)
		if err != nil {
			return rec, nil, "", err
		}
		if ok {
			p, err := ParseRelative(string(t.Rel))
			return rec, r.Engine(rec.ID), p, err
		}
		if err := r.checkNotPending(t.Folder, ""); err != nil {
			return rec, nil, "", err
		}
		if t.Local == "" {
			return rec, nil, "", reason.Errorf(reason.UnknownFolder(), "there is no folder %q", t.Folder).
				WithActions(action.TerminalAdvice("for a file of that name, write `" + shell.Quote("./"+t.Folder+":"+string(t.Rel)) + "`"))
		}
	}
	f, e, p, err := r.localTarget(string(t.Local))
	if err != nil && t.Folder != "" && errors.Is(err, errNotInFolder) {
		err = reason.Errorf(reason.UnknownFolder(), "there is no folder %q, and %s is not in a synced folder", t.Folder, string(t.Local))
	}
	return f, e, p, err
}

var errNotInFolder = errors.New("is not in a synced folder")

func (r *Registry) localTarget(path string) (meta.Folder, *folder.Engine, id.Path, error) {
	for _, p := range []string{path, resolveParent(path)} {
		for f, e := range r.Engines() {
			if !within(p, e.Root()) {
				continue
			}
			v := r.machine.View()
			defer v.Close()
			rec, _, err := v.Folder(f)
			if err != nil {
				return rec, nil, "", err
			}
			q, err := relativeTo(e.Root(), p)
			return rec, e, q, err
		}
	}
	if err := r.checkNotPending("", path); err != nil {
		return meta.Folder{}, nil, "", err
	}
	return meta.Folder{}, nil, "", reason.Errorf(reason.UnknownFolder(), "%s %w", path, errNotInFolder)
}

// PathIn returns the path that the absolute path has within the folder at root. It reports false if
// path is outside root, or root is empty.
func PathIn(root, path string) (id.Path, bool, error) {
	for _, p := range []string{path, resolveParent(path)} {
		if root != "" && within(p, root) {
			rel, err := relativeTo(root, p)
			return rel, true, err
		}
	}
	return "", false, nil
}

// relativeTo converts an absolute path that is within root.
func relativeTo(root, path string) (id.Path, error) {
	rel, err := filepath.Rel(root, path)
	if err != nil {
		return "", err
	}
	if rel == "." {
		return "", nil
	}
	return ParseRelative(filepath.ToSlash(rel))
}

// resolveParent resolves symlinks in the parent of path. The last element may be deleted, or be
// the symlink that the user means.
func resolveParent(path string) string {
	dir, err := filepath.EvalSymlinks(filepath.Dir(path))
	if err != nil {
		return path
	}
	return filepath.Join(dir, filepath.Base(path))
}

// ParseRelative parses a path relative to a folder root. The root itself is "".
func ParseRelative(rel string) (id.Path, error) {
	rel = strings.Trim(rel, "/")
	if rel == "" {
		return "", nil
	}
	p, err := id.ParsePath(rel)
	if err != nil {
		return "", api.Usagef("%w", err)
	}
	return p, nil
}

// Name returns a folder's name, or its ID if the name is unknown.
func (r *Registry) Name(f id.Folder) string {
	v := r.machine.View()
	defer v.Close()
	rec, ok, err := v.Folder(f)
	if err != nil || !ok {
		return f.String()
	}
	return rec.Name
}
