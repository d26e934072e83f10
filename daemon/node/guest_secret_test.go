//go:build unix

package node

import (
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// recognitionOf follows the feed of g until a grant has a secret.
func (f *hostFixture) recognitionOf(g wireGuest) protocol.Secret {
	c := f.dial(g.key, f.n)
	defer c.Close()
	var secret *protocol.Secret
	f.follow(c, protocol.Cursor{}).until(func(item protocol.Item) bool {
		if item.Grant != nil {
			secret = item.Grant.Recognition
		}
		return secret != nil
	})
	return *secret
}

// storedRecognition returns the secret of g as any member can read it.
func (f *hostFixture) storedRecognition(g wireGuest) protocol.Secret {
	v := f.n.machine.View()
	defer v.Close()
	share, _, err := v.Shares().Get(g.share)
	f.must(err)
	return protocol.Secret(share.Recognition())
}

func (f *hostFixture) ownContact() protocol.Contact {
	return protocol.Contact{Key: f.n.self, Addresses: []string{f.n.transport.ListenAddr().String()}}
}

func TestMemberCannotSaltForItsOwnRemoval(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	g := f.guest("friend")
	d := &doorstep{t: t, ctx: f.ctx, node: f.n}
	stolen := d.newKey()
	d.admit(stolen, "stolen")
	f.propose(command.ShareCmd{Op: command.ShareSalt, ID: g.share, Salt: id.Digest{7}})
	known := f.storedRecognition(g)
	d.remove(stolen)
	if f.recognitionOf(g) == known {
		t.Error("the guest gets a secret that the removed member knows")
	}
}

func TestEachRemovalOfAKeyRenewsTheSecret(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	g := f.guest("friend")
	d := &doorstep{t: t, ctx: f.ctx, node: f.n}
	key := d.newKey()
	for round := range 2 {
		d.admit(key, "laptop")
		known := f.storedRecognition(g)
		d.remove(key)
		if f.recognitionOf(g) == known {
			t.Errorf("after removal %d, the guest gets a secret that the removed member knows", round+1)
		}
	}
}

func TestAbandonedChallengesDelayNobody(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	secret := f.recognitionOf(f.guest("friend"))
	stranger := f.stranger().key
	address := f.ownContact().Addresses[0]
	const kindProve = 6
	payload := append([]byte("\x81\xa9challenge\xc4\x20"), make([]byte, 32)...)
	var flood sync.WaitGroup
	for range 16 {
		flood.Go(func() {
			for range 40 {
				conn, err := transport.DialKey(f.ctx, stranger, address, f.n.self, transport.ProtoGuest)
				if err != nil {
					continue // The member may shed strangers.
				}
				_, _ = conn.Write(rawFrame(kindProve, uint32(len(payload)), payload))
				time.Sleep(20 * time.Millisecond)
				_ = conn.Close()
			}
		})
	}
	flood.Wait()
	f.must(protocol.Challenge(f.ctx, secret, f.ownContact()))
}

func TestSupersededClusterAnswersNoGuest(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	g := f.guest("friend")
	secret := f.recognitionOf(g)
	open := protocol.NewSecret()
	f.propose(command.ShareCmd{
		Op: command.ShareAdd, ID: command.ShareID{1}, Folder: f.docs(), Name: "x", Invitation: open.Hash(),
	})
	f.n.backups.ObserveSupersession(peers.Supersession{Version: 1, Name: "bucket", Writer: id.Node{9}})

	if _, err := f.stranger().Accept(f.ctx, open); err == nil {
		t.Error("an invitation was redeemed")
	}
	if _, err := f.dial(g.key, f.n).Accept(f.ctx, g.secret); err == nil {
		t.Error("a guest got its grant")
	}
	if protocol.Challenge(f.ctx, secret, f.ownContact()) == nil {
		t.Error("the member passes for a successor")
	}
}
