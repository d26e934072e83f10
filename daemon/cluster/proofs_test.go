package cluster

import (
	"bytes"
	"log/slog"
	"math"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

var proofCluster = id.Cluster{9}

func newKey(t testing.TB) *transport.Identity {
	t.Helper()
	key, err := transport.NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// prover is a node whose log the test writes.
type prover struct {
	*Proofs
	t         *testing.T
	key       *transport.Identity
	members   *Members
	env       meta.Envelope
	hasLeader bool
	onlyVoter bool
}

// newProver returns a node that knows the given members from its invite, and has none of the log.
func newProver(t *testing.T, others ...command.NodeRecord) *prover {
	t.Helper()
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	machine, err := meta.NewStateMachine(oneDB{db}, nil)
	if err != nil {
		t.Fatal(err)
	}
	p := &prover{t: t, key: newKey(t)}
	store := localStore(t)
	if p.members, err = NewMembers(p.key.ID(), machine, store, append(others, command.NodeRecord{ID: p.key.ID()})); err != nil {
		t.Fatal(err)
	}
	p.Proofs = NewProofs(ProofsOptions{
		Cluster: proofCluster, Identity: p.key, Members: p.members, Local: store,
		HasLeader:   func() bool { return p.hasLeader },
		IsOnlyVoter: func() bool { return p.onlyVoter },
		Log:         slog.New(slog.DiscardHandler),
	})
	return p
}

// found starts the log, and admits the given nodes.
func (p *prover) found(others ...*transport.Identity) *prover {
	self := p.key.ID()
	p.env = meta.Envelope{Node: self, Session: id.NewSession()}
	apply(p.t, p.members.machine, 1, meta.Envelope{Node: self}, command.ClusterCmd{
		ID: proofCluster, First: command.NodeRecord{ID: self, Name: "a"},
	})
	apply(p.t, p.members.machine, 2, p.env, command.Session{})
	for _, other := range others {
		p.admit(other)
	}
	return p
}

func (p *prover) index() uint64 { return p.members.machine.AppliedIndex() }

func (p *prover) commit(c command.Command) {
	p.env.Sequence++
	apply(p.t, p.members.machine, p.index()+1, p.env, c)
	if err := p.members.Refresh(); err != nil {
		p.t.Fatal(err)
	}
}

func (p *prover) admit(key *transport.Identity) {
	p.commit(command.InviteCmd{Op: command.InviteAdd, Hash: id.Digest(key.ID())})
	p.commit(command.NodeCmd{
		Op: command.NodeAdmit, Invite: id.Digest(key.ID()), Record: command.NodeRecord{ID: key.ID(), Name: "n"},
	})
}

func (p *prover) remove(key *transport.Identity) {
	p.commit(command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: key.ID()}})
}

// accepts presents a proof, and reports whether the node is a member afterwards.
func (p *prover) accepts(key *transport.Identity, proof ...statement) bool {
	_ = p.Accept(key.ID(), encodeProof(proof)) // the membership is what counts
	return p.members.IsMember(key.ID())
}

func says(signer, subject *transport.Identity, index uint64) statement {
	return signStatement(signer, proofCluster, subject.ID(), logPosition{index: index})
}

func TestProofsThatAreRefused(t *testing.T) {
	peer, removed, replaced, newcomer, unknown := newKey(t), newKey(t), newKey(t), newKey(t), newKey(t)
	p := newProver(t).found(peer, removed, replaced)
	p.remove(removed)
	p.commit(command.NodeCmd{Op: command.NodeReplace, Old: replaced.ID(), Record: command.NodeRecord{ID: id.Node{7}}})
	later := p.index() + 1
	altered := says(peer, newcomer, p.index())
	altered.Index = later
	for name, c := range map[string]struct {
		key   *transport.Identity
		proof []statement
	}{
		"no statements":       {newcomer, nil},
		"about another key":   {newcomer, []statement{says(peer, unknown, later)}},
		"for another cluster": {newcomer, []statement{signStatement(peer, id.Cluster{8}, newcomer.ID(), logPosition{index: later})}},
		"altered":             {newcomer, []statement{altered}},
		"overtaken":           {newcomer, []statement{says(peer, newcomer, p.index())}},
		"overtaken link":      {newcomer, []statement{says(unknown, newcomer, later), says(peer, unknown, p.index())}},
		"circular":            {newcomer, []statement{says(unknown, newcomer, later), says(newcomer, unknown, later)}},
		"from before a reset": {newcomer, []statement{says(p.key, newcomer, later)}},
		"removed signer":      {newcomer, []statement{says(removed, newcomer, later)}},
		"replaced signer":     {newcomer, []statement{says(replaced, newcomer, later)}},
		"removed link":        {newcomer, []statement{says(removed, newcomer, later), says(peer, removed, later)}},
		"removed subject":     {removed, []statement{says(peer, removed, later)}},
		"replaced subject":    {replaced, []statement{says(peer, replaced, later)}},
	} {
		if p.accepts(c.key, c.proof...) {
			t.Fatalf("%s: accepted", name)
		}
	}
	valid := says(peer, newcomer, later)
	p.hasLeader = true
	if p.accepts(newcomer, valid) {
		t.Error("a node with a leader accepted a proof")
	}
	if newProver(t, command.NodeRecord{ID: peer.ID()}).accepts(newcomer, valid) {
		t.Error("a node without a log accepted a proof")
	}
	p.hasLeader = false
	if !p.accepts(newcomer, valid) {
		t.Error("a valid proof was refused")
	}
}

// The only voter has admitted every member itself. So it accepts nothing but its own word, for a key that it has forgotten.
func TestOnlyVoterAcceptsAMemberThatItHasForgotten(t *testing.T) {
	peer, removed, replaced, forgotten := newKey(t), newKey(t), newKey(t), newKey(t)
	p := newProver(t).found(peer, removed, replaced)
	p.remove(removed)
	p.commit(command.NodeCmd{Op: command.NodeReplace, Old: replaced.ID(), Record: command.NodeRecord{ID: id.Node{7}}})
	p.hasLeader = true
	p.onlyVoter = true
	later := p.index() + 1
	altered := says(p.key, forgotten, later)
	altered.Index++
	for name, c := range map[string]struct {
		key   *transport.Identity
		proof []statement
	}{
		"no statements":         {forgotten, nil},
		"another member's word": {forgotten, []statement{says(peer, forgotten, later)}},
		"its own word":          {forgotten, []statement{says(forgotten, forgotten, later)}},
		"about another key":     {forgotten, []statement{says(p.key, peer, later)}},
		"altered":               {forgotten, []statement{altered}},
		"for another cluster":   {forgotten, []statement{signStatement(p.key, id.Cluster{8}, forgotten.ID(), logPosition{index: later})}},
		"removed subject":       {removed, []statement{says(p.key, removed, later)}},
		"replaced subject":      {replaced, []statement{says(p.key, replaced, later)}},
	} {
		if p.accepts(c.key, c.proof...) {
			t.Fatalf("%s: accepted", name)
		}
	}
	if !p.accepts(forgotten, says(p.key, forgotten, later)) {
		t.Fatal("a forgotten member was refused")
	}

	// The log of this node will never confirm the member, so catching up with it proves nothing.
	p.admit(newKey(t))
	if err := p.members.EndIntroductions(); err != nil {
		t.Fatal(err)
	}
	if !p.members.IsMember(forgotten.ID()) {
		t.Error("the forgotten member lapsed before it could be a witness")
	}
}

// A machine that was restored from a backup and recovered has a shorter log, and may never have heard of the
// thief that it shuts out. Its own statements from before then must not let the thief in.
func TestRecoveryVoidsStatements(t *testing.T) {
	restored, thief, newcomer := newKey(t), newKey(t), newKey(t)
	p := newProver(t).found()
	apply(t, p.members.machine, p.index()+1, meta.Envelope{Node: p.key.ID()}, command.RecoverCmd{Recoveries: 1})
	p.admit(restored)
	later := p.index() + 100
	if p.accepts(thief, says(restored, thief, later)) {
		t.Error("a statement from before the recovery was accepted")
	}
	if !p.accepts(newcomer, signStatement(restored, proofCluster, newcomer.ID(), logPosition{1, later})) {
		t.Error("a statement from after the recovery was refused")
	}
}

func TestProvenMembersAreProvisional(t *testing.T) {
	peer, thief, middle, newcomer, fake := newKey(t), newKey(t), newKey(t), newKey(t), newKey(t)
	p := newProver(t).found(peer, thief)
	start := p.index()
	if !p.accepts(newcomer, says(peer, middle, start+2), says(middle, newcomer, start+4)) || p.members.IsMember(middle.ID()) {
		t.Fatalf("a chain made these members: %v", p.members.Nodes())
	}
	if len(p.Issue(newcomer.ID())) > 0 || p.accepts(fake, says(newcomer, fake, math.MaxUint64)) {
		t.Error("a provisional member's word or membership was passed on")
	}
	for _, key := range []*transport.Identity{middle, newcomer} {
		p.admit(key)
		if !p.members.IsMember(newcomer.ID()) {
			t.Fatal("the member was dropped while the log confirmed its chain")
		}
	}

	for name, end := range map[string]func(){
		"the log passed the statement": func() { p.admit(newKey(t)); p.admit(newKey(t)) },
		"the node caught up":           func() { _ = p.members.EndIntroductions() },
	} {
		accepted := p.accepts(fake, says(thief, fake, p.index()+3))
		if end(); !accepted || p.members.IsMember(fake.ID()) {
			t.Errorf("%s: accepted %v, members %v", name, accepted, p.members.Nodes())
		}
	}
	accepted := p.accepts(fake, says(thief, fake, math.MaxUint64))
	if p.remove(thief); !accepted || p.members.IsMember(fake.ID()) {
		t.Errorf("the signer was removed: accepted %v, members %v", accepted, p.members.Nodes())
	}
}

// c has only ever been connected to b, and b only to a. A node that knows only a accepts c.
func TestStatementsArePassedOnAndSaved(t *testing.T) {
	c := newProver(t)
	b := newProver(t).found(newKey(t), c.key)
	a := newProver(t).found(newKey(t), b.key)
	if !b.Collect(a.Issue(b.key.ID())) || !c.Collect(b.Issue(c.key.ID())) {
		t.Fatal("the statements were not collected")
	}
	if c.Collect(b.Issue(c.key.ID())) {
		t.Error("the same statements changed the proof again")
	}
	absent := newProver(t).found(a.key)
	if err := absent.Accept(c.key.ID(), NewProofs(c.opts).Own()); err != nil {
		t.Errorf("the proof after a restart: %v", err)
	}
	for range 2 * maxStatements {
		c.Collect(encodeProof([]statement{says(newKey(t), c.key, 1)}))
	}
	if err := newProver(t).found(b.key).Accept(c.key.ID(), c.Own()); err != nil {
		t.Errorf("the proof after too many statements: %v", err)
	}
}

func FuzzDecodeProof(f *testing.F) {
	a, b := newKey(f), newKey(f)
	f.Add(encodeProof([]statement{says(a, b, 7), says(b, a, 8)}))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		proof, err := decodeProof(proofCluster, data)
		if err != nil {
			return
		}
		if len(proof) > maxStatements || !bytes.Equal(encodeProof(proof), data) {
			t.Errorf("decoded %d statements that differ from the input", len(proof))
		}
		shortestChain(b.ID(), proof, func(id.Node) bool { return false })
	})
}
