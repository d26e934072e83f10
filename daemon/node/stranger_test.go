package node

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// doorstep calls the port of a cluster's only running node, as a modified program would.
type doorstep struct {
	t       *testing.T
	ctx     context.Context
	node    *node
	address string // as in the address book
}

func newDoorstep(t *testing.T) *doorstep {
	_, h := newHome(t)
	d := &doorstep{t: t, ctx: testContext(t)}
	t.Cleanup(startNode(t, d.ctx, h, func(n *node) { d.node = n }))
	d.must(d.node.quorum.Barrier(d.ctx))
	d.address = d.node.transport.ListenAddr().String()
	return d
}

func (d *doorstep) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *doorstep) newKey() *transport.Identity {
	key, err := transport.NewIdentity()
	d.must(err)
	return key
}

func (d *doorstep) contacts() []join.Member {
	return []join.Member{{ID: d.node.self, Addresses: []string{d.address}}}
}

func (d *doorstep) invite() join.Token {
	invite, err := api.OpInvite.Call(d.ctx, d.node.api(), api.InviteRequest{Role: "learner"})
	d.must(err)
	token, err := join.ParseToken(invite.Token)
	d.must(err)
	return token
}

// admit makes a key a member, and returns the signature that its record has.
func (d *doorstep) admit(key *transport.Identity, name string) (signature string) {
	r, err := join.Request(d.ctx, key, d.invite(), name, "127.0.0.1:1")
	d.must(err)
	d.must(join.Confirm(d.ctx, key, r))
	own := slices.IndexFunc(r.Nodes, func(n command.NodeRecord) bool { return n.ID == key.ID() })
	return hex.EncodeToString(r.Nodes[own].Signature)
}

func (d *doorstep) remove(key *transport.Identity) {
	out, err := d.node.proposer.Do(d.ctx, command.NodeCmd{
		Op: command.NodeRemove, Record: command.NodeRecord{ID: key.ID()},
	})
	if err != nil || out.Kind == meta.Refused {
		d.t.Fatalf("remove a member: %+v, %v", out, err)
	}
	d.must(d.node.members.Refresh())
}

func (d *doorstep) isMember(key *transport.Identity) bool {
	v := d.node.machine.View()
	defer v.Close()
	_, member, err := v.Members().Get(key.ID())
	d.must(err)
	return member
}

// proposals counts what the node has put into the log for the cluster as a whole, refused or not.
// Unlike the log index, it leaves out Raft's own entries, which follow a change of members at any time.
func (d *doorstep) proposals() id.Sequence {
	v := d.node.machine.View()
	defer v.Close()
	lane, err := v.Lane(d.node.self, id.Folder{})
	d.must(err)
	return lane.Last
}

// send writes a message in a protocol, and returns the connection for reading the answer.
func (d *doorstep) send(key *transport.Identity, proto transport.Proto, message []byte) *transport.Conn {
	c, err := transport.DialKey(d.ctx, key, d.contacts()[0].Addresses[0], d.node.self, proto)
	d.must(err)
	d.t.Cleanup(func() { _ = c.Close() })
	_, _ = c.Write(message) // The node may have hung up already.
	return c
}

// fields is a join request.
type fields map[string]any

// ask sends a join request with the right cluster and a valid address, unless it has others. It returns the answer.
func (d *doorstep) ask(key *transport.Identity, request fields) string {
	complete := fields{"cluster": d.node.cfg.Cluster, "advertise": "127.0.0.1:1"}
	maps.Copy(complete, request)
	body, err := json.Marshal(complete)
	d.must(err)
	c := d.send(key, transport.ProtoJoin, append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	defer c.Close()
	var size uint32
	d.must(binary.Read(c, binary.BigEndian, &size))
	answer := make([]byte, size)
	_, err = io.ReadFull(c, answer)
	d.must(err)
	return string(answer)
}

// signatures returns what signer can sign about a new key, under the domains of this release and of 0.3.0.
func (d *doorstep) signatures(signer *transport.Identity, subject id.Node) (all []string) {
	old := signer.ID()
	for domain, message := range map[string][]byte{
		"lockstep 2026 node admission v1\x00":   subject[:],
		"lockstep 2026 node copy v1\x00":        subject[:],
		"lockstep 2026 node replacement v1\x00": slices.Concat(old[:], subject[:]),
		"lockstep 2026 node replacement v2\x00": slices.Concat(old[:], subject[:]),
	} {
		signature := ed25519.Sign(signer.Key(), slices.Concat([]byte(domain), d.node.cfg.Cluster[:], message))
		all = append(all, hex.EncodeToString(signature))
	}
	return all
}

// tryProofs presents each proof both as that of a copy of signer and as that of its replacement.
func (d *doorstep) tryProofs(key *transport.Identity, signer id.Node, proofs ...string) (answers []string) {
	for _, proof := range proofs {
		answers = append(answers,
			d.ask(key, fields{"copy_of": signer, "proof": proof}),
			d.ask(key, fields{"old": signer, "proof": proof}),
			d.ask(key, fields{"old": signer, "copy_of": signer, "proof": proof}),
		)
	}
	return answers
}

// expectNoEffect fails the test if attack makes the node propose anything, or believe that it was removed.
func (d *doorstep) expectNoEffect(what string, attack func()) {
	d.t.Helper()
	before := d.proposals()
	attack()
	d.must(d.node.quorum.Barrier(d.ctx))
	if added := d.proposals() - before - 1; added > 0 {
		d.t.Errorf("%s: the log grew by %d proposals", what, added)
	}
	if d.node.quorum.Removed() {
		d.t.Fatalf("%s: the node believes that it was removed", what)
	}
}

// This test sends every message that the sync port and a relay accept before authentication. Keep it in step with
// the table in docs/design/security.md.
func TestStrangersCauseAndLearnNothing(t *testing.T) {
	t.Parallel()
	t.Run("at the port", func(t *testing.T) {
		d := newDoorstep(t)
		d.tryOpenings()
		d.tryMessages()
	})
	t.Run("through a relay", func(t *testing.T) {
		d := newDoorstep(t)
		access := d.goThroughRelay()
		d.tryOpenings()
		d.tryMessages()
		d.expectNoEffect("the relay's own protocol", func() { d.tryRelayMessages(access) })
	})
}

// tryMessages sends the messages of Lockstep's protocols with hostile values.
func (d *doorstep) tryMessages() {
	t := d.t
	stranger, accomplice := d.newKey(), d.newKey()
	var answers []string
	for name, request := range map[string]fields{
		"join":             {"secret": id.Sum([]byte("guess")), "name": "a"},
		"join, no secret":  {},
		"join, bad name":   {"name": "../\x1b[2J"},
		"join, elsewhere":  {"cluster": id.Cluster{1}},
		"confirm":          {"confirm": true},
		"confirm and more": {"confirm": true, "old": d.node.self, "copy_of": d.node.self},
		"status":           {"ask": true},
		"status, token":    {"ask": true, "secret": id.Sum([]byte("guess"))},
		"status, commit":   {"ask": true, "commit": join.Commit{Revision: math.MaxInt64}},
		"status, versions": {"ask": true, "versions": join.Versions{List: make([]join.Version, join.MaxVersions)}},
		"compare, removed": {"ask": true, "standing": join.MemberStatus{Former: true, RemovedBy: "a"}},
		"compare, lost":    {"ask": true, "standing": join.MemberStatus{Lost: true, Recoveries: 1, Fork: math.MaxUint64}},
		"compare, copy":    {"ask": true, "standing": join.MemberStatus{Replaced: true, Split: true}},
	} {
		d.expectNoEffect(name, func() { answers = append(answers, d.ask(stranger, request)) })
	}
	for name, signer := range map[string]*transport.Identity{"its own key": stranger, "another stranger": accomplice} {
		d.expectNoEffect("copy or replace "+name, func() {
			proofs := d.signatures(signer, stranger.ID())
			answers = append(answers, d.tryProofs(stranger, signer.ID(), proofs...)...)
			answers = append(answers, d.tryProofs(stranger, d.node.self, proofs...)...)
		})
	}
	for _, answer := range answers {
		var got map[string]any
		d.must(json.Unmarshal([]byte(answer), &got))
		delete(got, "code")
		delete(got, "message")
		if rest := fmt.Sprint(got); rest != "map[]" && rest != "map[standing:map[]]" {
			t.Errorf("a stranger was told %s", answer)
		}
	}

	junk := []byte(strings.Repeat("\xff", transport.MaxProof))
	d.expectNoEffect("members' protocol", func() {
		if answer, _ := io.ReadAll(d.send(stranger, transport.ProtoMember, junk)); len(answer) > 0 {
			t.Errorf("the members' protocol answered %q", answer)
		}
	})
	d.expectNoEffect("proof of membership", func() {
		for _, proof := range [][]byte{nil, junk} {
			message := append(binary.BigEndian.AppendUint16(nil, uint16(len(proof))), proof...)
			if answer, _ := io.ReadAll(d.send(stranger, transport.ProtoMeet, message)); string(answer) != "\x00\x00" {
				t.Errorf("a proof was answered with %q", answer)
			}
		}
	})
	d.expectNoEffect("invitation to a share", func() {
		owner := protocol.Contact{Key: d.node.self, Addresses: d.contacts()[0].Addresses}
		client, err := protocol.Dial(d.ctx, stranger, []protocol.Contact{owner})
		d.must(err)
		defer client.Close()
		_, err = client.Accept(d.ctx, protocol.Secret{1})
		if refusal, ok := errors.AsType[*protocol.Refusal](err); !ok || refusal.Code != protocol.UnknownGuest {
			t.Errorf("a guessed invitation: %v", err)
		}
	})
	d.expectNoEffect("challenge to a successor", func() {
		owner := protocol.Contact{Key: d.node.self, Addresses: d.contacts()[0].Addresses}
		for _, guess := range []protocol.Secret{{}, {1}} {
			err := protocol.Challenge(d.ctx, guess, owner)
			if refusal, ok := errors.AsType[*protocol.Refusal](err); !ok || refusal.Code != protocol.UnknownGuest {
				t.Errorf("a guessed challenge: %v", err)
			}
		}
	})
}

// Not even the cluster ID, which every old token shows, lets a stranger watch the log advance.
func TestStrangersCannotFindTheLogIndex(t *testing.T) {
	t.Parallel()
	d := newDoorstep(t)
	stranger := d.newKey()
	for _, ask := range []bool{false, true} {
		early := d.ask(stranger, fields{"ask": ask, "index": 1})
		late := d.ask(stranger, fields{"ask": ask, "index": math.MaxInt64})
		if early != late {
			t.Errorf("the answer depends on the index: %s, but %s", early, late)
		}
	}
}

func TestFormerKeysStayOut(t *testing.T) {
	t.Parallel()
	d := newDoorstep(t)
	cluster := d.node.cfg.Cluster
	staysOut := func(what string, key *transport.Identity, attack func()) {
		t.Helper()
		d.expectNoEffect(what, attack)
		if d.isMember(key) {
			t.Errorf("%s: the key is a member again", what)
		}
	}

	stolen := d.newKey()
	admission := d.admit(stolen, "stolen")
	d.remove(stolen)
	staysOut("the signature of its admission", stolen, func() { d.tryProofs(stolen, d.node.self, admission) })

	original, clone := d.newKey(), d.newKey()
	d.admit(original, "original")
	_, err := join.RequestAsCopy(d.ctx, original, clone, cluster, d.contacts(), "clone", "127.0.0.1:1")
	d.must(err)
	d.remove(clone)
	staysOut("a removed copy's proof", clone, func() { d.tryProofs(clone, original.ID(), d.signatures(original, clone.ID())...) })

	next := d.newKey()
	_, err = join.Replace(d.ctx, original, next, cluster, d.contacts()[0], "127.0.0.1:1")
	d.must(err)
	staysOut("a replaced key", original, func() { d.tryProofs(original, next.ID(), d.signatures(next, original.ID())...) })

	d.remove(next)
	staysOut("a repeated replacement", next, func() { d.tryProofs(next, original.ID(), d.signatures(original, next.ID())...) })
	for _, former := range []*transport.Identity{stolen, original, clone, next} {
		fresh := d.newKey()
		staysOut("a former key's signature", fresh, func() { d.tryProofs(fresh, former.ID(), d.signatures(former, fresh.ID())...) })
	}

	d.admit(stolen, "found")
}

// 0.3.0 signed admissions before it knew whether the log would accept them, so strangers may have some.
func TestSignaturesOfEarlierReleasesAdmitNobody(t *testing.T) {
	t.Parallel()
	d := newDoorstep(t)
	key := d.newKey()
	subject := key.ID()
	message := slices.Concat([]byte("lockstep 2026 node admission v1\x00"), d.node.cfg.Cluster[:], subject[:])
	proof := hex.EncodeToString(ed25519.Sign(d.node.ident.Key(), message))
	d.expectNoEffect("an admission by 0.3.0", func() { d.tryProofs(key, d.node.self, proof) })
}

// A member that lags passes on the request of a key that the leader knows to be gone.
func TestRefusedReplacementIsNotTheProposersRemoval(t *testing.T) {
	t.Parallel()
	d := newDoorstep(t)
	out, err := d.node.proposer.Do(d.ctx, command.NodeCmd{
		Op: command.NodeReplace, Old: id.Node{1}, Record: command.NodeRecord{ID: id.Node{2}},
	})
	if err != nil || out.Kind != meta.Refused {
		t.Fatalf("got %+v, %v; want a refusal", out, err)
	}
	d.expectNoEffect("the refusal", func() {})
}

// An honest machine returns with an invite, but a thief may have a backup with its old key.
func TestReturningDoesNotReviveTheOldKey(t *testing.T) {
	t.Parallel()
	d := newDoorstep(t)
	old, next, thief := d.newKey(), d.newKey(), d.newKey()
	d.admit(old, "laptop")
	d.remove(old)
	token := d.invite()
	d.expectNoEffect("a token holder's invalid requests", func() {
		secret := id.Digest(token.Secret)
		d.ask(thief, fields{"secret": secret, "advertise": strings.Repeat("a", meta.MaxAddress-1) + ":1"})
		for _, proof := range d.signatures(thief, thief.ID()) {
			d.ask(thief, fields{"secret": secret, "old": thief.ID(), "proof": proof})
		}
	})
	for range 2 { // The first response may be lost.
		d.must(join.Return(d.ctx, old, next, token, "laptop", "127.0.0.1:1"))
	}
	d.expectNoEffect("the old key", func() { d.tryProofs(thief, old.ID(), d.signatures(old, thief.ID())...) })
	r, err := join.Replace(d.ctx, old, next, token.Cluster, d.contacts()[0], "127.0.0.1:1")
	if err != nil || r.Name != "laptop" || d.isMember(old) {
		t.Errorf("finishing the rejoin: %+v, %v", r, err)
	}
	if err := join.Return(d.ctx, old, thief, token, "thief", "127.0.0.1:1"); !errors.Is(err, join.ErrUsedToken) {
		t.Errorf("the same token again: %v", err)
	}
}
