// Package backup keeps encrypted backups of all folders in the cluster up to date. A backup may be in an S3 bucket,
// in a directory or on an SFTP server. It is a keeper of every folder; see package keeper.
//
// One member, the writer, has a backup's recovery key and credentials in its home directory. It uploads content and
// metadata, and serves other members' reads. The Raft log holds only the backup's random ID, its name and its
// watermarks. Nothing else in the node waits for a backup, except a read of content that no member has.
//
// The subpackages are:
//
//   - repository, the encrypted format, with its packs and snapshots of the metadata;
//   - backend, the kinds of storage that can hold a repository;
//   - recovery, which builds a new home from a repository after all machines are lost;
//   - rescue, which saves files from a repository whose history the cluster lacks.
//
// Stored names, JSON keys and codes that say "remote" or "bucket" also refer to a backup.
package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/daemon/storage/keeper"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Clock resists jumps of the system clock.
type Clock interface {
	// Bounds returns the earliest and the latest plausible value of the current time.
	Bounds() (earliest, latest time.Time)
	// Ages returns how long this machine has known each of keys, which are all that exist in the topic.
	Ages(topic string, keys []string) []time.Duration
}

// Options holds the dependencies of a Service.
type Options struct {
	Cluster  id.Cluster
	Home     home.Dir
	Machine  *meta.StateMachine
	Local    *local.DB
	Chunks   *chunks.Store
	Members  *cluster.Members
	Quorum   *cluster.Quorum
	Peers    *peers.Presence
	Objects  *peers.Objects
	Pauses   *peers.Pauses
	Proposer *propose.Proposer
	Folders  *manager.Registry
	Keepers  *keeper.Service
	// Identity signs the snapshots. GiveWay makes the node adopt the history in a backup, and is
	// rejoin.Witnesses.GiveWayToBackup. See witness.go for both.
	Identity *transport.Identity
	GiveWay  func(backup string, load func(*kv.DB) error, check func(*meta.View) error) error
	// EraseDelay is how long a backup keeps a snapshot after a newer one has replaced it, together with the content
	// that the snapshot needs. Purged content is erased only after this delay.
	EraseDelay time.Duration
	// Clock says when snapshots have expired. Now gives new snapshots their date. It must be this machine's own
	// clock, or another member could backdate snapshots and so make them expire early.
	Clock   Clock
	Now     func() time.Time
	Changed func()      // called when the status has changed
	Fatal   func(error) // see kv.Options
	Log     *slog.Logger
}

// Service runs the backups that this node writes. It is safe for concurrent use.
type Service struct {
	opts Options
	self id.Node
	// admin is a lock that also carries the context of Run. Whoever has received the context may start and stop
	// backups under it, and must send it back; see administer.
	admin chan context.Context
	// rescuing is held during a rescue. admin cannot serve for this, because a rescue takes longer than
	// adminTimeout.
	rescuing sync.Mutex

	mu      sync.Mutex
	backups []*backup

	supersessionMu sync.Mutex
	supersession   peers.Supersession
}

// New returns a Service for the backups in the home directory. It does not use the network.
func New(o Options) (*Service, error) {
	s := &Service{opts: o, self: o.Members.Self(), admin: make(chan context.Context, 1)}
	if _, err := o.Local.ReadNote(cluster.SupersessionNote, &s.supersession); err != nil {
		return nil, fmt.Errorf("load whether the cluster is superseded: %w", err)
	}
	configs, err := loadConfigs(o.Home)
	for _, c := range configs {
		s.backups = append(s.backups, newBackup(s, c))
	}
	return s, err
}

// Run runs the backups until ctx is done. Their failures are retried, and reported by List.
func (s *Service) Run(ctx context.Context) error {
	if err := s.opts.Folders.WaitReady(ctx); err != nil {
		return err
	}
	for _, r := range s.all() {
		r.start(ctx)
	}
	// Drop the records of backups that this node is said to write but no longer has in its configuration. Their
	// keys are gone, so they must not count as copies.
	err := s.change(ctx, command.KeeperDrop, command.Keeper{}, func(k command.Keeper) bool {
		return k.Writer == s.self && s.find(func(r *backup) bool { return r.ID == k.ID }) == nil
	})
	if err != nil && ctx.Err() == nil {
		s.opts.Log.Warn("cannot drop the records of a removed backup", "error", err)
	}
	s.admin <- ctx
	<-ctx.Done()
	<-s.admin
	for _, r := range s.all() {
		r.stop()
	}
	return nil
}

func (s *Service) all() []*backup {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.backups)
}

func (s *Service) find(match func(*backup) bool) *backup {
	all := s.all()
	if i := slices.IndexFunc(all, match); i >= 0 {
		return all[i]
	}
	return nil
}

func (s *Service) changed() {
	s.opts.Changed()
	s.opts.Peers.Kick()
}

// folder is a folder that has not been destroyed, together with its keeper records.
type folder struct {
	meta.Folder
	meta.Replication
}

func foldersOf(v *meta.View) (out []folder, err error) {
	all, err := v.Folders()
	for _, f := range slices.DeleteFunc(all, meta.Folder.Destroyed) {
		r, err := v.Keepers(f.ID).Replication()
		if err != nil {
			return nil, err
		}
		out = append(out, folder{f, r})
	}
	return out, err
}

// view calls read with the current metadata.
func view[T any](m *meta.StateMachine, read func(*meta.View) (T, error)) (T, error) {
	v := m.View()
	out, err := read(v)
	return out, errors.Join(err, v.Close())
}

// change proposes op, with the fields of arg, for each keeper record of a backup for which match is true. It
// ignores refusals, which only mean that the record has gone or has another writer. Without a quorum, change blocks
// until ctx is done.
func (s *Service) change(
	ctx context.Context, op command.KeeperOp, arg command.Keeper, match func(command.Keeper) bool,
) error {
	all, err := view(s.opts.Machine, foldersOf)
	if err != nil {
		return err
	}
	for _, f := range all {
		for _, k := range f.Records() {
			if !k.IsBackup() || !match(k) {
				continue
			}
			arg.ID = k.ID
			if _, err := s.opts.Proposer.Do(ctx, command.KeeperCmd{Op: op, Folder: f.ID, Keeper: arg}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Service) backupOptions(c Config) repository.Options {
	o := c.Access()
	o.Dir = filepath.Join(s.opts.Home.Path(home.BackupsDir), c.ID.String())
	o.CheckHeads = s.checkHeads
	o.Sign = s.signSnapshot
	o.Local = s.opts.Chunks
	o.Throttle = s.opts.Objects.WaitUpload
	o.Now = s.opts.Now
	o.Log = s.opts.Log
	o.Fatal = s.opts.Fatal
	return o
}

// checkHeads returns repository.ErrAhead if the cluster's history does not contain heads.
func (s *Service) checkHeads(ctx context.Context, heads repository.Heads) error {
	check := func() error {
		v := s.opts.Machine.View()
		defer v.Close()
		return heads.Check(v)
	}
	if check() == nil {
		return nil
	}
	if _, err := s.opts.Quorum.Freshness(ctx, true); err != nil { // This node may just be behind, so catch up.
		return err
	}
	return check()
}
