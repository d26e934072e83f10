package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	conf "github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/archive"
	"github.com/lockstep-sync/lockstep/daemon/storage/remote"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// staging is a sink that builds the node's stores in the restore directory.
type staging struct {
	job    *restoreJob
	fatal  func(error) // receives fatal store errors
	local  *local.DB
	chunks *chunks.Store
	files  map[string]*stagedFile
}

// stagedFile tracks which pieces of a state file have been written. The archive has two copies
// of each.
type stagedFile struct {
	size int64
	have map[int64]bool
}

func (r *restoreJob) newStaging(fatal func(error)) (*staging, error) {
	s := &staging{job: r, fatal: fatal, files: make(map[string]*stagedFile)}
	for _, dir := range []string{s.path("state"), s.path("identity"), s.path("local")} {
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

func (s *staging) objects(ctx context.Context, records []byte) (int, error) {
	return s.chunks.Import(ctx, records)
}

// maxStateFiles limits the number of state files. A 100 GB store has about 10,000.
const maxStateFiles = 1 << 20

// destination returns the path for a state file. The archive is untrusted, so unexpected names
// are rejected.
func (s *staging) destination(name string) (string, bool) {
	if name == backupKey {
		return s.path(name), true
	}
	base, ok := strings.CutPrefix(name, backupMeta)
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
	invalid := func(c rune) bool { return !strings.ContainsRune(allowed, c) }
	ok = ok && base != "" && base[0] != '.' && !strings.ContainsFunc(base, invalid)
	return filepath.Join(s.path("state"), base), ok
}

func (s *staging) piece(p archive.Piece) (err error) {
	path, ok := s.destination(p.Name)
	if !ok {
		return nil // possibly written by a newer release
	}
	f := s.files[p.Name]
	if f == nil {
		if len(s.files) == maxStateFiles {
			return errors.New("the backup has too many files")
		}
		f = &stagedFile{size: p.Size, have: make(map[int64]bool)}
		s.files[p.Name] = f
	}
	if f.have[p.Number()] || f.size != p.Size {
		return nil
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = out.WriteAt(p.Data, p.Offset)
	if err == nil && int64(len(f.have)) == archive.PieceCount(f.size)-1 {
		err = out.Sync()
	}
	f.have[p.Number()] = err == nil
	return errors.Join(err, out.Close())
}

// complete reports whether there are metadata files and no file lacks a piece.
func (s *staging) complete() bool {
	n := 0
	for name, f := range s.files {
		if int64(len(f.have)) < archive.PieceCount(f.size) {
			return false
		}
		if strings.HasPrefix(name, backupMeta) {
			n++
		}
	}
	return n > 0
}

// finish syncs the chunk store and checks the metadata against it. Corrupt metadata is reported
// and discarded.
func (s *staging) finish(ctx context.Context) (err error) {
	if err := s.chunks.Sync(ctx); err != nil {
		return err
	}
	if w := s.job.membership; w != nil && w.remedy == 0 { // the archived history is compared once the cluster's has arrived
		if err := s.local.NewHistory(w.joined.Index); err != nil {
			return err
		}
	}
	if s.complete() {
		err = s.withMetadata(func(st *store.Store) error { return st.Restore(s.path("state")) }, func(v *meta.View) error {
			if s.job.membership != nil {
				if err := s.job.membership.loadMembers(v); err != nil {
					return err
				}
			}
			if err := s.noteLostRemotes(v); err != nil {
				return err
			}
			return s.checkVersions(ctx, v)
		})
	}
	if !s.complete() || errors.Is(err, kv.ErrCorrupt) { // an entire file may be missing
		s.job.noteCorruption(errors.New("the metadata is incomplete"))
		s.job.result.Versions = 0
		s.job.result.Incomplete = 0
		s.job.result.IncompleteNames = []string{}
		return os.RemoveAll(s.path("meta"))
	}
	return err
}

// noteLostRemotes makes the node ask for the remotes that the original wrote. A backup omits their settings.
func (s *staging) noteLostRemotes(v *meta.View) error {
	original := s.job.info.Node
	lost, err := remote.LostByRestore(v, original.ID, original.Name)
	if err != nil {
		return err
	}
	return remote.SaveLost(s.local, lost)
}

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
	m, err := meta.NewMachine(st, nil)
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
	if len(r.result.IncompleteNames) < r.maxNamed {
		r.result.IncompleteNames = append(r.result.IncompleteNames, versionName(f, x))
	}
}

// versionName formats x in the CLI's FOLDER:PATH@REV syntax.
func versionName(f meta.Folder, x meta.Version) string {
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
