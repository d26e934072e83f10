// Package join implements invite tokens and the protocol by which a node joins a
// cluster. It transports and rate-limits requests. The state machine, reached
// through an [Admitter], enforces single use, expiry and unique names.
//
// A non-member can make the server parse one request of at most 4 KiB per
// connection. A token's secret is sent only to the members that the token lists.
//
// # Tokens
//
// A token is "lockstep1-" followed by the unpadded base64url encoding of these
// fields, with sizes in bytes:
//
//	16  cluster ID
//	32  inviter's node ID
//	32  secret
//	 1  role: 0 auto, 1 voter, 2 learner
//	 1  number of addresses, 1 to 8
//	    per address: 2-byte big-endian length (at most 261), then host:port
//	 8  log index of the invite, big-endian; omitted if zero and no member follows
//	    up to 2 more members: node ID, then addresses as above
//	 4  checksum
//
// The checksum is a prefix of the BLAKE3 hash of "lockstep 2026 join token v1\x00"
// and the preceding fields. It detects typing errors without contacting the cluster.
//
// # Messages
//
// A connection carries one request and one response. Each is a 4-byte big-endian
// length followed by JSON, in which unknown fields are ignored and IDs, secrets and
// proofs are hex. The caller is identified by its TLS key. The requests are:
//
//	join          cluster, secret, name, advertise, index
//	compare       cluster, ask (true), standing
//	confirm       cluster, confirm (true)
//	replace key   cluster, old, proof, advertise
//	join as copy  cluster, copy_of, proof, name, advertise
//	query status  cluster, ask (true), index, and optionally commit or versions
//
// Every response has the fields code and cluster. The code is "ok" or one of
// unknown_token, used_token, expired_token, wrong_cluster, unavailable, undecided,
// busy, behind, bad_request, removed, inviter_removed, original_running and failed, which
// correspond to this package's errors. Unknown codes count as failed. The other fields are:
//
//	message   detail for bad_request, up to 512 bytes of printable ASCII
//	name      the assigned node name
//	nodes     the members: id, name, address, role, admitted_by,
//	          signature (base64) and added (RFC 3339)
//	addresses the members' current addresses, by node ID
//	index     the Raft log index that the response reflects
//	standing  the result of a status query; see MemberStatus
//
// A member's signature is made by the node that admitted it, and a proof by the old
// key. They are Ed25519 signatures of, respectively:
//
//	"lockstep 2026 node admission v1\x00" | cluster ID | node ID
//	"lockstep 2026 node replacement v1\x00" | cluster ID | old ID | new ID
//
// The proof of a copy is its signature as a member, made with the key of its original.
//
// # Limits
//
// A response has at most 4 MiB and 4096 members. The server allows 10 seconds to
// read a request, 20 to decide it and 10 to write the response. It decides 4
// requests concurrently, at a rate of 10 per second with bursts of 20.
package join
