package host

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// errSuperseded means that a newer cluster was recovered from this cluster's backup. This cluster then serves no
// guests, because they would believe that they are in sync while following a history that the owner has abandoned.
var errSuperseded = errors.New("a newer cluster was recovered from this one's backup")

// watchSupersession signals the hub whenever Options.Superseded changes, until ctx is done. The hub then disconnects
// all guests if a recovered cluster has replaced this one.
func (s *Server) watchSupersession(ctx context.Context) {
	was := ""
	for {
		changed := s.opts.StatusChanged()
		if now := s.opts.Superseded(); now != was {
			was = now
			signal(s.recheck)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// prove implements protocol.ServeOptions.Prove: it shows a guest that this machine, whose key the guest does not know,
// belongs to the owner. It answers even for a share that has ended, so that the guest goes on to connect and learns
// that the share has ended. The answer itself grants no access.
//
// prove has no rate limit. Its callers are anonymous, so an attacker could use the limit up and lock real guests out.
// The only brake is that each call needs a new connection.
func (s *Server) prove(_ context.Context, caller id.Node, challenge protocol.Proof) (protocol.Proof, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	if err := s.checkServing(v); err != nil {
		return protocol.Proof{}, err
	}
	shares, err := v.Shares().All()
	if err != nil {
		return protocol.Proof{}, err
	}
	for _, share := range shares {
		if proof, ok := protocol.Secret(share.Recognition()).Answer(challenge, caller, s.opts.Members.Self()); ok {
			return proof, nil
		}
	}
	return protocol.Proof{}, &protocol.Refusal{Code: protocol.UnknownGuest}
}

// recognitionOf returns the protocol.Grant.Recognition of a share. It returns nil if the share has no salt yet, or if
// a former member knows the salt. A grant without a Recognition makes the guest forget its old one, with which the
// former member could pose as the owner.
func recognitionOf(share meta.Share) *protocol.Secret {
	if share.NeedsSalt() {
		return nil
	}
	return new(protocol.Secret(share.Recognition()))
}

func newSalt() (salt id.Digest) {
	rand.Read(salt[:]) // never fails: crypto/rand aborts the process instead
	return salt
}

// renewRecognition commits a new salt for the guest's share, which gives the share a Recognition that no former member
// knows. It is called only while the guest is connected and can be sent the new secret. If the salt changed while the
// guest was away, the guest could not recognize the owner's machine after a recovery.
func (s *Server) renewRecognition(ctx context.Context, key id.Node) error {
	cmd, err := s.saltCommand(key)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	out, err := s.opts.Proposer.Do(ctx, cmd)
	if err == nil && out.Kind == meta.Refused {
		return fmt.Errorf("renew a share's secret: %s", out.Reason)
	}
	return err
}

func (s *Server) saltCommand(key id.Node) (command.ShareCmd, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	share, err := s.activeShare(v, key)
	if err != nil {
		return command.ShareCmd{}, err
	}
	return command.ShareCmd{Op: command.ShareSalt, ID: share.ID, Salt: newSalt()}, nil
}

// recall implements protocol.ServeOptions.Recall: it tells a guest whether the folder's history includes a cursor. The
// cursor may be from before the share was granted, but the answer leaks nothing. A cursor has 64 bits of a hash of
// random IDs, which cannot be guessed at the rate allowed here, so a guest can only confirm a cursor that it was once
// sent.
func (s *Server) recall(ctx context.Context, key id.Node, cursor protocol.Cursor) error {
	g, share, err := s.lookUp(key)
	if err != nil {
		return err
	}
	if err := g.follows.Wait(ctx); err != nil {
		return err
	}
	v := s.opts.Machine.View()
	defer v.Close()
	commit, ok, err := v.In(share.Folder).Commit(id.Revision(cursor.Revision))
	if err != nil {
		return err
	}
	if !ok || commit.Base().Hash != cursor.Hash {
		return &protocol.Refusal{Code: protocol.Diverged}
	}
	return nil
}
