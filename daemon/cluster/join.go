package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// Bootstrap commits the command that creates the cluster, unless it is already applied. It
// retries until it succeeds or ctx is done.
func Bootstrap(ctx context.Context, cfg home.Config, ident *transport.Identity, machine *meta.Machine, metaStore *store.Store, r *raftnode.Node, log *slog.Logger) error {
	for {
		v := machine.View()
		c, err := v.Cluster()
		if err := errors.Join(err, v.Close()); err != nil {
			return err
		}
		if !c.ID.IsZero() {
			return metaStore.Flush() // otherwise losing the log would create the cluster twice
		}
		body, err := meta.EncodeCommand(meta.ClusterCmd{ID: cfg.Cluster, First: meta.NodeRecord{
			ID: ident.ID(), Name: cfg.Name, Address: cfg.Advertise, Role: meta.RoleAuto,
			AdmittedBy: ident.ID(), Signature: join.SignAdmission(ident, cfg.Cluster, ident.ID()),
		}})
		if err != nil {
			return err
		}
		env := meta.Envelope{Node: ident.ID()}
		if _, err := r.Propose(ctx, env, body); err != nil {
			log.Debug("cannot bootstrap the cluster yet", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// RequestAdmission asks the token's cluster to admit a node with the configuration c. It saves the
// node's key and the members' addresses in h. It reuses the key of an interrupted attempt, which
// the cluster may already have admitted. Pass its errors to JoinError.
func RequestAdmission(ctx context.Context, h home.Dir, c home.Config, token join.Token) (*transport.Identity, join.Response, error) {
	ident, err := transport.LoadIdentity(h.IdentityDir())
	fresh := errors.Is(err, os.ErrNotExist)
	if fresh {
		if ident, err = transport.NewIdentity(); err == nil {
			err = transport.SaveIdentity(h.IdentityDir(), ident)
		}
	}
	if err != nil {
		return nil, join.Response{}, err
	}
	r, err := join.Request(ctx, ident, token, c.Name, c.Advertise)
	if fresh && join.HadNoEffect(err) {
		err = errors.Join(err, os.RemoveAll(h.IdentityDir()))
	}
	if err == nil {
		err = failpoint.Hit("join/admitted")
	}
	if err != nil {
		return nil, r, err
	}
	return ident, r, r.SaveAddresses(h.Addresses(), ident.ID())
}

// ConfirmAdmission calls join.Confirm and explains a failure to the user.
func ConfirmAdmission(ctx context.Context, ident *transport.Identity, r join.Response) error {
	if err := join.Confirm(ctx, ident, r); err != nil {
		return api.Errorf(api.CodeFailed, "join: confirm the admission: %w", err).
			WithHint("to finish, run the same command or `lockstep daemon` before the token expires")
	}
	return nil
}

// JoinError adds a control API code and a hint to an error from package join.
func JoinError(dir string, err error) error {
	switch {
	case errors.Is(err, join.ErrBadToken):
		return fmt.Errorf("join: %w; copy the whole token that `lockstep invite` printed", err)
	case errors.Is(err, join.ErrUnavailable), errors.Is(err, join.ErrBehind):
		return api.Errorf(api.CodeNoQuorum, "join: %w", err).
			WithHint("nothing was changed and the token is still valid; try again when more nodes are online")
	case errors.Is(err, join.ErrUndecided):
		return api.Errorf(api.CodeNoQuorum, "join: %w", err).
			WithHint("this node will be admitted when the cluster has a quorum, unless the token expires first; to finish, run the same command again with the same home directory (%s)", dir)
	case VersionCause(err) != nil:
		return api.NewError(api.CodeFailed, &reason.Reason{Code: reason.JoinNeedsUpgrade, Cause: VersionCause(err)})
	case errors.Is(err, transport.ErrIncompatible):
		return api.Errorf(api.CodeFailed, "join: %w", err).WithHint("install the same version of Lockstep on every machine")
	case errors.Is(err, join.ErrUnreachable):
		return api.Errorf(api.CodeFailed, "join: %w", err).
			WithHint("this machine must be able to connect to one member; check that it is running and that its firewall allows the port; if it is a cloud server or behind port forwarding, run `lockstep node set NAME address=PUBLIC-HOST:PORT` on it and create a new invite; if only this machine accepts connections, run `lockstep up` here and its join command on the other machine")
	case errors.Is(err, join.ErrExpiredToken), errors.Is(err, join.ErrUsedToken), errors.Is(err, join.ErrUnknownToken):
		return api.Errorf(api.CodeFailed, "join: %w", err).
			WithHint("a token works once and then expires; run `lockstep invite` on the other machine to get a new one")
	case errors.Is(err, join.ErrInviterRemoved):
		return api.Errorf(api.CodeFailed, "join: %w", err).
			WithHint("run `lockstep invite` on a machine that is still in the cluster (`lockstep node ls`)")
	case errors.Is(err, join.ErrBusy):
		return api.Errorf(api.CodeTimeout, "join: %w", err)
	case errors.Is(err, context.DeadlineExceeded):
		return api.Errorf(api.CodeTimeout, "join: %w", err).
			WithHint("the node may have been admitted; to finish, run the same command again with the same home directory (%s)", dir)
	}
	return fmt.Errorf("join: %w", err)
}
