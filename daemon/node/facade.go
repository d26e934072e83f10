// Package node is a whole node: it makes one (Init, Join) and runs it (Run),
// wiring the packages below into a daemon. It is all that the command line knows
// of them, beside the control client.
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/status"
	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/version"
)

// Version is the program's version.
const Version = version.Version

// Errors that callers can test for with errors.Is.
var (
	// ErrNoNode means that the home directory has not been initialized.
	ErrNoNode = home.ErrNoNode
	// ErrUsage means that an option is invalid.
	ErrUsage = home.ErrUsage
)

// InitOptions of Init.
type InitOptions struct {
	Home      string
	Name      string // empty: the host's
	Listen    string // host:port; empty: every address, a free port
	Advertise string // host:port; empty: the address bound
}

// Init makes the identity and a new one-node cluster in Home. It refuses where
// there is a node already, and leaves that as it is.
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
		return fmt.Errorf("make a node in %s: an earlier init or join was cut short there, and a cluster may have admitted it; "+
			"run that join again, or remove %s to start anew", h, h.IdentityDir())
	}
	if err != nil {
		return err
	}
	c.Cluster, c.First = id.NewCluster(), true
	return h.Finalize(c)
}

// JoinOptions of Join.
type JoinOptions struct {
	Home      string
	Token     string
	Name      string
	Listen    string
	Advertise string
}

// Join makes the identity and joins the cluster of the token, as a learner; Run
// then runs the node. Its errors match those of package join. A Join that was
// cut short can be repeated: the identity is kept, unless the cluster refused it, which
// leaves the home as it was.
func Join(ctx context.Context, o JoinOptions) error {
	h := home.Dir(o.Home)
	token, err := join.ParseToken(strings.TrimSpace(o.Token))
	if err != nil {
		return fmt.Errorf("join: %w; copy the whole token that `lockstep invite` printed", err)
	}
	c, err := prepare(h, o.Name, o.Listen, o.Advertise)
	if err != nil {
		return err
	}
	release, err := h.Lock() // so that no other Join uses an identity that is dropped here
	if err != nil {
		return err
	}
	defer release()
	ident, err := transport.LoadIdentity(h.IdentityDir())
	fresh := errors.Is(err, os.ErrNotExist)
	if fresh {
		if ident, err = transport.NewIdentity(); err == nil {
			err = transport.SaveIdentity(h.IdentityDir(), ident)
		}
	}
	if err != nil {
		return err
	}
	r, err := join.Request(ctx, ident, token, c.Name, c.Advertise)
	if err != nil {
		if fresh && refused(err) {
			if rerr := os.RemoveAll(h.IdentityDir()); rerr != nil {
				err = errors.Join(err, rerr)
			}
		}
		return cluster.JoinError(o.Home, err)
	}
	c.Cluster, c.Name, c.Members = r.Cluster, r.Name, r.Nodes
	return h.Finalize(c)
}

// refused reports whether an error of a Join says that the cluster has not admitted the
// node, and will not.
func refused(err error) bool {
	for _, e := range []error{join.ErrUsedToken, join.ErrExpiredToken, join.ErrUnknownToken, join.ErrWrongCluster, join.ErrInviterRemoved} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// prepare makes the home and finds its addresses.
func prepare(h home.Dir, name, listen, advertise string) (home.Config, error) {
	c, err := h.NewConfig(name, listen, advertise)
	if errors.Is(err, ErrUsage) {
		return c, err
	}
	return c, cmp.Or(h.Create(), err)
}

// RunOptions of Run.
type RunOptions struct {
	Home string
	Log  *slog.Logger // nil discards
	// Ready is called once the node serves; addr is the address bound.
	Ready func(addr string)

	made func(*Node)      // told of the node before it runs, in tests
	now  func() time.Time // time.Now, but in tests; what members compare and judge by
	ctl  func() (net.Listener, error)
	stop func(error) // ends a mending from its stores
	run  *status.RunRecord
	disk *status.DiskErrors
}

// Run runs the node until ctx ends, and returns when all that it started has
// ended. A clean end hands over leadership.
func Run(ctx context.Context, o RunOptions) error {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Ready == nil {
		o.Ready = func(string) {}
	}
	if o.now == nil {
		o.now = time.Now
	}
	return run(ctx, home.Dir(o.Home), o)
}
