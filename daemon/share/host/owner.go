package host

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// acceptRate (per second) and acceptBurst limit the attempts to redeem an invitation, across all callers. Each attempt
// with a valid, unused secret costs a log entry.
const (
	acceptRate  = 10
	acceptBurst = 256
)

// owner implements protocol.Owner for one key. protocol.Serve cancels its calls when the guest's access ends.
type owner struct {
	server *Server
	key    id.Node
}

// Accept implements protocol.Owner. It checks the secret against the local state first, and proposes a log entry only
// for a valid invitation that is still unused. Strangers therefore cannot grow the log by guessing.
func (o owner) Accept(ctx context.Context, secret protocol.Secret) (protocol.Grant, error) {
	grant, err := o.grantFor(secret)
	if !errors.Is(err, errNotRedeemed) {
		return grant, err
	}
	out, err := o.redeem(ctx, secret)
	if err != nil {
		return protocol.Grant{}, err
	}
	grant, err = o.grantFor(secret)
	switch {
	case !errors.Is(err, errNotRedeemed):
		return grant, err
	case out.Reason == meta.ReasonKeyTaken:
		return protocol.Grant{}, &protocol.Refusal{Code: protocol.Invalid}
	}
	return protocol.Grant{}, fmt.Errorf("redeem an invitation: %s", out.Reason)
}

var errNotRedeemed = errors.New("the invitation is still open")

// grantFor returns the grant if o.key has already redeemed the invitation with this secret. It returns errNotRedeemed
// if the invitation is unused and o.key may redeem it. Any other error says why the key cannot have the share.
func (o owner) grantFor(secret protocol.Secret) (protocol.Grant, error) {
	s := o.server
	v := s.opts.Machine.View()
	defer v.Close()
	if err := s.checkServing(v); err != nil {
		return protocol.Grant{}, err
	}
	share, ok, err := v.Shares().OfInvitation(secret.Hash())
	switch {
	case err != nil:
		return protocol.Grant{}, err
	case !ok:
		return protocol.Grant{}, &protocol.Refusal{Code: protocol.UnknownGuest}
	case !share.Guest.IsZero() && share.Guest != o.key:
		return protocol.Grant{}, &protocol.Refusal{Code: protocol.Used}
	}
	if err := s.checkNotEnded(share); err != nil {
		return protocol.Grant{}, err
	}
	if share.Guest == o.key {
		s.presence.touch(share.ID)
		return s.grantOf(v, share)
	}
	taken, err := v.Members().KnowsKey(o.key)
	if err != nil {
		return protocol.Grant{}, err
	}
	if taken {
		return protocol.Grant{}, &protocol.Refusal{Code: protocol.Invalid}
	}
	return protocol.Grant{}, errNotRedeemed
}

func (o owner) redeem(ctx context.Context, secret protocol.Secret) (meta.Outcome, error) {
	s := o.server
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := s.opts.Quorum.WaitLeader(ctx); err != nil {
		return meta.Outcome{}, err
	}
	// Wait fails at once if the caller's turn would come after the deadline of ctx. So callers that hang up while
	// waiting cannot build a queue longer than cluster.CommitTimeout.
	if err := s.accepts.Wait(ctx); err != nil {
		return meta.Outcome{}, err
	}
	cmd := command.ShareCmd{Op: command.ShareAccept, Invitation: secret.Hash(), Guest: o.key, Salt: newSalt()}
	return s.opts.Proposer.Do(ctx, cmd)
}

// Read implements protocol.Owner.
func (o owner) Read(ctx context.Context, parts []protocol.Part, got func(int, []byte) error) error {
	_, share, err := o.server.lookUp(o.key)
	if err != nil {
		return err
	}
	return o.server.opts.Source.Read(ctx, share, parts, got)
}

// ReadCompressed implements protocol.CompressedReader.
func (o owner) ReadCompressed(ctx context.Context, parts []protocol.Part, got func(int, []byte, int) error) error {
	_, share, err := o.server.lookUp(o.key)
	if err != nil {
		return err
	}
	return o.server.opts.Source.ReadCompressed(ctx, share, parts, got)
}

// Commit implements protocol.Owner.
func (o owner) Commit(ctx context.Context, save protocol.Save, content io.Reader) (protocol.Receipt, error) {
	s := o.server
	g, share, err := s.lookUp(o.key)
	if err != nil {
		return protocol.Receipt{}, err
	}
	receipt, err := s.opts.Receiver.Commit(ctx, share, save, content)
	s.mu.Lock()
	defer s.mu.Unlock()
	// Have the feeds send the grant again. A save can change Grant.Used without creating a revision, and then nothing
	// else might wake them.
	g.wakeFeeds()
	return receipt, err
}

func (s *Server) grantOf(v *meta.View, share meta.Share) (protocol.Grant, error) {
	folder, _, err := v.Folder(share.Folder)
	if err != nil {
		return protocol.Grant{}, err
	}
	return protocol.Grant{
		Folder: folder.Name, Guest: share.Name, Owner: s.opts.Members.NameInHistory(share.CreatedBy),
		Write: share.Write, AllowHooks: share.AllowHooks, Expires: share.Expires, Quota: share.Quota, Used: share.Used,
		Members: s.contacts(protocol.MaxContacts, addrbook.MaxAddresses), Recognition: recognitionOf(share),
	}, nil
}

// An invitation names at most tokenMembers members, with at most tokenAddresses addresses each, so that it stays short
// enough to paste.
const (
	tokenMembers   = 3
	tokenAddresses = 4
)

// TokenContacts returns the members to name in an invitation. If any member has a public address, the result includes
// such an address.
func (s *Server) TokenContacts() []protocol.Contact { return s.contacts(tokenMembers, tokenAddresses) }

// contacts returns up to limit members, each with at most the given number of its best addresses. This member comes
// first, then servers with a public or relayed address, then other members with such an address, then the rest. The
// order ignores who is online. Otherwise the grant would change, and be sent to every guest, whenever a member came or
// went.
func (s *Server) contacts(limit, addresses int) []protocol.Contact {
	self := s.opts.Members.Self()
	var all []protocol.Contact
	for _, r := range s.opts.Members.Records() {
		if best := cluster.BestAddresses(s.opts.Addresses, r.ID, addresses); len(best) > 0 {
			all = append(all, protocol.Contact{Key: r.ID, Addresses: best})
		}
	}
	rank := func(c protocol.Contact) int {
		switch {
		case c.Key == self:
			return 0
		case !slices.ContainsFunc(c.Addresses, cluster.ReachesFar):
			return 3
		case s.opts.Members.IsServer(c.Key):
			return 1
		}
		return 2
	}
	slices.SortFunc(all, func(a, b protocol.Contact) int { return cmp.Or(rank(a)-rank(b), bytes.Compare(a.Key[:], b.Key[:])) })
	return all[:min(len(all), limit)]
}
