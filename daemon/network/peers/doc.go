// Package peers implements the protocol that cluster members use to pull objects,
// forward proposals to the leader and exchange heartbeats. It runs HTTP/1.1 over
// the transport's authenticated connections. Every request is an idempotent POST.
//
// [New] assembles four parts, each with its own state. [Presence] exchanges heartbeats,
// [Objects] pulls and serves objects, [Requests] sends and answers all other requests,
// and [Pauses] knows which folders this node has paused.
//
// # Trust
//
// An object is verified against its ID before it is delivered. Membership is
// checked for every request and again for each object in a response. Lengths
// from the network are checked before memory is allocated.
//
// # Pulls
//
// [Objects.Pull] spreads batches of objects over the online peers, preferring the
// author and peers that are in sync. It hedges slow requests and backs off from
// peers that fail or send corrupt data. Nodes that pull the same large change
// form a swarm and get most chunks from each other.
//
// A pull has the [Priority] of its context; see [WithPriority]. Requests wait for
// their turn at the caller, which keeps about a second of data outstanding at each
// peer. A node also delays its background uploads while it serves other pulls.
//
// A node that has paused a folder neither pulls nor serves its objects; see [Pauses.SetPaused].
//
// Bandwidth limits apply only to objects. Objects that are stored uncompressed
// are compressed in transit if the link is slow enough for that to save time.
//
// # Heartbeats
//
// Two nodes exchange their state when they connect, and when [Presence.Kick] or
// [Presence.KickSoon] finds that it has changed. Idle nodes exchange it every ten minutes.
// A peer is online from its first heartbeat until the transport loses it.
//
// Progress is the part of the state that every commit changes. While there is a
// leader, progress alone causes heartbeats only to and from the leader and among
// voters. What other nodes know of each other's progress can be too low, but never
// too high. [Presence.RefreshProgress] brings it up to date.
//
// # Wire format
//
// The connection's key identifies the caller; the host name is ignored. Sizes in
// brackets are in bytes, and integers are big-endian. An error is a line of text
// with status 400 (malformed), 403 (not a member, or another node's proposal),
// 404 (unknown to an older peer), 409 (declined), 413 (too large), 423 (the folder
// is paused) or 429 (too many requests).
//
// /v1/objects?folder=HEX fetches objects. The folder is used only for accounting and pausing.
//
//	request:  count[2], then for each object: kind[1] id[32]
//	response: for each object, in any order: state[1] index[2] length[4] data
//
// Kind is 1 for a chunk and 2 for a manifest node. State is 0 (missing), 1 (raw),
// 2 (zstd) or 3 (unreadable); only 1 and 2 carry data. The query flag "soon" also
// allows 4 (still being pulled) and 5 (an extra keep-alive frame with index 0).
// The parameter "rate" is the caller's download rate in bytes per second. The flag
// "background" marks that priority, and "entry" is the ID of the file that the
// first object belongs to, in hex, for the peer's status.
//
// /v1/has takes the same request and returns one byte per object, 1 if present.
//
// /v1/propose submits a proposal, with its body encoded by [command.Body.Marshal].
// The code is "outcome", "not_leader" or "unknown" (retry with the same sequence).
//
//	request:  node[32] session[16] lane[16] sequence[8] body
//	response: msgpack {code, leader?, message?, outcome?}
//	outcome:  {sequence, entry, kind, reason?, revision?, hash?, detail?}
//
// /v1/heartbeat carries a [Heartbeat] as JSON in each direction. The response may be
// a delta, which has only the progress and the folders that differ from the heartbeat
// named by the request's Heard. /v1/delta is the same, but the request is a delta
// too. It is declined unless its Base is the last heartbeat that the peer received.
//
// /v1/log fetches committed Raft entries or a snapshot. Package catchup defines
// both the request and the response.
//
// /v1/reads asks whether the peer is reading history pruned up to a log index.
// Unsure is 1 if the peer has not applied that index yet. Revision 0 is a backup.
//
//	request:  index[8]
//	response: empty, or folder[16] revision[8] unsure[1]
//
// /v1/catchup waits until the peer's keepers have caught up with a log index.
// A zero folder means all folders.
//
//	request:  folder[16] index[8]
//	response: empty
//
// /v1/saves returns a [SaveBatch] for a [SavesRequest]. Each body is encoded by [command.Body.Marshal].
//
//	request:  folder[16] run[8] of[8] after[8]
//	response: next[8] applied[8] blocked[1], then for each save: length[4] body
//
// # Limits
//
//	objects or chunks per request    1 to 256
//	chunk                            4 MiB
//	manifest node                    64 KiB
//	request header                   8 KiB
//	heartbeat                        1 MiB, 5242 folders
//	/v1/propose response             64 KiB
//	/v1/saves response               512 saves, 256 KiB plus one save
//	concurrent requests per member   32
//	data buffered by all pulls       16 MiB
//	time to send a request           30 seconds, and 1 for each 4 KiB
//	time to read 64 KiB of response  2 minutes
package peers
