package recovery

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// File is a backup in one file, which is read as a whole and never continued. Its methods report the bytes that they
// have read to progress.
type File interface {
	// Check returns an error unless the file is an intact backup.
	Check(ctx context.Context, progress func(done, total int64)) error
	// Load fills the stores of a new node.
	Load(ctx context.Context, to Stores, progress func(done, total int64)) (Loaded, error)
}

// Stores are what a File fills.
type Stores struct {
	Metadata *store.Store // is empty
	Chunks   *chunks.Store
	Scratch  string      // an empty directory, which is deleted afterwards
	Fatal    func(error) // receives fatal store errors
}

// Loaded describes a File and the node that wrote it.
type Loaded struct {
	Created time.Time
	Cluster id.Cluster
	Node    string
	Paths   map[string]string // the roots of the node's folders, by name
	Objects uint64
	Bytes   int64
}

// checkFile reads the file once before anything is written, so that a damaged one changes nothing. That is the first
// half of the progress.
func (r *restoreJob) checkFile(ctx context.Context) error {
	if _, err := os.Lstat(r.home.ConfigFile()); err == nil {
		return r.home.Create() // It says why the home is unusable, without hours of reading.
	}
	return r.opts.File.Check(ctx, func(done, total int64) { r.opts.Progress(done/2, total) })
}

// stageFile fills the stores of s from the file.
func (r *restoreJob) stageFile(ctx context.Context, s *staging) error {
	ident, err := s.newIdentity()
	if err != nil {
		return err
	}
	scratch := s.path("unpacked")
	if err := os.Mkdir(scratch, 0o700); err != nil {
		return err
	}
	var loaded Loaded
	load := func(st *store.Store) error {
		stores := Stores{Metadata: st, Chunks: s.chunks, Scratch: scratch, Fatal: s.fatal}
		loaded, err = r.opts.File.Load(ctx, stores, func(done, total int64) { r.opts.Progress((total+done)/2, total) })
		if err != nil {
			return err
		}
		if err := s.chunks.Sync(ctx); err != nil {
			return err
		}
		r.cluster = loaded.Cluster
		r.result.Created = loaded.Created
		r.result.Node = loaded.Node
		db, release := st.Acquire()
		defer release()
		return r.addSelf(db, ident)
	}
	err = s.withMetadata(load, func(v *meta.View) error {
		if !r.opts.ReadOnly {
			if err := r.checkClusterIsGone(ctx, v, ident); err != nil {
				return err
			}
		}
		if err := r.planFolders(v, loaded.Paths); err != nil {
			return err
		}
		former, err := v.Members().All()
		if err != nil {
			return err
		}
		r.result.PublicURL = cluster.PublicURL(former)
		if err := s.noteLostBackups(v); err != nil {
			return err
		}
		return s.checkVersions(ctx, v)
	})
	if err != nil {
		return err
	}
	r.result.Objects = loaded.Objects
	r.result.Bytes = loaded.Bytes
	return r.saveFolders()
}

// noteLostBackups makes the node ask for the backups that the cluster had. A file has neither their locations nor their keys.
func (s *staging) noteLostBackups(v *meta.View) error {
	names, err := v.NodeNames()
	if err != nil {
		return err
	}
	var lost []backup.Lost
	err = eachFolder(v, func(f meta.Folder, _ meta.Commit) error {
		keepers, err := v.Keepers(f.ID).All()
		if err != nil {
			return err
		}
		for _, k := range keepers {
			l := backup.Lost{LostBackup: api.LostBackup{Name: k.Name, Writer: names[k.Writer]}, WriterID: k.Writer, Restored: true}
			if k.IsBackup() && !slices.Contains(lost, l) {
				lost = append(lost, l)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return backup.SaveLost(s.local, lost)
}
