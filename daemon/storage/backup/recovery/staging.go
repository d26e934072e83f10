package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	conf "github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// staging builds the node's stores in the restore directory.
type staging struct {
	job    *restoreJob
	fatal  func(error) // receives fatal store errors
	local  *local.DB
	chunks *chunks.Store
}

func (r *restoreJob) newStaging(fatal func(error)) (*staging, error) {
	s := &staging{job: r, fatal: fatal}
	for _, dir := range []string{s.path("identity"), s.path("local")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	settings, err := conf.Load(string(r.home))
	if err != nil {
		return nil, err
	}
	if s.local, err = local.Open(s.path("local"), local.Options{Fatal: fatal}); err != nil {
		return nil, err
	}
	s.chunks, err = chunks.Open(chunks.Options{Dir: s.path("packs"), KV: s.local.KV(), Reserve: settings.Reserve})
	if err != nil {
		return nil, errors.Join(err, s.local.Close())
	}
	return s, nil
}

func (s *staging) path(name string) string { return filepath.Join(s.job.home.RestoreDir(), name) }

func (s *staging) close() error { return errors.Join(s.chunks.Close(), s.local.Close()) }

// withMetadata creates the metadata store, fills it with load and passes a view of it to fn.
func (s *staging) withMetadata(load func(*store.Store) error, fn func(*meta.View) error) (err error) {
	st, err := store.Open(s.path("meta"), store.Options{Fatal: s.fatal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	if err := load(st); err != nil {
		return err
	}
	m, err := meta.NewStateMachine(st, nil)
	if err != nil {
		return err
	}
	v := m.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	return fn(v)
}

// checkVersions checks the content of every version.
func (s *staging) checkVersions(ctx context.Context, v *meta.View) error {
	return eachFolder(v, func(f meta.Folder, head meta.Commit) error {
		check := func(x meta.Version) error { return s.checkVersion(ctx, f, x) }
		return v.In(f.ID).Versions("", head.Revision, 1, check)
	})
}

// checkVersion counts x and records whether any of its content is missing.
func (s *staging) checkVersion(ctx context.Context, f meta.Folder, x meta.Version) error {
	files, complete := 0, true
	for _, e := range []entry.Entry{x.Entry, x.Lost} {
		if e.Kind != entry.File || x.Purged {
			continue
		}
		files++
		ok, err := s.has(ctx, workspace.FileOf(e.Content))
		if err != nil {
			return err
		}
		complete = complete && ok
	}
	if files > 0 {
		s.job.result.Versions++
	}
	if !complete {
		s.job.addIncomplete(f, x)
	}
	return context.Cause(ctx)
}

// addIncomplete counts a version that lacks content, and names the first few.
func (r *restoreJob) addIncomplete(f meta.Folder, x meta.Version) {
	r.result.Incomplete++
	if len(r.result.IncompleteNames) < maxLostNamed {
		r.result.IncompleteNames = append(r.result.IncompleteNames, r.versionName(f, x))
	}
}

// versionName formats x in the CLI's FOLDER:PATH@REV syntax. It hides the paths in a private folder.
func (r *restoreJob) versionName(f meta.Folder, x meta.Version) string {
	hasDirectory := slices.ContainsFunc(r.folders, func(p mappings.Pending) bool { return p.ID == f.ID })
	if f.Person() != "" && !hasDirectory {
		x.Path = api.PrivatePath
	}
	return fmt.Sprintf("%s:%s@%d", f.Name, x.Path, x.Revision)
}

func (s *staging) has(ctx context.Context, f chunks.File) (bool, error) {
	for p, err := range s.chunks.Assemble(ctx, f, nil) {
		if errors.Is(err, chunks.ErrMissing) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		if !p.Local {
			return false, nil
		}
	}
	return true, nil
}

// eachFolder calls fn for each folder that has not been destroyed.
func eachFolder(v *meta.View, fn func(f meta.Folder, head meta.Commit) error) error {
	all, err := v.Folders()
	if err != nil {
		return err
	}
	for _, f := range all {
		if f.Destroyed() {
			continue
		}
		head, err := v.In(f.ID).Head()
		if err == nil {
			err = fn(f, head)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
