package peers

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
)

const (
	// maxHeartbeat bounds a heartbeat in bytes: about 5,000 folders.
	maxHeartbeat = 1 << 20
	// maxBeatFolders limits the folders in a heartbeat. A real entry takes about 200 bytes, but
	// 70 times as many empty ones would fit.
	maxBeatFolders = maxHeartbeat / 200
	// heartbeatFormat is the Heartbeat.Format of this version.
	heartbeatFormat = 1
	// heartbeatTimeout limits one exchange. A peer that exceeds it counts as offline.
	heartbeatTimeout = 15 * time.Second
	// flushTimeout limits Flush.
	flushTimeout = 500 * time.Millisecond
)

// A Heartbeat describes a node's state. It is sent after connecting and after changes, so its
// content must stay the same while the node is idle.
type Heartbeat struct {
	Node id.Node `json:"node,omitzero"` // set by the receiver, from the connection's key
	// Format is heartbeatFormat, so 0 means that no heartbeat has arrived.
	Format int `json:"format,omitempty"`
	// Version is the sender's program version.
	Version string `json:"version,omitempty"`
	// MaxLevel is the highest level that the sender's program supports.
	MaxLevel level.Level `json:"max_level,omitempty"`
	// Uptime is the share of recent weeks in which the sender was available, in percent.
	Uptime int `json:"uptime,omitempty"`
	// AppliedIndex is the last Raft index that the sender has applied.
	AppliedIndex uint64        `json:"applied_index"`
	Folders      []FolderState `json:"folders"`
	// Paused is true if the sender has paused all folders that are not in Folders. A receiver that ignores it
	// has its requests refused.
	Paused bool `json:"paused,omitempty"`
	// Backups lists the backups that the sender writes.
	Backups backupStates `json:"remotes,omitempty"`
	// Erasure describes the sender's own disks.
	Erasure Erasure `json:"erasure,omitzero"`
	// Supersession is the newest such record that the sender has seen.
	Supersession Supersession `json:"supersession,omitzero"`
	// Guests says when the sender last heard from each guest. Package share/host defines the format.
	Guests []byte `json:"guests,omitempty"`
	// SiteCutOff is true if the sender serves links through a relay, and gets no visitors from it.
	SiteCutOff bool `json:"site_cut_off,omitempty"`
	// SiteFingerprint identifies the certificate of the sender's site, if the sender has signed that itself.
	SiteFingerprint string `json:"site_fingerprint,omitempty"`
	// Raft lets the two nodes omit Raft's own heartbeats.
	Raft raftnode.View `json:"raft,omitzero"`
	// Learner is true if the sender does not vote.
	Learner bool `json:"learner,omitempty"`
	// Sent is the sender's wall-clock time. It is used to report clock skew and to keep a fast
	// clock from expiring history or invites early.
	Sent time.Time `json:"sent,omitzero"`
	// Lineage is used to detect restored home directories and diverged logs.
	Lineage *Lineage `json:"past,omitempty"`
	// Run is a random number chosen at startup, and Seq numbers the heartbeats within a run.
	// They let the receiver ignore reordered heartbeats.
	Run uint64 `json:"run,omitempty"`
	Seq uint64 `json:"said,omitempty"`
	// Base is set only on the wire, in a delta. It is the tag of the heartbeat that the delta applies to.
	Base uint64 `json:"base,omitempty"`
	// Heard is set only on the wire, in a request. It is the tag of the receiver's latest heartbeat.
	Heard uint64 `json:"heard,omitempty"`

	created time.Time // monotonic counterpart of Sent; known only to the sender
}

// before reports whether h was created earlier than o in the same run.
func (h Heartbeat) before(o Heartbeat) bool { return h.Run == o.Run && h.Seq < o.Seq }

// Lineage lets nodes detect that a home directory was rolled back or copied, or that their Raft
// logs have diverged.
type Lineage struct {
	// Session identifies this run of the daemon. StartMark is the position of its Raft state at
	// startup, and Mark is the current position.
	Session   id.Session    `json:"session,omitzero"`
	StartMark raftnode.Mark `json:"began,omitzero"`
	Mark      raftnode.Mark `json:"mark"`
	// Entry is a committed entry of the sender's log.
	Entry raftlog.Entry `json:"entry"`
	// OnlyVoter is the only voter in the sender's log, or zero if there are several.
	OnlyVoter id.Node `json:"only_voter,omitzero"`
	// Of is the receiver's session as known to the sender, or zero. The flags describe that
	// session. Old means that it started with less state than an earlier session had, Ended
	// that a later session has started, and Forked that its log differs from the sender's.
	Of     id.Session `json:"of,omitzero"`
	Old    bool       `json:"old,omitempty"`
	Ended  bool       `json:"ended,omitempty"`
	Forked bool       `json:"forked,omitempty"`
}

// same reports whether h and o describe the same state.
func (h Heartbeat) same(o Heartbeat) bool {
	h.Node = o.Node
	h.Format = o.Format
	h.Sent = o.Sent
	h.Run = o.Run
	h.Seq = o.Seq
	h.created = o.created
	return reflect.DeepEqual(h, o)
}

// normalized returns a copy of h with its folders sorted by ID and their problems bounded.
func (h Heartbeat) normalized() Heartbeat {
	h.Folders = slices.Clone(h.Folders)
	slices.SortFunc(h.Folders, func(a, b FolderState) int { return bytes.Compare(a.Folder[:], b.Folder[:]) })
	limitProblems(h.Folders)
	return h
}

// FolderState is a node's progress in syncing one folder.
type FolderState struct {
	Folder id.Folder `json:"folder"`
	// Revision is the latest revision that the node knows, and Hash is its hash.
	Revision id.Revision `json:"revision"`
	Hash     id.Digest   `json:"hash"`
	// Applied is the revision that is on its disk, 0 if it does not sync the folder.
	Applied id.Revision `json:"applied"`
	// Awaited asks the receiver to report its progress until it has applied this revision.
	Awaited id.Revision `json:"awaited,omitempty"`
	// Blocked is the number of paths in Applied that could not be written because of a
	// permanent error.
	Blocked int `json:"blocked,omitempty"`
	// NoSpace is the number of paths that keep Applied from advancing until the user frees disk
	// space.
	NoSpace int `json:"lacking,omitempty"`
	// Halted is true if an error has stopped the folder. Problems gives the reason.
	Halted bool `json:"halted,omitempty"`
	// Paused is true if the user has paused the folder.
	Paused bool `json:"paused,omitempty"`
	// Partial is true if the disk may differ from Applied beyond the Blocked paths, because the
	// node syncs a subset, is send-only or has local-only changes.
	Partial bool `json:"part,omitempty"`
	// Subset is true if the node syncs only some paths.
	Subset bool `json:"subset,omitempty"`
	// Problems is shown by the status of other nodes.
	Problems Problems `json:"problems,omitzero"`
	// Saves is zero while the node has a leader.
	Saves SaveState `json:"saves,omitzero"`
}

// HasComplete reports whether the node has fully applied revision r or a later one.
func (s FolderState) HasComplete(r id.Revision) bool {
	return s.Applied >= r && s.Blocked == 0 && !s.Partial
}

// Suspended reports whether Applied cannot advance without action by the user.
func (s FolderState) Suspended() bool { return s.Paused || s.Halted || s.NoSpace > 0 }

// AwaitsRoom reports whether incoming files wait for disk space. A paused folder sets NoSpace too.
func (s FolderState) AwaitsRoom() bool { return s.NoSpace > 0 && !s.Paused }

// Refresh exchanges heartbeats with node now. If it succeeds, Last returns a state that is no
// older than the call.
func (p *Presence) Refresh(ctx context.Context, node id.Node) error {
	ctx, cancel := context.WithTimeoutCause(ctx, heartbeatTimeout, errStalled)
	defer cancel()
	defer p.KickSoon() // to retry after a failure, or to react to the response
	response, err := p.sendState(ctx, node)
	if err != nil {
		err = cause(ctx, err)
		p.recordFailure(node, err)
		return fmt.Errorf("exchange heartbeats with machine %s: %w", node.Short(), err)
	}
	p.recordReceived(node, response)
	p.backend.Heartbeat(node, response)
	return nil
}

// Flush sends this node's state to the online peers, waiting for up to half a second. Call it
// before stopping the transport.
func (p *Presence) Flush() {
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, l := range p.refreshLinks() {
		if p.Online(l.node) {
			wg.Go(func() { _, _ = p.sendState(ctx, l.node) })
		}
	}
	wg.Wait()
}

// newHeartbeat numbers a heartbeat and then calls state for its content. This order ensures
// that a state from before a Refresh never replaces that Refresh's result. Of two concurrent
// heartbeats, the one with newer content may be ignored, which the next heartbeat corrects.
func (p *Presence) newHeartbeat(state func() Heartbeat) Heartbeat {
	seq := p.seq.Add(1)
	h := p.withAwaited(state().normalized())
	h.Node = p.transport.Self()
	h.Format = heartbeatFormat
	h.Run = p.run
	h.Seq = seq
	h.Sent = p.now()
	h.created = time.Now()
	return h
}

// sendState sends this node's state, as a delta if possible, and returns the state of node.
func (p *Presence) sendState(ctx context.Context, node id.Node) (Heartbeat, error) {
	sent, last := p.exchanged(node)
	h := p.newHeartbeat(func() Heartbeat { return p.backend.Tailor(node, p.backend.State()) })
	if last.Format == 0 {
		sent = Heartbeat{}
	}
	request := h.delta(sent)
	start := p.now()
	response, err := p.postHeartbeat(ctx, node, request, last)
	if request.Base != 0 && errors.Is(err, ErrStatus) { // The base was lost or overtaken, or the peer has restarted.
		start = p.now()
		response, err = p.postHeartbeat(ctx, node, h, last)
	}
	if err != nil {
		return Heartbeat{}, err
	}
	p.recordSent(node, h)
	p.recordClock(node, response.Sent, start, p.now())
	return response, nil
}

// postHeartbeat sends h and returns the response in full. last is the latest heartbeat of node.
func (p *Presence) postHeartbeat(ctx context.Context, node id.Node, h, last Heartbeat) (Heartbeat, error) {
	h.Heard = last.tag()
	body, err := json.Marshal(h)
	if err != nil {
		return Heartbeat{}, fmt.Errorf("encode heartbeat: %w", err)
	}
	path := heartbeatPath
	if h.Base != 0 {
		path = deltaPath
	}
	data, err := call(ctx, p.client, node, path, bytes.NewReader(body), maxHeartbeat)
	if err != nil {
		return Heartbeat{}, err
	}
	response, err := decodeHeartbeat(node, data)
	if err != nil {
		return Heartbeat{}, err
	}
	return response.expand(last)
}

func (p *Presence) serveHeartbeat(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, maxHeartbeat)
	if !ok {
		return
	}
	from := caller(r)
	request, err := decodeHeartbeat(from, data)
	if err != nil {
		http.Error(w, "bad heartbeat", http.StatusBadRequest)
		return
	}
	sent, last := p.exchanged(from)
	h, err := request.expand(last)
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	if request.Heard != sent.tag() {
		sent = Heartbeat{}
	}
	defer p.KickSoon()
	p.recordReceived(from, h)
	p.recordClock(from, h.Sent, time.Time{}, p.now())
	response := p.newHeartbeat(func() Heartbeat { return p.backend.Heartbeat(from, h) })
	body, err := json.Marshal(response.delta(sent))
	if err != nil {
		http.Error(w, "cannot encode heartbeat", http.StatusInternalServerError)
		return
	}
	p.recordSent(from, response)
	_, _ = w.Write(body)
}

func decodeHeartbeat(from id.Node, data []byte) (h Heartbeat, err error) {
	type plain Heartbeat
	w := struct {
		plain
		Folders beatFolders `json:"folders"` // shadows plain.Folders
	}{}
	if err := json.Unmarshal(data, &w); err != nil {
		return Heartbeat{}, fmt.Errorf("heartbeat of machine %s: %w", from.Short(), err)
	}
	h = Heartbeat(w.plain)
	h.Folders = w.Folders
	if len(h.Version) > 64 {
		return Heartbeat{}, fmt.Errorf("heartbeat of machine %s: version of %d bytes", from.Short(), len(h.Version))
	}
	h.Node = from
	return h.normalized(), nil
}

// beatFolders enforces maxBeatFolders during decoding.
type beatFolders []FolderState

// UnmarshalJSON implements json.Unmarshaler.
func (f *beatFolders) UnmarshalJSON(b []byte) error {
	var count []struct{} // takes no memory
	if err := json.Unmarshal(b, &count); err != nil {
		return err
	}
	if len(count) > maxBeatFolders {
		return fmt.Errorf("over %d folders", maxBeatFolders)
	}
	*f = slices.Grow(beatFolders(nil), len(count))
	return json.Unmarshal(b, (*[]FolderState)(f))
}
