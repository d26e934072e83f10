package cluster

import (
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// proofNote is the key of this node's encoded proof in the local store.
const proofNote = "proof"

var (
	errHasLeader = errors.New("this machine gets the members from its leader")
	errNoChain   = errors.New("no current statement leads to a member that this machine knows")
	errNoRoom    = errors.New("its signer has introduced too many machines")
)

// ProofsOptions holds the dependencies of Proofs. All are required.
type ProofsOptions struct {
	Cluster   id.Cluster
	Identity  *transport.Identity
	Members   *Members
	Local     *local.DB
	HasLeader func() bool
	// IsOnlyVoter reports whether this node is the only voter.
	IsOnlyVoter func() bool
	Log         *slog.Logger
}

// Proofs lets members that have never met accept each other. Connected members sign statements about
// each other, and pass on those that they hold. A node's proof is the statements that lead to it.
// Proofs implements transport.Proofs, and is safe for concurrent use.
type Proofs struct {
	opts ProofsOptions

	mu     sync.Mutex  // guards the fields below
	own    []statement // see leadingTo
	issued map[id.Node]statement
}

// NewProofs returns Proofs with the statements that earlier runs have collected.
func NewProofs(opts ProofsOptions) *Proofs {
	p := &Proofs{opts: opts, issued: make(map[id.Node]statement)}
	if err := p.load(); err != nil {
		opts.Log.Info("ignoring the saved proof of membership; other members will renew it", "error", err)
	}
	return p
}

func (p *Proofs) load() error {
	var data []byte
	if _, err := p.opts.Local.ReadNote(proofNote, &data); err != nil {
		return err
	}
	saved, err := decodeProof(p.opts.Cluster, data)
	p.own = leadingTo(p.opts.Identity.ID(), saved) // none, if the key has been replaced
	return err
}

func (p *Proofs) save() error {
	data, err := json.Marshal(encodeProof(p.own))
	if err != nil {
		return err
	}
	return p.opts.Local.SetNote(proofNote, data, true)
}

// Own implements transport.Proofs.
func (p *Proofs) Own() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return encodeProof(p.own)
}

// Issue implements transport.Proofs. It vouches only for members that the log has admitted.
func (p *Proofs) Issue(member id.Node) []byte {
	at, confirmed := p.opts.Members.confirmedAt(member)
	if !confirmed {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s, signed := p.issued[member]
	if !signed || s.Recoveries != at.recoveries {
		s = signStatement(p.opts.Identity, p.opts.Cluster, member, at)
		p.issued[member] = s
	}
	proof := append([]statement{s}, p.own...)
	return encodeProof(proof[:min(len(proof), maxStatements)])
}

// Collect implements transport.Proofs.
func (p *Proofs) Collect(issued []byte) bool {
	received, err := decodeProof(p.opts.Cluster, issued)
	if err != nil {
		p.opts.Log.Debug("ignoring a member's statements", "error", err)
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// If there are too many, those of former members go first.
	var current, former []statement
	recoveries := p.opts.Members.position().recoveries
	for _, s := range slices.Concat(p.own, received) {
		if s.Recoveries < recoveries {
			continue // It is void, and must not take the place of a new one by the same signer.
		}
		if p.opts.Members.IsMember(s.Signer) {
			current = append(current, s)
		} else {
			former = append(former, s)
		}
	}
	next := leadingTo(p.opts.Identity.ID(), append(current, former...))
	next = next[:min(len(next), maxStatements)]
	if slices.Equal(next, p.own) {
		return false
	}
	p.own = next
	if err := p.save(); err != nil {
		p.opts.Log.Warn("cannot save the proof of membership", "error", err)
	}
	return true
}

// Wanted implements transport.Proofs. A node that has a leader learns of new members from the log.
func (p *Proofs) Wanted() bool { return !p.opts.HasLeader() }

// Accept implements transport.Proofs.
func (p *Proofs) Accept(stranger id.Node, proof []byte) error {
	if p.opts.IsOnlyVoter() {
		return p.acceptForgotten(stranger, proof)
	}
	if !p.Wanted() {
		return errHasLeader
	}
	statements, err := decodeProof(p.opts.Cluster, proof)
	if err != nil {
		return err
	}
	signer, err := p.opts.Members.introduceProven(stranger, statements)
	if err != nil {
		return err
	}
	p.opts.Members.OnChange()
	p.opts.Log.Info("accepting a new member until the log confirms it", "node", stranger, "introduced_by", p.opts.Members.Name(signer))
	return nil
}

// acceptForgotten is Accept for the only voter, which has admitted every member itself. If it has vouched for a key
// that it does not know, it has gone back in time, and the stranger may be the only witness.
func (p *Proofs) acceptForgotten(stranger id.Node, proof []byte) error {
	s, found := findStatement(p.opts.Cluster, proof, p.opts.Identity.ID(), stranger)
	if !found {
		return errNoChain
	}
	var last RejoinRecord
	if _, err := p.opts.Local.ReadNote(RejoinNote, &last); err != nil {
		return err
	}
	if last.Alone { // It may have left the stranger behind on purpose, by recovering from an old copy.
		return errNoChain
	}
	if err := p.opts.Members.introduceForgotten(s); err != nil {
		return err
	}
	p.opts.Members.OnChange()
	p.opts.Log.Warn("accepting a machine that this one has vouched for and forgotten", "node", stranger)
	return nil
}

// introduceForgotten makes the subject of this node's own statement a provisional member, unless the state shows
// that it has left. That lasts until the node restarts, as it does when it has given way.
func (m *Members) introduceForgotten(s statement) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	isReplaying := m.machine.AppliedIndex() < m.index // The state may have yet to reach a removal.
	if isReplaying || s.Recoveries != m.recoveries || m.roomFor(m.self) <= 0 {
		return errNoChain
	}
	v := m.machine.View()
	defer v.Close()
	stranger, err := v.NeverKnew(s.Subject)
	if err != nil {
		return err
	}
	if !stranger {
		return errNoChain
	}
	m.introduced[s.Subject] = introduction{{by: m.self, index: forgottenIndex}}
	return nil
}

// confirmedAt reports whether the log has admitted n, and returns a position at which n is a member.
func (m *Members) confirmedAt(n id.Node) (at logPosition, confirmed bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return logPosition{m.recoveries, m.index}, m.index != 0 && m.isConfirmed(n)
}

// position returns the position in the log that the members reflect.
func (m *Members) position() logPosition {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return logPosition{m.recoveries, m.index}
}

// introduceProven makes n a provisional member if verified statements lead to it from a member, and
// returns that member. It ignores statements that are not newer than this node's view, and those by
// or about a node that is known to have been removed or replaced. The caller must call OnChange.
func (m *Members) introduceProven(n id.Node, statements []statement) (signer id.Node, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	// Without any of the log, this node cannot tell who was removed before it joined.
	if m.index == 0 || !m.isConfirmed(m.self) || m.isConfirmed(n) {
		return id.Node{}, errNoChain
	}
	statements = slices.DeleteFunc(statements, func(s statement) bool {
		outdated := s.Recoveries < m.recoveries || s.Index <= m.index
		return outdated || s.Signer == m.self
	})
	if shortestChain(n, statements, m.isConfirmed) == nil {
		return id.Node{}, errNoChain // before strangers can make this node read its store
	}
	former, err := m.formerNodes()
	if err != nil {
		return id.Node{}, err
	}
	statements = slices.DeleteFunc(statements, func(s statement) bool { return former[s.Signer] || former[s.Subject] })
	chain := shortestChain(n, statements, m.isConfirmed)
	if chain == nil {
		return id.Node{}, errNoChain
	}
	var in introduction
	for _, s := range chain {
		in = append(in, claim{by: s.Signer, index: s.Index})
	}
	if m.roomFor(in.sponsor()) <= 0 {
		return id.Node{}, errNoRoom
	}
	m.introduced[n] = in
	return in.sponsor(), nil
}
