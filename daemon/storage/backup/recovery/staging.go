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
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// staging builds the node's stores. Those that take long to fill are in the download directory, which outlives a failed
// attempt. The others are in the restore directory.
type staging struct {
	job    *restoreJob
	fatal  func(error) // receives fatal store errors
	local  *local.DB
	chunks *chunks.Store
	repo   *repository.Repository // set by restoreJob.stage
}

func (r *restoreJob) newStaging(fatal func(error)) (*staging, error) {
	s := &staging{job: r, fatal: fatal}
	if err := os.MkdirAll(s.path("identity"), 0o700); err != nil {
		return nil, err
	}
	if err := s.openDownloads(); err == nil {
		return s, nil
	}
	// What an earlier attempt has left may be damaged. If the cause is another one, it occurs again.
	if err := clearDownloads(r.home); err != nil {
		return nil, err
	}
	return s, s.openDownloads()
}

func (s *staging) openDownloads() error {
	dir := s.job.home.DownloadDir()
	if err := os.MkdirAll(filepath.Join(dir, "local"), 0o700); err != nil {
		return err
	}
	settings, err := conf.Load(string(s.job.home))
	if err != nil {
		return err
	}
	if s.local, err = local.Open(filepath.Join(dir, "local"), local.Options{Fatal: s.fatal}); err != nil {
		return err
	}
	s.chunks, err = chunks.Open(chunks.Options{Dir: filepath.Join(dir, "packs"), KV: s.local.KV(), Reserve: settings.Reserve})
	if err != nil {
		return errors.Join(err, s.local.Close())
	}
	return nil
}

func (s *staging) path(name string) string { return filepath.Join(s.job.home.RestoreDir(), name) }

// newIdentity creates and saves the key of the new node.
func (s *staging) newIdentity() (*transport.Identity, error) {
	ident, err := transport.NewIdentity()
	if err != nil {
		return nil, err
	}
	return ident, transport.SaveIdentity(s.path("identity"), ident)
}

// indexDir returns the directory for the index of a backup's packs. The next attempt may use another backup, even one
// at the same path, so the name also depends on the key.
func (s *staging) indexDir(c backup.Config) string {
	which := id.Sum(fmt.Appendf(nil, "%q %q %q", c.URL, c.Endpoint, c.Key))
	return filepath.Join(s.job.home.DownloadDir(), "index-"+which.Short())
}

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
	has := s.has
	if s.job.staysInBackup[f.ID] {
		has = s.backupHas
	}
	files, complete := 0, true
	for _, e := range []entry.Entry{x.Entry, x.Lost} {
		if e.Kind != entry.File || x.Purged {
			continue
		}
		files++
		ok, err := has(ctx, workspace.FileOf(e.Content))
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

// backupHas goes by the tables of contents of the backup's packs, and downloads nothing.
func (s *staging) backupHas(ctx context.Context, f chunks.File) (bool, error) {
	err := s.repo.Walk(ctx, f, func(o repository.Object, _ int) error {
		has, err := s.repo.Has(o)
		if err == nil && !has {
			return chunks.ErrMissing
		}
		return err
	})
	if errors.Is(err, chunks.ErrMissing) {
		return false, nil
	}
	return err == nil, err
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
