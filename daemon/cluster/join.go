package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// Bootstrap commits the command that creates the cluster, unless it is already applied. It
// retries until it succeeds or ctx is done.
func Bootstrap(ctx context.Context, cfg home.Config, ident *transport.Identity, stores *home.Stores, r *raftnode.Node, log *slog.Logger) error {
	for {
		v := stores.Machine.View()
		c, err := v.Cluster()
		if cerr := v.Close(); err == nil {
			err = cerr
		}
		if err != nil {
			return err
		}
		if !c.ID.IsZero() {
			return stores.Meta.Flush() // otherwise losing the log would create the cluster twice
		}
		body, err := meta.EncodeCommand(meta.ClusterCmd{ID: cfg.Cluster, Level: meta.FeatureLevel, First: meta.NodeRecord{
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

// JoinError adds a control API code and a hint to an error from join.Request.
func JoinError(dir string, err error) error {
	switch {
	case errors.Is(err, join.ErrUnavailable):
		return control.Errorf(control.CodeNoQuorum, "join: %w", err).
			WithHint("nothing was changed and the token is still valid; try again when more nodes are online")
	case errors.Is(err, join.ErrUndecided):
		return control.Errorf(control.CodeNoQuorum, "join: %w", err).
			WithHint("this node will be admitted when the cluster has a quorum, unless the token expires first; to finish, run the same command again with the same home directory (%s)", dir)
	case errors.Is(err, join.ErrUnreachable):
		return control.Errorf(control.CodeFailed, "join: %w", err).
			WithHint("check that the inviting daemon is running and that its firewall allows the port; if its address is wrong, set \"advertise\" in its config.toml, restart it and create a new token")
	case errors.Is(err, join.ErrExpiredToken), errors.Is(err, join.ErrUsedToken), errors.Is(err, join.ErrUnknownToken):
		return control.Errorf(control.CodeFailed, "join: %w", err).
			WithHint("a token works once and then expires; run `lockstep invite` on the other machine to get a new one")
	case errors.Is(err, join.ErrInviterRemoved):
		return control.Errorf(control.CodeFailed, "join: %w", err).
			WithHint("run `lockstep invite` on a machine that is still in the cluster (`lockstep node ls`)")
	case errors.Is(err, join.ErrBusy):
		return control.Errorf(control.CodeTimeout, "join: %w", err)
	case errors.Is(err, context.DeadlineExceeded):
		return control.Errorf(control.CodeTimeout, "join: %w", err).
			WithHint("the node may have been admitted; to finish, run the same command again with the same home directory (%s)", dir)
	}
	return fmt.Errorf("join: %w", err)
}
