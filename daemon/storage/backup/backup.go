package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/archive"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/version"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// Names of the state files within an archive.
const (
	backupKey  = "identity/" + transport.KeyFile
	backupMeta = "meta/" // prefix for the files of a metadata checkpoint
)

// flushTimeout limits how long a backup waits for local changes to be committed.
const flushTimeout = 15 * time.Second

// maxNamed limits the incomplete versions that a result names.
const maxNamed = 5

// Options holds the dependencies of a Service.
type Options struct {
	Home      home.Dir
	Config    home.Config
	Level     func() level.Level // returns the level at which the node works
	Addresses *addrbook.Book
	MetaStore *store.Store
	Chunks    *chunks.Store
	Members   *cluster.Members
	Quorum    *cluster.Quorum
	Folders   *manager.Registry
	Leases    *history.Leases
	Puller    fetch.Puller
	Fatal     func(error) // receives unrecoverable errors from stores opened here
	Log       *slog.Logger
}

// Service creates backups of a running node. It is safe for concurrent use.
type Service struct {
	self      id.Node
	home      home.Dir
	config    home.Config
	level     func() level.Level
	addresses *addrbook.Book
	metaStore *store.Store
	chunks    *chunks.Store
	members   *cluster.Members
	quorum    *cluster.Quorum
	folders   *manager.Registry
	leases    *history.Leases
	puller    fetch.Puller
	fatal     func(error)
	log       *slog.Logger
}

// New returns a Service.
func New(o Options) *Service {
	return &Service{
		self:      o.Members.Self(),
		home:      o.Home,
		config:    o.Config,
		level:     o.Level,
		addresses: o.Addresses,
		metaStore: o.MetaStore,
		chunks:    o.Chunks,
		members:   o.Members,
		quorum:    o.Quorum,
		folders:   o.Folders,
		leases:    o.Leases,
		puller:    o.Puller,
		fatal:     o.Fatal,
		log:       o.Log,
	}
}

// Backup streams an archive to the writer returned by start. Syncing continues meanwhile.
// Uncommitted changes and unavailable versions do not fail the backup; the result lists them.
func (s *Service) Backup(ctx context.Context, _ api.BackupRequest, start func(api.BackupInfo) io.Writer) (res api.BackupResult, err error) {
	if s.quorum.LogEmpty() {
		return res, errors.New("backup: this machine has not received the cluster's history yet")
	}
	res.Uncommitted = s.flushAll(ctx)
	if err := os.MkdirAll(s.home.ScratchDir(), 0o700); err != nil {
		return res, fmt.Errorf("backup: %w", err)
	}
	dir, err := os.MkdirTemp(s.home.ScratchDir(), "")
	if err != nil {
		return res, fmt.Errorf("backup: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	lease, err := s.leases.AcquireAll() // content that is packed after the snapshot must not be collected
	if err != nil {
		return res, fmt.Errorf("backup: %w", err)
	}
	defer lease.Release()
	b := &backupJob{s: s, dir: dir}
	defer func() { err = errors.Join(err, b.close()) }()
	if err := b.snapshot(ctx); err != nil {
		return res, fmt.Errorf("backup: %w", err)
	}
	res.Created = b.info.Created
	res.Folders = []api.BackupFolder{}
	var current int64
	for _, f := range b.info.Folders {
		current += f.Bytes
		res.Folders = append(res.Folders, api.BackupFolder{Name: f.Name, Revision: uint64(f.Revision), Files: f.Files, Size: f.Bytes})
	}
	if err := b.write(ctx, start(api.BackupInfo{Bytes: max(b.packs.Size(), current)})); err != nil {
		return res, fmt.Errorf("backup: %w", err)
	}
	res.Incomplete = b.trailer.Incomplete
	res.IncompleteNames = b.trailer.Names
	return res, nil
}

// flushAll commits local changes so that the backup includes them. It returns the names of the
// folders for which that failed.
func (s *Service) flushAll(ctx context.Context) (uncommitted []string) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	haveLeader := s.quorum.WaitLeader(ctx) == nil
	var mu sync.Mutex // guards uncommitted
	var wg sync.WaitGroup
	for f, e := range s.folders.Engines() {
		wg.Go(func() {
			if haveLeader && e.Flush(ctx) == nil {
				return
			}
			if in, err := e.Inspect().Info(); err == nil && in.LocalChanges == 0 {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			uncommitted = append(uncommitted, s.folders.Name(f))
		})
	}
	wg.Wait()
	slices.Sort(uncommitted)
	return uncommitted
}

// backupJob holds the state of one Backup call.
type backupJob struct {
	s       *Service
	dir     string
	packs   *chunks.Export
	st      *store.Store
	v       *meta.View // view of the checkpoint
	info    archive.Info
	trailer archive.Trailer
	w       *archive.Writer
}

func (b *backupJob) stateDir() string { return filepath.Join(b.dir, "state") }

// snapshot captures the metadata and packs using hard links. Packs are linked after the
// checkpoint, because content is stored before its commit. They are also linked before it, in
// case a collection removes some in between.
func (b *backupJob) snapshot(ctx context.Context) error {
	links := filepath.Join(b.dir, "packs")
	if err := os.Mkdir(links, 0o700); err != nil {
		return err
	}
	b.packs = b.s.chunks.Export(links)
	if err := b.packs.Freeze(ctx); err != nil {
		return err
	}
	if err := b.s.metaStore.Checkpoint(b.stateDir()); err != nil {
		return err
	}
	if err := b.packs.Freeze(ctx); err != nil {
		return err
	}
	var err error
	if b.st, err = store.Open(filepath.Join(b.dir, "meta"), store.Options{Log: b.s.log, Fatal: b.s.fatal}); err != nil {
		return err
	}
	if err := b.st.Restore(b.stateDir()); err != nil {
		return err
	}
	m, err := meta.NewMachine(b.st, b.s.log)
	if err != nil {
		return err
	}
	b.v = m.View()
	return b.describe()
}

func (b *backupJob) close() (err error) {
	if b.v != nil {
		err = b.v.Close()
	}
	if b.st != nil {
		err = errors.Join(err, b.st.Close())
	}
	return err
}

// describe fills in b.info.
func (b *backupJob) describe() error {
	s := b.s
	b.info = archive.Info{
		Program: version.Version, Created: time.Now().UTC(), Cluster: s.config.Cluster, Listen: s.config.Listen,
		Node: archive.Member{ID: s.self, Name: s.members.Name(s.self), Address: s.config.Advertise, Addresses: s.addresses.Lookup(s.self)},
	}
	b.info.Level = s.level() // It is read after the checkpoint, which therefore has nothing of a higher one.
	nodes, err := b.v.Members().All()
	if err != nil {
		return err
	}
	for _, r := range nodes {
		if r.ID != s.self {
			b.info.Members = append(b.info.Members, archive.Member{ID: r.ID, Name: r.Name, Address: r.Address, Addresses: s.addresses.Lookup(r.ID)})
		}
	}
	engines := s.folders.Engines()
	return eachFolder(b.v, func(f meta.Folder, head meta.Commit) error {
		if f.Removed {
			return nil
		}
		t, err := b.v.In(f.ID).Totals()
		x := archive.Folder{Name: f.Name, Revision: head.Revision, Files: int64(t.Files), Bytes: int64(t.Bytes)}
		if e := engines[f.ID]; e != nil {
			x.Path = e.Root()
		}
		b.info.Folders = append(b.info.Folders, x)
		return err
	})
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

// write writes the state, all objects, and a second copy of the state.
func (b *backupJob) write(ctx context.Context, out io.Writer) (err error) {
	if b.w, err = archive.NewWriter(out, b.info.Level); err != nil {
		return err
	}
	if err := b.writeState(ctx); err != nil {
		return err
	}
	if err := failpoint.Hit("backup/state"); err != nil {
		return err
	}
	if err := b.packs.Records(ctx, b.w.Object); err != nil {
		return err
	}
	if err := failpoint.Hit("backup/packs"); err != nil {
		return err
	}
	if err := b.gather(ctx); err != nil {
		return err
	}
	if err := b.w.Flush(); err != nil {
		return err
	}
	if err := b.writeState(ctx); err != nil {
		return err
	}
	return b.w.Close(b.trailer)
}

func (b *backupJob) writeState(ctx context.Context) error {
	if err := b.w.Info(b.info); err != nil {
		return err
	}
	if err := b.writeFile(backupKey, filepath.Join(b.s.home.IdentityDir(), transport.KeyFile)); err != nil {
		return err
	}
	names, err := os.ReadDir(b.stateDir())
	if err != nil {
		return err
	}
	for _, e := range names {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := b.writeFile(backupMeta+e.Name(), filepath.Join(b.stateDir(), e.Name())); err != nil {
			return err
		}
	}
	return nil
}

func (b *backupJob) writeFile(name, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return err
	}
	return b.w.File(name, st.Size(), f)
}
