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
//	 8  reserved, and ignored; may be omitted if no member follows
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
//	join          cluster, secret, name, advertise
//	compare       cluster, ask (true), standing
//	confirm       cluster, confirm (true)
//	replace key   cluster, old, proof, advertise
//	return        the fields of both join and replace key
//	join as copy  cluster, copy_of, proof, name, advertise
//	query status  cluster, ask (true), and optionally secret, commit or versions
//
// Every response has the field code, which is "ok" or one of unknown_token, revoked_token,
// used_token, expired_token, wrong_cluster, unavailable, undecided, busy, bad_request, removed,
// former_key, inviter_removed, original_running and failed. They correspond to this package's
// errors, and unknown codes count as failed. A refusal tells a stranger nothing else about
// the cluster. The other fields are:
//
//	message   detail for bad_request, up to 512 bytes of printable ASCII
//	voters    for unavailable and undecided, if the caller's secret or proof is valid:
//	          online (a number) and offline (the names of the other voters)
//	name      the assigned node name
//	nodes     the members: id, name, address, role, admitted_by,
//	          signature (base64) and added (RFC 3339)
//	addresses the members' current addresses, by node ID
//	index     the Raft log index that the response reflects, with the number
//	          of recoveries up to it in recoveries
//	standing  the result of a status query; see MemberStatus
//
// A proof is a signature by a member's key. That of a replacement is of the old ID and the new
// ID, in [transport.DomainReplacement]. That of a copy is of the new ID, in [transport.DomainCopy].
// Neither is stored. The signature in a member's record proves nothing; see [SignAdmission].
//
// # Limits
//
// A response has at most 4 MiB and 4096 members. The server allows 10 seconds to
// read a request, 20 to decide it and 10 to write the response. It decides 4
// requests concurrently, at a rate of 10 per second with bursts of 20.
package join
