package backup

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/home"
	conf "github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

const joinedName = "joined" // staging subdirectory for the key admitted by a token

// startRestore locks an empty home directory and creates the restore directory in it.
func startRestore(h home.Dir) (release func(), err error) {
	if _, err := os.Lstat(h.RestoreDir()); err != nil {
		if err := h.Create(); err != nil {
			return nil, err
		}
	}
	if release, err = h.Lock(); err != nil {
		return nil, err
	}
	if err := resetRestoreDir(h); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// resetRestoreDir discards an interrupted restore in a locked home directory. It preserves a
// key that has already joined, because a token admits only one.
func resetRestoreDir(h home.Dir) error {
	joined, jerr := transport.LoadIdentity(filepath.Join(h.RestoreDir(), joinedName))
	if err := clearRestore(h); err != nil {
		return err
	}
	if err := h.Create(); err != nil { // check again under the lock
		return err
	}
	if err := os.MkdirAll(h.RestoreDir(), 0o700); err != nil {
		return err
	}
	if jerr == nil {
		if err := transport.SaveIdentity(filepath.Join(h.RestoreDir(), joinedName), joined); err != nil {
			return err
		}
	}
	return atomicfile.SyncDir(string(h))
}

// config returns the node's configuration. It reuses the old name and listen address unless
// they are overridden or the address is unavailable.
func (r *restoreJob) config() (home.Config, error) {
	s, err := conf.Load(string(r.home))
	if err != nil {
		return home.Config{}, err
	}
	name := r.opts.Name
	if s.Name == "" {
		name = cmp.Or(name, r.info.Node.Name)
	}
	if r.opts.Listen == "" && s.Listen == "" && r.info.Listen != "" {
		if c, err := r.home.NewConfig(name, r.info.Listen, r.opts.Advertise); err == nil {
			c.AutoPort = c.Listen[0] == ':' // the default address has no host
			return c, nil
		}
	}
	return r.home.NewConfig(name, r.opts.Listen, r.opts.Advertise)
}

// install moves the staged stores into place. It writes node.json last, so that a crash never
// leaves a partial node.
func (r *restoreJob) install() error {
	h := r.home
	c, err := r.config()
	if err != nil {
		return err
	}
	c.Level = r.info.Level
	c.Cluster = r.info.Cluster
	c.Members = r.membership.nodes
	identity, metadata := "identity", h.MetaDir()
	if r.membership.remedy == 0 {
		c.Name = r.membership.joined.Name
		c.Members = r.membership.joined.Nodes
		identity = joinedName
		metadata = h.BranchDir("backup") // archive it; the cluster supplies the live history
	}
	if err := r.saveAddresses(); err != nil {
		return err
	}
	if err := copyIdentity(h, filepath.Join(h.RestoreDir(), identity)); err != nil {
		return err
	}
	for from, to := range map[string]string{"meta": metadata, "local": h.LocalDir(), "packs": h.PacksDir()} {
		err := os.Rename(filepath.Join(h.RestoreDir(), from), to)
		if err != nil && !(from == "meta" && errors.Is(err, fs.ErrNotExist)) { // corrupt metadata was discarded
			return err
		}
		if err := failpoint.Hit("restore/moved"); err != nil {
			return err
		}
	}
	reason := "this machine was restored from the backup of " + r.info.Created.Local().Format("2 January 2006 15:04")
	switch r.membership.remedy {
	case cluster.Rejoin:
		_, err = rejoin.Begin(h, reason)
	case cluster.Recover:
		// The members that the backup lists may have been stolen and removed since it was made.
		err = rejoin.BeginRecover(h, &cluster.FatalError{Remedy: cluster.Recover, Reason: reason, RemoveOthers: true})
	}
	if err == nil {
		err = atomicfile.SyncDir(string(h))
	}
	if err == nil {
		err = h.Finalize(c)
	}
	if err == nil {
		err = failpoint.Hit("restore/made")
	}
	if err != nil {
		return err
	}
	return clearRestore(h)
}

// copyIdentity installs the key in from as the node's identity. It copies instead of moving
// because a retry needs the admitted key.
func copyIdentity(h home.Dir, from string) error {
	ident, err := transport.LoadIdentity(from)
	if err == nil {
		err = transport.SaveIdentity(h.IdentityDir(), ident)
	}
	if err != nil {
		return err
	}
	return failpoint.Hit("restore/moved")
}
