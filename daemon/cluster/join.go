package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// Bootstrap commits the command that creates the cluster, unless it is already applied. It
// retries until it succeeds or ctx is done.
func Bootstrap(ctx context.Context, cfg home.Config, ident *transport.Identity, machine *meta.StateMachine, metaStore *store.Store, r *raftnode.Node, log *slog.Logger) error {
	for {
		v := machine.View()
		c, err := v.Cluster()
		if err := errors.Join(err, v.Close()); err != nil {
			return err
		}
		if !c.ID.IsZero() {
			return metaStore.Flush() // otherwise losing the log would create the cluster twice
		}
		body, err := command.Encode(command.ClusterCmd{ID: cfg.Cluster, First: command.NodeRecord{
			ID: ident.ID(), Name: cfg.Name, Address: cfg.Advertise, Role: command.RoleAuto,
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
		err = errors.Join(err, fileops.RemoveAll(h.IdentityDir()))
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
		return api.Failf("join: confirm the admission: %w", err).
			WithHint("try again before the token expires").
			WithActions(action.TerminalAdvice("`lockstep service daemon` also finishes the join"))
	}
	return nil
}

// AdmissionAdvice returns the Quorum.Advice of the member that refused a request with err, or nil.
func AdmissionAdvice(err error) *reason.Reason {
	voters := join.VotersOf(err)
	return summary.VotersNeeded(voters.Online, voters.Offline)
}

// JoinError adds a reason code to an error from package join.
func JoinError(dir string, err error) error {
	switch {
	case errors.Is(err, join.ErrShareToken):
		return api.Failf("join: %w", err).WithActions(action.AcceptShare().If("to accept it"))
	case errors.Is(err, join.ErrBadToken):
		return api.Failf("join: %w", err).
			WithHint("copy the whole invite").
			WithActions(action.TerminalAdvice("`lockstep invite` printed it"))
	case errors.Is(err, join.ErrUnavailable), errors.Is(err, join.ErrBehind):
		failure := reason.CommitNotProposed().WithHint("nothing was changed and the token is still valid")
		return reason.Errorf(failure, "join: %w", err).WithVoters(AdmissionAdvice(err))
	case errors.Is(err, join.ErrUndecided):
		failure := reason.CommitUnconfirmed("this machine will be admitted when enough machines are online, unless the token expires first; " +
			"to finish, try again with the same home directory (" + dir + ")")
		return reason.Errorf(failure, "join: %w", err).WithVoters(AdmissionAdvice(err))
	case VersionCause(err) != nil:
		return reason.Explain(reason.Introducing("join: a machine in the cluster answered, but", VersionCause(err)))
	case errors.Is(err, transport.ErrIncompatible):
		return api.Failf("join: %w", err).WithHint("install the same version of Lockstep on every machine")
	case errors.Is(err, join.ErrUnreachable):
		return unreachableError(err, runtime.GOOS)
	case errors.Is(err, join.ErrExpiredToken), errors.Is(err, join.ErrUsedToken),
		errors.Is(err, join.ErrUnknownToken), errors.Is(err, join.ErrRevokedToken):
		return api.Failf("join: %w", err).
			WithHint("a token works once and then expires").
			WithActions(action.Invite().At("on the other machine").If("to get a new one"))
	case errors.Is(err, join.ErrInviterRemoved):
		return api.Failf("join: %w", err).WithActions(action.Invite().At("on a machine that is still in the cluster"))
	case errors.Is(err, join.ErrBusy):
		return api.Errorf(api.CodeTimeout, "join: %w", err)
	case errors.Is(err, context.DeadlineExceeded):
		return api.Errorf(api.CodeTimeout, "join: %w", err).
			WithHint("the machine may have been admitted; to finish, try again with the same home directory (%s)", dir)
	}
	return fmt.Errorf("join: %w", err)
}

// unreachableError adds the advice that suits a system to the failure to reach any member.
func unreachableError(err error, system string) error {
	hint := "this machine must be able to connect to one member; check that it is running and that its firewall allows the port"
	if system == "darwin" {
		hint = reason.AdviceLocalNetwork + "; " + hint
	}
	return api.Failf("join: %w", err).WithHint("%s", hint).WithActions(
		action.SetAddress().If("if it is a cloud server or behind port forwarding").At("on it, and create a new invite"),
		action.TerminalAdvice("if only this machine accepts connections, run `lockstep up` here and its join command on the other machine"),
	)
}
