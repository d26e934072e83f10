package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// adminTimeout limits adding and removing a backup.
	adminTimeout = 45 * time.Second
	// handOverTime is how long a removal waits for other keepers to catch up.
	handOverTime = 10 * time.Second
)

// administer calls fn with the exclusive right to start and stop backups. fn must start them under the context run,
// which lasts as long as the Service, whereas ctx ends with the request.
func (s *Service) administer(ctx context.Context, fn func(ctx, run context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	select {
	case run := <-s.admin:
		defer func() { s.admin <- run }()
		return fn(ctx, run)
	case <-ctx.Done():
		return api.Errorf(api.CodeTimeout, "the machine is not ready to change its backups").
			WithHint("try again when it is in sync").
			WithActions(action.ShowStatus())
	}
}

// awaitMetadata waits until this node has all committed metadata.
func (s *Service) awaitMetadata(ctx context.Context, action string) error {
	err := s.opts.Quorum.WaitLeader(ctx)
	if err == nil {
		err = s.opts.Quorum.Barrier(ctx)
	}
	if err != nil {
		return s.opts.Quorum.CommitError(action, err, "try again")
	}
	return nil
}

// replace saves the new list of backups, stops and forgets old, which may be nil, and starts the backups in add.
func (s *Service) replace(run context.Context, old *backup, add ...Config) error {
	all := slices.DeleteFunc(s.all(), func(r *backup) bool { return r == old })
	configs := append([]Config{}, add...)
	for _, r := range all {
		configs = append(configs, r.Config)
	}
	if err := SaveConfigs(s.opts.Home, configs); err != nil {
		return err
	}
	if old != nil {
		old.stop()
	}
	for _, c := range add {
		r := newBackup(s, c)
		r.start(run)
		all = append(all, r)
	}
	defer s.changed()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backups = all
	return nil
}

// BackupAdd handles api.OpBackupAdd.
func (s *Service) BackupAdd(ctx context.Context, req api.BackupAddRequest) (api.BackupAddResult, error) {
	if req.URL == "" && req.OnlyCopy != nil {
		return s.changeOnlyCopy(ctx, req)
	}
	return s.add(ctx, req, 0)
}

// changeOnlyCopy changes that choice for an existing backup, and keeps its location and credentials.
func (s *Service) changeOnlyCopy(ctx context.Context, req api.BackupAddRequest) (res api.BackupAddResult, err error) {
	err = s.administer(ctx, func(ctx, run context.Context) error {
		old := s.find(func(r *backup) bool { return r.Name == spelling.BackupName(req.Name) })
		if old == nil {
			return unknownBackup(req.Name)
		}
		c := old.Config
		if err := s.chooseOnlyCopy(&c, req.OnlyCopy, old); err != nil {
			return err
		}
		if old.OnlyCopy && !c.OnlyCopy {
			if err := old.checkReadable(ctx); err != nil {
				return reason.Errorf(reason.New(codeOf(err)), "this server cannot take its files back from backup %s: %w", c.Name, err)
			}
		}
		res = api.BackupAddResult{Name: c.Name, URL: c.URL, Action: "updated", Removable: c.removable(), OnlyCopy: c.OnlyCopy}
		if err := s.replace(run, old, c); err != nil || c.OnlyCopy {
			return err
		}
		return s.endOnlyCopy(ctx, old)
	})
	return res, err
}

// checkReadable fails unless the backup is open, and works or is merely full. While a sole backup is away, that role is
// what keeps its files from being taken for lost, so the role must not end then.
func (r *backup) checkReadable(ctx context.Context) error {
	r.awaitOpen(ctx)
	return r.use(ctx, func(ctx context.Context, x *session) error {
		// The state is that of the last request, which may have been long ago.
		watched, stop := x.watch(ctx)
		defer stop()
		if err := x.observe(ctx, x.repo.Ping(watched)); err != nil {
			return err
		}
		if _, failure := r.state(); !errors.Is(failure, backend.ErrFull) {
			return failure
		}
		return nil
	})
}

// endOnlyCopy records that r is no folder's sole backup. The backup's keeper does so too, but it does not run while
// the backup is full, which is when people want their own copy back.
func (s *Service) endOnlyCopy(ctx context.Context, r *backup) error {
	all, err := view(s.opts.Machine, foldersOf)
	if err != nil {
		return err
	}
	for _, f := range all {
		record := f.Keeper(r.ID)
		if !record.Sole || !r.owns(record) {
			continue
		}
		record.Sole = false
		if _, err := s.opts.Proposer.Do(ctx, command.KeeperCmd{Op: command.KeeperOffer, Folder: f.ID, Keeper: record}); err != nil {
			return fmt.Errorf("take %s back from backup %s: %w", f.Name, r.Name, err)
		}
	}
	return nil
}

// inheritOnlyCopy turns c.OnlyCopy on if the backup had the only copy under its former writer. The server that replaces
// a dead one would otherwise start to download everything.
func (s *Service) inheritOnlyCopy(c *Config) error {
	all, err := view(s.opts.Machine, foldersOf)
	if err != nil {
		return err
	}
	wasSole := slices.ContainsFunc(all, func(f folder) bool { return f.Keeper(c.ID).Sole })
	c.OnlyCopy = wasSole && !c.removable() && s.opts.Members.IsServer(s.self)
	return nil
}

// HasOnlyCopy reports whether this node makes a backup with api.BackupAddRequest.OnlyCopy.
func (s *Service) HasOnlyCopy() bool {
	return s.find(func(r *backup) bool { return r.OnlyCopy }) != nil
}

// chooseOnlyCopy sets c.OnlyCopy. Without a choice, it stays as it was in old, which may be nil.
func (s *Service) chooseOnlyCopy(c *Config, choice *bool, old *backup) error {
	if choice == nil {
		c.OnlyCopy = old != nil && old.OnlyCopy && !c.removable()
		return nil
	}
	c.OnlyCopy = *choice
	switch {
	case !c.OnlyCopy:
		return nil
	case c.removable():
		return api.Usagef("a disk that may be unplugged cannot hold the only copy")
	case !s.opts.Members.IsServer(s.self):
		return api.Usagef("only a server can leave its folders to a backup; make this machine a server first")
	}
	return nil
}

// add adds a backup. Normally it refuses a repository that has history which the cluster lacks. The snapshots
// numbered up to rescued are exempt from that check, because TakeOver has saved their files.
func (s *Service) add(
	ctx context.Context, req api.BackupAddRequest, rescued uint64,
) (res api.BackupAddResult, err error) {
	c := NewConfig(req)
	if err := spelling.CheckPlain(c.Name); err != nil {
		return res, api.Usagef("add backup: %w", err)
	}
	if err := s.backupOptions(c).Location.Validate(); err != nil {
		return res, api.Usagef("add backup: %w", err)
	}
	if (c.AccessKey == "") != (c.SecretKey == "") {
		return res, api.Usagef("add backup: set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither")
	}
	if err := s.checkLocation(c); err != nil {
		return res, err
	}
	res.Removable = c.removable()
	res.Name = c.Name
	res.URL = c.URL
	err = s.administer(ctx, func(ctx, run context.Context) (err error) {
		old := s.find(func(r *backup) bool { return r.Name == c.Name || r.Key == c.Key })
		if err := s.checkAdd(ctx, c, old); err != nil {
			return err
		}
		if err := s.chooseOnlyCopy(&c, req.OnlyCopy, old); err != nil {
			return err
		}
		mayMeanAnother := old != nil && old.URL != c.URL && req.Key == ""
		res.Action, err = s.connect(ctx, &c, old, rescued)
		if mayMeanAnother && errors.Is(err, backend.ErrUnplugged) { // The backup has not just moved there.
			return nameTaken(old)
		}
		if err != nil {
			return connectError(c, err)
		}
		if old == nil && req.OnlyCopy == nil {
			if err := s.inheritOnlyCopy(&c); err != nil {
				return err
			}
		}
		res.OnlyCopy = c.OnlyCopy
		res.Versioned = repository.Versioned(ctx, s.backupOptions(c))
		res.SameDisk = c.isDirectory() && s.sharesDisk(c.URL)
		if res.Action == "created" {
			res.Key = c.Key
			c.KeyUnconfirmed = req.ConfirmKeyLater
		}
		if err := s.replace(run, old, c); err != nil {
			return err
		}
		return s.withdrawSupersession(c.ID)
	})
	return res, err
}

// checkLocation returns the reason why c cannot be used on this machine.
func (s *Service) checkLocation(c Config) error {
	if !c.isDirectory() {
		return nil
	}
	folders, err := s.opts.Local.Folders()
	if err != nil {
		return err
	}
	if err := manager.CheckOutside(s.opts.Home, c.URL, folders); err != nil {
		return api.Failf("add backup: %w", err).WithHint("choose a directory on another disk")
	}
	return nil
}

// sharesDisk reports whether dir is on the disk of the home or of a folder, as an empty mount point may be.
func (s *Service) sharesDisk(dir string) bool {
	for _, e := range s.opts.Folders.Engines() {
		if backend.SameDisk(dir, e.Root()) {
			return true
		}
	}
	return backend.SameDisk(dir, string(s.opts.Home))
}

// checkAdd returns the reason why c cannot be added, or nil. old, unless it is nil, is the existing backup with the
// same name or key, which c would replace.
func (s *Service) checkAdd(ctx context.Context, c Config, old *backup) error {
	replacesCredentials := old != nil && old.Name == c.Name && old.URL == c.URL
	// A disk can come back under another path. connect fails unless the same repository is there.
	movesDisk := old != nil && old.Name == c.Name && old.isDirectory() && c.isDirectory()
	switch {
	case replacesCredentials, movesDisk:
		return nil // Updating an existing backup needs no quorum.
	case old != nil && old.Name == c.Name:
		return nameTaken(old)
	case old != nil:
		return api.Failf("backup %s (%s) already has this recovery key", old.Name, old.URL).
			WithHint("choose another").
			WithActions(action.RemoveBackup(old.Name).If("to replace that backup"))
	case len(s.all()) >= peers.MaxBackups:
		return api.Failf("a machine can make at most %d backups", peers.MaxBackups).WithHint("do this on another machine")
	}
	if err := s.awaitMetadata(ctx, "add the backup"); err != nil { // Or outdated metadata could replace the repository's.
		return err
	}
	return s.checkNameIsFree(ctx, c)
}

// checkNameIsFree refuses the name of a backup that another machine makes, unless c is that same backup.
func (s *Service) checkNameIsFree(ctx context.Context, c Config) error {
	all, err := view(s.opts.Machine, foldersOf)
	if err != nil {
		return err
	}
	var records []command.Keeper
	for _, f := range all {
		records = append(records, f.Records()...)
	}
	i := slices.IndexFunc(records, func(k command.Keeper) bool {
		return k.IsBackup() && k.Name == c.Name && k.Writer != s.self && s.opts.Members.IsMember(k.Writer)
	})
	if i < 0 {
		return nil
	}
	if c.Key != "" {
		owner, err := repository.ReadOwner(ctx, s.backupOptions(c))
		if err != nil {
			return connectError(c, err)
		}
		isSameBackup := func(k command.Keeper) bool { return k.ID == owner.ID && k.Name == c.Name }
		if slices.ContainsFunc(records, isSameBackup) {
			return nil
		}
	}
	return api.Failf("the name %q is taken by a backup that %s makes", c.Name, s.opts.Members.Title(records[i].Writer)).
		WithHint("choose another name")
}

func nameTaken(by *backup) error {
	return api.Failf("the name %q is taken by the backup at %s", by.Name, by.URL).
		WithHint("choose another").
		WithActions(action.RemoveBackup(by.Name).If("to replace that backup"))
}

// connect makes this node the writer of the repository that c describes, and creates the repository if c has no
// key. That also proves that the node can read and write there. It fills in the rest of c, and returns the value
// for api.BackupAddResult.Action.
func (s *Service) connect(ctx context.Context, c *Config, old *backup, rescued uint64) (action string, err error) {
	action = "attached"
	c.ID = id.Node(id.Sum([]byte(rand.Text())))
	c.Writer = rand.Text()
	if old != nil {
		action = "updated"
		c.ID = old.ID
		c.Writer = old.Writer
		c.Key = old.Key
		c.KeyUnconfirmed = old.KeyUnconfirmed
		c.Endpoint = cmp.Or(c.Endpoint, old.Endpoint)
		c.Region = cmp.Or(c.Region, old.Region)
		c.SSHKey = cmp.Or(c.SSHKey, old.SSHKey)
		c.HostKey = cmp.Or(c.HostKey, old.HostKey)
	}
	owner := repository.Owner{ID: c.ID, Name: c.Name, Cluster: s.opts.Cluster, Writer: c.Writer, Node: s.self}
	owner.RecoveredAt = rescued
	if c.Key == "" {
		if c.Key, err = repository.NewKey(); err != nil {
			return "", err
		}
		return "created", repository.Create(ctx, s.backupOptions(*c), owner)
	}
	claimed, err := repository.Claim(ctx, s.backupOptions(*c), owner)
	if old != nil && old.URL == c.URL && old.Endpoint == c.Endpoint && codeOf(err) == reason.BackupGone.Code() {
		return action, repository.Create(ctx, s.backupOptions(*c), owner)
	}
	c.ID = claimed.ID
	return action, err
}

func connectError(c Config, err error) error {
	if wrong := WrongDirectory(c.URL, err); wrong != nil {
		return wrong
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = backend.ErrUnreachable
	}
	code := codeOf(err)
	failure := api.Failf("add %s: %w", c.URL, err)
	switch {
	case errors.Is(err, backend.ErrExists):
		return reason.Explain(reason.BackupInUse())
	case errors.Is(err, backend.ErrOtherStore):
		code = reason.BackupWrongKey.Code()
	case errors.Is(err, repository.ErrOtherCluster):
		return failure.WithHint("choose another location").
			WithActions(action.TerminalAdvice("or recover that cluster with `lockstep backup recover`"))
	case errors.Is(err, backend.ErrProfile):
		return failure.WithHint("check AWS_PROFILE and the ~/.aws files of the daemon's user")
	case code == reason.BackupGone.Code():
		return failure.WithHint("check the URL, and give a recovery key only for a location that is already in use")
	case code == reason.BackupFull.Code():
		return failure.WithHint("free some space there or raise its quota, and try again")
	case code == reason.BackupFailed.Code() && backend.KindOf(c.URL) != backend.S3:
		return failure.WithHint("check that the disk is plugged in and has room, and that the directory exists and may be written")
	case code == reason.BackupFailed.Code(), code == reason.BackupCorrupt.Code():
		return failure.WithHint("check the bucket's name, its server and its region").
			WithActions(action.TerminalAdvice("the URL, --endpoint and --region give them"))
	}
	return reason.Errorf(reason.New(code), "add %s: %w", c.URL, err)
}

// BackupRemove handles api.OpBackupRemove.
func (s *Service) BackupRemove(ctx context.Context, req api.BackupRemoveRequest) (res api.BackupRemoveResult, err error) {
	const action = "remove the backup"
	err = s.administer(ctx, func(ctx, run context.Context) error {
		r := s.find(func(r *backup) bool { return r.Name == spelling.BackupName(req.Name) })
		if record := s.Supersession(); req.Force && record.Name != "" && record.Name == spelling.BackupName(req.Name) {
			// With --force, the user chooses to carry on as a separate cluster; see superseded.go. Any member can
			// withdraw the record, even one that has no such backup, because the machine that wrote the backup may
			// be gone.
			res.Name = record.Name
			if err := s.withdrawSupersession(record.Backup); err != nil || r == nil {
				return err
			}
		}
		if r == nil {
			return unknownBackup(req.Name)
		}
		res.Name = r.Name
		res.URL = r.URL
		err := s.awaitMetadata(ctx, action)
		if err == nil && !req.Force {
			err = r.handOver(ctx)
		}
		if err != nil {
			return err
		}
		r.stop()
		if err = s.awaitMetadata(ctx, action); err == nil { // Let a queued offer commit first, so it is dropped too.
			err = s.change(ctx, command.KeeperDrop, command.Keeper{}, r.owns)
		}
		if err == nil {
			err = s.replace(run, r)
		}
		if err != nil {
			r.start(run)
			return err
		}
		return errors.Join(s.opts.Local.SetNote(r.note(), nil, false), fileops.RemoveAll(s.backupOptions(r.Config).Dir))
	})
	return res, err
}

// handOver waits briefly until other keepers hold every version that the backup holds. It first marks the backup as
// leaving, so that the leader assigns successors and no other keeper resigns by counting on the backup. It clears
// the mark if it fails.
func (r *backup) handOver(ctx context.Context) (err error) {
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), handOverTime)
			defer cancel()
			_ = r.service.change(ctx, command.KeeperLeave, command.Keeper{}, r.owns) // A restart clears it too.
		}
	}()
	if err := r.service.change(ctx, command.KeeperLeave, command.Keeper{Leaving: true}, r.owns); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	before, err := view(r.opts.Machine, foldersOf) // Later commits do not prolong the wait.
	for _, f := range before {
		successor := slices.ContainsFunc(f.Keepers, func(k command.Keeper) bool { return k.ID != r.ID && k.Willing() })
		for err = r.checkSoleCopy(f); errors.Is(err, errSoleCopy); err = r.checkSoleCopy(f) {
			r.opts.Keepers.Flush(ctx, f.ID)
			if !successor || ctxutil.Sleep(ctx, time.Second) != nil {
				return r.refuseRemoval(f)
			}
		}
		if err != nil {
			return fmt.Errorf("check the copies of %s: %w", f.Name, err)
		}
	}
	return err
}

// refuseRemoval returns the error for a backup that has versions of f which no other keeper holds.
func (r *backup) refuseRemoval(f folder) error {
	if r.isSole(f.ID) {
		return reason.Errorf(reason.BackupIsOnlyCopy(), "backup %s has the only copy of the files in %s", r.Name, f.Name).
			WithActions(action.Shell("lockstep backup add %s --only-copy=false", r.Name).If("to turn it off").OnlyInTerminal())
	}
	return reason.Errorf(reason.BackupHasOnlyCopy(f.Name), "backup %s has the only confirmed copy of some versions in %s", r.Name, f.Name)
}

var errSoleCopy = errors.New("no other keeper holds the version")

// checkSoleCopy returns errSoleCopy if the backup has a version up to f.Head that no other keeper holds.
func (r *backup) checkSoleCopy(f folder) error {
	v := r.opts.Machine.View()
	defer v.Close()
	others, err := v.Keepers(f.ID).Replication()
	if err != nil {
		return err
	}
	own := others.Keeper(r.ID)
	// Just after a recovery, or while it cannot be opened, neither the record nor the index shows what the backup holds.
	mayHoldAll := r.isSole(f.ID)
	if !r.owns(own) && !mayHoldAll {
		return nil
	}
	others.Keepers = slices.DeleteFunc(others.Keepers, r.owns)
	return v.In(f.ID).Contents(others.Durable(1), f.Head, func(c meta.Content) error {
		root := peers.Want{Kind: chunks.Node, ID: c.Manifest}
		if c.Manifest.IsZero() {
			root = peers.Want{Kind: chunks.Chunk, ID: c.Hash}
		}
		if others.Covered(c.Position, 1) {
			return nil
		}
		// Check the repository's index as well as the record. After corruption the watermark is reset, although the
		// repository still holds most versions.
		if mayHoldAll || own.Holds(c.Position) || r.service.Holds(root) {
			return errSoleCopy
		}
		return nil
	})
}

func unknownBackup(name string) error {
	return api.Failf("this machine has no backup %q", name).WithHint("do this on the machine that makes it").WithActions(action.ShowBackups())
}
