package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/version"
)

// Version is the program's version.
var Version = version.Version

// Errors that callers can test for with errors.Is.
var (
	// ErrNoNode means that the home directory has not been initialized.
	ErrNoNode = home.ErrNoNode
	// ErrUsage means that an option is invalid.
	ErrUsage = home.ErrUsage
)

// InitOptions configures Init.
type InitOptions struct {
	Home      string
	Name      string // defaults to the host name
	Listen    string // host:port; defaults to port 7417, or else a free one, on all interfaces
	Advertise string // comma-separated host:port addresses that peers dial; detected by default
}

// Init creates an identity and a new single-node cluster in o.Home. It fails without changing
// anything if the directory already contains a node.
func Init(o InitOptions) error {
	h := home.Dir(o.Home)
	c, err := prepare(h, o.Name, o.Listen, o.Advertise)
	if err != nil {
		return err
	}
	ident, err := transport.NewIdentity()
	if err != nil {
		return err
	}
	err = transport.SaveIdentity(h.IdentityDir(), ident)
	if errors.Is(err, transport.ErrIdentityExists) {
		return fmt.Errorf("create machine in %s: an earlier init or join was interrupted, and a cluster may already have admitted this machine; "+
			"run the join again, or remove %s to start over", h, h.IdentityDir())
	}
	if err != nil {
		return err
	}
	c.Cluster = id.NewCluster()
	c.First = true
	c.Level = level.Max()
	return h.Finalize(c)
}

// JoinOptions configures Join. Undocumented fields are as in InitOptions.
type JoinOptions struct {
	Home      string
	Token     string
	Name      string
	Listen    string
	Advertise string
	// Starting is true if the caller runs the node next. The join is then complete only when the
	// node has reached the cluster, so that a failed start leaves no permanent member.
	Starting bool

	locked bool // the caller holds the lock of Home
}

// Join creates an identity and joins the token's cluster as a learner. Its errors wrap those of
// package join. An interrupted Join can be repeated, because the identity is only discarded if
// it was certainly not admitted.
func Join(ctx context.Context, o JoinOptions) error {
	h := home.Dir(o.Home)
	token, err := join.ParseToken(o.Token)
	if err != nil {
		return cluster.JoinError(o.Home, err)
	}
	c, err := prepare(h, o.Name, o.Listen, o.Advertise)
	if err != nil {
		return err
	}
	if !o.locked {
		release, err := h.Lock() // a concurrent Join must not use an identity that is discarded below
		if err != nil {
			return err
		}
		defer release()
	}
	ident, r, err := cluster.RequestAdmission(ctx, h, c, token)
	if err != nil {
		return cluster.JoinError(o.Home, err)
	}
	c.Cluster = r.Cluster
	c.Name = r.Name
	c.Members = r.Nodes
	if err := h.Finalize(c); err != nil {
		return err
	}
	if o.Starting {
		return nil
	}
	return cluster.ConfirmAdmission(ctx, ident, r)
}

// JoinExisting applies a token to the node in dir, whose daemon must not be running. See
// api.JoinRequest.
func JoinExisting(ctx context.Context, dir string, r api.JoinRequest) (api.JoinResult, error) {
	return rejoin.JoinStopped(ctx, home.Dir(dir), r)
}

// PendingFolders returns the folders that the node in dir has yet to add after joining a cluster.
func PendingFolders(dir string) ([]mappings.Pending, error) {
	return mappings.LoadPending(home.Dir(dir))
}

// InUse reports whether a daemon or another command has locked the home directory dir.
func InUse(dir string) (bool, error) { return home.Dir(dir).Locked() }

// prepare validates the options and creates the home directory.
func prepare(h home.Dir, name, listen, advertise string) (home.Config, error) {
	c, err := h.NewConfig(name, listen, advertise)
	if errors.Is(err, ErrUsage) {
		return c, err
	}
	// A problem with the directory comes first. For example, an existing node occupies the port.
	if err := h.Create(); err != nil {
		return c, err
	}
	return c, err
}
