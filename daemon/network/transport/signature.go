package transport

import (
	"crypto/ed25519"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Domain says what a signature means. A node key signs the domain, a zero byte, the cluster ID and the
// message, so a signature is useless for another purpose and in another cluster.
//
// The key signs only three things without a Domain. Its certificate and its TLS 1.3 handshakes begin with a
// DER sequence and with spaces, as no domain does. A carried commit has a domain of its own in package meta,
// which verifies it while it applies the log.
type Domain string

// The domains. Never give one a second meaning: signatures outlive the release that made them.
const (
	// DomainAdmission notes in a member's record who admitted it. It must never serve as a credential. It is
	// made before the log has decided, and a removed member keeps it.
	DomainAdmission Domain = "lockstep 2026 node admission v1"
	// DomainCopy asks to admit a new key as a copy of the signer.
	DomainCopy Domain = "lockstep 2026 node copy v1"
	// DomainReplacement asks to give the signer's place to a new key.
	DomainReplacement Domain = "lockstep 2026 node replacement v2"
	// DomainStatement says that a key was a member at a position in the log.
	DomainStatement Domain = "lockstep 2026 membership statement v2"
	// DomainBackup says that the signer has written a snapshot of the metadata to a remote.
	DomainBackup Domain = "lockstep 2027 backup snapshot v1"
	// DomainBeacon says where the signer listens.
	DomainBeacon Domain = "lockstep 2026 discovery beacon v2"
)

func (d Domain) signedBytes(cluster id.Cluster, message []byte) []byte {
	return slices.Concat([]byte(d), []byte{0}, cluster[:], message)
}

// Sign returns the Ed25519 signature of a message, which is valid only in that domain and cluster.
func (i *Identity) Sign(domain Domain, cluster id.Cluster, message []byte) []byte {
	return ed25519.Sign(i.key, domain.signedBytes(cluster, message))
}

// Verify reports whether signature is the result of node's Sign. It always rejects the zero ID, which
// happens to be a weak point on the curve.
func Verify(node id.Node, domain Domain, cluster id.Cluster, message, signature []byte) bool {
	if node.IsZero() || len(signature) != ed25519.SignatureSize {
		return false
	}
	return ed25519.Verify(node[:], domain.signedBytes(cluster, message), signature)
}
