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

// errSuperseded keeps guests from being in sync with a cluster that a recovery has left behind.
var errSuperseded = errors.New("a newer cluster was recovered from this one's backup")

// watchSupersession has the hub send the guests away when the cluster is superseded, until ctx is done.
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

// prove implements protocol.ServeOptions.Prove. It also answers for a share that has ended, so that the guest
// can go on to learn that. The answer gives no access.
//
// It has no rate, which strangers could use up to keep guests out. Each call costs them a connection instead.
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

// recognitionOf returns the Recognition for a share's grant. It is nil while the share needs a salt, which
// makes the guest forget the one that it has.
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

// renewRecognition gives the share of a guest a Recognition that no former member knows. That waits until the
// guest is connected, because one that is away could not recognize a successor by the new one.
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

// recall implements protocol.ServeOptions.Recall. A cursor has 64 bits of a hash that depends on random IDs,
// so at this rate it confirms only what the guest was once sent.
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
