package cluster

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// statementSize is the size of an encoded statement in bytes.
	statementSize = 2*len(id.Node{}) + 2*8 + ed25519.SignatureSize
	maxStatements = transport.MaxProof / statementSize
)

// logPosition is an index in the log. A recovery can shorten the log, so indexes are comparable only if the
// number of recoveries is the same.
type logPosition struct{ recoveries, index uint64 }

// statement is Signer's word that Subject was a member when the log had reached Index.
//
// The position is what keeps a former member out. Its removal comes later in the log, so a node that
// has applied the removal is past the index of every honest statement about it. A recovery drops all
// members but one, so it voids every earlier statement.
type statement struct {
	Signer     id.Node
	Subject    id.Node
	Recoveries uint64
	Index      uint64
	Signature  [ed25519.SignatureSize]byte
}

func signStatement(signer *transport.Identity, cluster id.Cluster, subject id.Node, at logPosition) statement {
	s := statement{Signer: signer.ID(), Subject: subject, Recoveries: at.recoveries, Index: at.index}
	copy(s.Signature[:], signer.Sign(transport.DomainStatement, cluster, s.message()))
	return s
}

// message returns the bytes to sign.
func (s statement) message() []byte {
	b := binary.BigEndian.AppendUint64(s.Subject[:], s.Recoveries)
	return binary.BigEndian.AppendUint64(b, s.Index)
}

// encodeProof concatenates the statements, with their fields in big-endian order.
func encodeProof(proof []statement) []byte {
	data, _ := binary.Append(nil, binary.BigEndian, proof) // cannot fail for a fixed-size type
	return data
}

// decodeProof reverses encodeProof, and checks that each statement was signed for cluster.
func decodeProof(cluster id.Cluster, data []byte) ([]statement, error) {
	if len(data) > transport.MaxProof || len(data)%statementSize != 0 {
		return nil, fmt.Errorf("decode proof of membership: invalid size %d", len(data))
	}
	proof := make([]statement, len(data)/statementSize)
	if _, err := binary.Decode(data, binary.BigEndian, proof); err != nil {
		return nil, fmt.Errorf("decode proof of membership: %w", err)
	}
	for _, s := range proof {
		if !transport.Verify(s.Signer, transport.DomainStatement, cluster, s.message(), s.Signature[:]) {
			return nil, fmt.Errorf("decode proof of membership: invalid signature of %s", s.Signer.Short())
		}
	}
	return proof, nil
}

// findStatement returns the valid statement of signer about subject in an encoded proof. Unlike decodeProof, it
// checks at most one signature.
func findStatement(cluster id.Cluster, proof []byte, signer, subject id.Node) (_ statement, found bool) {
	parties := slices.Concat(signer[:], subject[:])
	for encoded := range slices.Chunk(proof, statementSize) {
		if !bytes.HasPrefix(encoded, parties) {
			continue
		}
		one, err := decodeProof(cluster, encoded)
		if err != nil {
			return statement{}, false
		}
		return one[0], true
	}
	return statement{}, false
}

// leadingTo returns, for each signer, the statement that starts its shortest chain to subject. The
// shortest chains come first, and earlier statements win ties.
func leadingTo(subject id.Node, all []statement) (tree []statement) {
	reached := map[id.Node]bool{subject: true}
	for queue := []id.Node{subject}; len(queue) > 0; queue = queue[1:] {
		for _, s := range all {
			if s.Subject == queue[0] && !reached[s.Signer] {
				reached[s.Signer] = true
				queue = append(queue, s.Signer)
				tree = append(tree, s)
			}
		}
	}
	return tree
}

// shortestChain returns statements that lead from a trusted signer to subject, or nil. The first is
// about subject, and each of the others is about the signer of the one before.
func shortestChain(subject id.Node, all []statement, trusted func(id.Node) bool) []statement {
	chains := make(map[id.Node][]statement) // by their last signer
	for _, s := range leadingTo(subject, all) {
		chains[s.Signer] = append(slices.Clone(chains[s.Subject]), s)
		if trusted(s.Signer) {
			return chains[s.Signer]
		}
	}
	return nil
}
