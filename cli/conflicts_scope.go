package cli

import (
	"context"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// conflictScope is the place whose conflicts are listed. The zero value stands for all folders.
type conflictScope struct {
	folder string
	path   string // within the folder; empty for all of it
}

// scopeOfConflicts returns the place that a PATH argument names.
func scopeOfConflicts(ctx context.Context, env *environment, svc api.Service, arg string) (conflictScope, error) {
	t, err := env.targetOfAnyVersion(arg)
	if err != nil {
		return conflictScope{}, err
	}
	isBareName := t.Folder != "" && t.Local != "" // It names a folder if it can, and otherwise a local path.
	isFolderName := isBareName && env.mayBeFolder(t.Folder)
	if t.Local == "" || isFolderName {
		return conflictScope{folder: t.Folder, path: string(t.Rel)}, nil
	}
	// The daemon knows which folder or accepted share holds a local path.
	located, err := api.OpWhy.Call(ctx, svc, api.WhyRequest{Target: t})
	if err != nil {
		return conflictScope{}, err
	}
	path, err := api.DecodePath(located.Path, located.PathB64)
	return conflictScope{folder: located.Folder, path: path}, err
}

// contains reports whether a path of the scope's folder, in the two forms of api.EncodePath, is within the scope.
func (s conflictScope) contains(text, b64 string) bool {
	path, err := api.DecodePath(text, b64)
	if err != nil {
		return true // Never hide a conflict.
	}
	return s.path == "" || path == s.path || strings.HasPrefix(path, s.path+"/")
}

// list emits the conflicts whose file or copy is within the scope. With all, it includes resolved ones.
func (s conflictScope) list(ctx context.Context, svc api.Service, all bool, emit func(api.Conflict) error) error {
	found := false
	err := api.OpConflicts.Call(ctx, svc, api.ConflictsRequest{Folder: s.folder, All: all}, func(c api.Conflict) error {
		if !s.contains(c.Path, c.PathB64) && !s.contains(c.CopyPath, c.CopyPathB64) {
			return nil
		}
		found = true
		return emit(c)
	})
	if err != nil || found || s.path == "" {
		return err
	}
	// Fail as `log` does for a path without history. Otherwise a typing mistake would get the answer "no conflicts".
	r := api.LogRequest{Target: api.Target{Folder: s.folder, Rel: api.RawPath(s.path)}, Limit: 1}
	_, err = api.OpLog.Call(ctx, svc, r, func(api.LogEntry) error { return nil })
	return err
}
