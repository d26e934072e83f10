package scrub

import (
	"bytes"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/liveset"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// minBackoff and maxBackoff bound the delay between attempts to recover missing objects.
	minBackoff = time.Second
	maxBackoff = 5 * time.Minute
	// lostBatch is the maximum number of objects per request to a peer.
	lostBatch = 256
	// maxLost limits the lost objects that are tracked in memory.
	maxLost = 100_000
	// maxNamed limits the versions named in a notice.
	maxNamed = 5
	// reportedNote is the local note that holds the XOR of the IDs in Repairer.reported. After a restart, it shows
	// whether the same objects have already been reported as lost.
	reportedNote = "lost-reported"
)

// Marker finds the chunks that the node references. It is implemented by *gc.Marker.
type Marker interface {
	CheckReady(ctx context.Context) error
	Mark(ctx context.Context, live *chunks.Marker, exempt liveset.Exemptions) error
}

// markTimeout limits the check of whether lost objects are still referenced.
const markTimeout = 10 * time.Second

// RepairerOptions holds the dependencies of a Repairer.
type RepairerOptions struct {
	Machine *meta.StateMachine
	Local   *local.DB
	Chunks  *chunks.Store
	Members *cluster.Members
	Peers   *peers.Presence
	Objects *peers.Objects
	Folders *manager.Registry
	Marker  Marker
	Changed func() // called when the status has changed
	// Lost is called when a repair pass leaves objects missing that were not missing after the previous pass. Once
	// a call has succeeded, it is not repeated for the same objects after a restart.
	Lost func(context.Context) error
	Log  *slog.Logger
}

// Repairer recovers chunks and manifest nodes that were lost to corruption, from local files
// and from peers. It is safe for concurrent use.
type Repairer struct {
	self    id.Node
	machine *meta.StateMachine
	local   *local.DB
	chunks  *chunks.Store
	members *cluster.Members
	peers   *peers.Presence
	objects *peers.Objects
	folders *manager.Registry
	marker  Marker
	changed func()
	lost    func(context.Context) error
	log     *slog.Logger

	passMu sync.Mutex // held during a repair pass; acquired before mu
	// needed is the set of objects that were lost when dropUnreferenced last ran. That slow check is repeated only
	// if the set has changed. It is guarded by passMu.
	needed map[id.Digest]bool
	// reported is the set of lost objects after the last pass. It is guarded by passMu.
	reported map[id.Digest]bool

	mu        sync.Mutex
	recovered int      // objects recovered since startup
	missing   int      // objects still missing
	affected  []string // the first few affected versions
	blocksGC  bool     // a lost manifest prevents garbage collection
}

// NewRepairer returns a Repairer.
func NewRepairer(o RepairerOptions) *Repairer {
	return &Repairer{
		self:    o.Members.Self(),
		machine: o.Machine,
		local:   o.Local,
		chunks:  o.Chunks,
		members: o.Members,
		peers:   o.Peers,
		objects: o.Objects,
		folders: o.Folders,
		marker:  o.Marker,
		changed: o.Changed,
		lost:    o.Lost,
		log:     o.Log,
	}
}

// Run repairs objects as the chunk store reports them lost, until ctx is canceled.
func (r *Repairer) Run(ctx context.Context) error {
	pauses := retry.Doubling(minBackoff, maxBackoff)
	for {
		missing, err := r.RepairNow(ctx)
		if err != nil && ctx.Err() == nil {
			r.log.Warn("could not repair corrupt packs", "error", err)
		}
		var again <-chan time.Time
		if missing > 0 || err != nil {
			again = time.After(pauses.NextBackOff())
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.chunks.Verifier().Damaged():
			pauses.Reset()
		case <-again: // a peer with a copy may have come online
		}
	}
}

// RepairNow tries once to recover every lost object. It returns the number that are still
// missing and needed.
func (r *Repairer) RepairNow(ctx context.Context) (missing int, err error) {
	r.passMu.Lock()
	defer r.passMu.Unlock()
	defer func() { err = errors.Join(err, r.reportLost(ctx)) }()
	if err := r.chunks.Verifier().Check(ctx); err != nil {
		return 0, err
	}
	p := repairPass{r: r, lost: make(map[id.Digest]bool)}
	if err := r.chunks.Verifier().Lost(func(l chunks.Lost) error { return p.recoverObject(ctx, l) }); err != nil {
		return 0, err
	}
	if err := p.pull(ctx); err != nil {
		return 0, err
	}
	if len(p.lost) > 0 {
		if err := p.repackFiles(ctx); err != nil {
			return 0, err
		}
	}
	if len(p.lost) > 0 && !maps.Equal(p.lost, r.needed) {
		if err := p.dropUnreferenced(ctx); err != nil {
			return 0, err
		}
	}
	if p.recovered > 0 {
		if err := r.chunks.Sync(ctx); err != nil {
			return 0, err
		}
		r.log.Warn("recovered chunks from corrupt packs", "chunks", p.recovered, "missing", len(p.lost))
	}
	var files []string
	blocksGC := false
	if len(p.lost) > 0 {
		if files, err = p.affectedVersions(ctx, maxNamed); err != nil {
			return 0, err
		}
		err = r.chunks.Verifier().Lost(func(l chunks.Lost) error {
			if l.Kind == chunks.Node && !l.GivenUp {
				blocksGC = true
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	r.mu.Lock()
	r.recovered += p.recovered
	r.missing = len(p.lost)
	r.affected = files
	r.blocksGC = blocksGC
	r.mu.Unlock()
	if p.recovered > 0 {
		r.changed()
	}
	return len(p.lost), nil
}

// reportLost calls RepairerOptions.Lost if objects are newly lost, even if the pass has failed.
func (r *Repairer) reportLost(ctx context.Context) error {
	p := repairPass{r: r, lost: make(map[id.Digest]bool)}
	saved, err := r.local.Note(reportedNote)
	if err = errors.Join(err, p.reload()); err != nil {
		return err
	}
	sum, grown := id.Digest{}, false
	for d := range p.lost {
		subtle.XORBytes(sum[:], sum[:], d[:])
		grown = grown || !r.reported[d]
	}
	unchanged := bytes.Equal(saved, sum[:]) || len(saved)+len(p.lost) == 0
	if grown && !unchanged {
		if err := r.lost(ctx); err != nil {
			return err
		}
	}
	r.reported = p.lost
	if unchanged {
		return nil
	}
	return r.local.SetNote(reportedNote, sum[:], false)
}

// Pause waits for the current repair pass and blocks new ones until resume is called.
func (r *Repairer) Pause() (resume func()) {
	r.passMu.Lock()
	return r.passMu.Unlock
}

// LossAccepted records that lost manifests no longer block garbage collection.
func (r *Repairer) LossAccepted() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.blocksGC = false
}

// Notice describes the corruption found since startup, or returns nil if there was none.
func (r *Repairer) Notice() *reason.Reason {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.missing > 0:
		notice := reason.ChunksMissing(r.missing, r.missing+r.recovered)
		if len(r.affected) > 0 {
			notice = reason.VersionsAffected(r.affected, notice)
		}
		if r.blocksGC {
			notice = reason.GCBlocked(notice)
		}
		return notice
	case r.recovered == 1:
		return reason.Note("corrupt packs were repaired: the affected chunk was recovered from a local file or another member")
	case r.recovered > 1:
		return reason.Note(fmt.Sprintf(
			"corrupt packs were repaired: all %d affected chunks were recovered from local files and other members", r.recovered))
	}
	return nil
}

// PeerSummary lists the peers that can and cannot be asked for missing data, for use in
// messages.
func (r *Repairer) PeerSummary() string {
	var online, offline []string
	for _, p := range r.members.Records() {
		switch {
		case p.ID == r.self:
		case r.peers.Online(p.ID):
			online = append(online, p.Name)
		default:
			offline = append(offline, p.Name)
		}
	}
	slices.Sort(online)
	slices.Sort(offline)
	out := "no other member is online"
	if len(online) > 0 {
		out = "asked: " + strings.Join(online, ", ")
	}
	if len(offline) > 0 {
		out += "; offline: " + strings.Join(offline, ", ")
	}
	return out
}

// AffectedVersions returns the names of up to 100 versions that need any of the given objects.
func (r *Repairer) AffectedVersions(ctx context.Context, ids []id.Digest) ([]string, error) {
	p := repairPass{r: r, lost: make(map[id.Digest]bool, len(ids))}
	for _, d := range ids {
		p.lost[d] = true
	}
	return p.affectedVersions(ctx, maxFound)
}

// repairPass holds the state of one RepairNow call.
type repairPass struct {
	r         *Repairer
	want      []peers.Want
	lost      map[id.Digest]bool // objects not recovered so far
	recovered int
}

func (p *repairPass) recoverObject(ctx context.Context, l chunks.Lost) error {
	ok, err := p.r.chunks.Verifier().Restore(ctx, l)
	if errors.Is(err, chunks.ErrNoSpace) { // Leave it to the keeper, which knows which disk it belongs on.
		p.stillLost(l.ID)
		return nil
	}
	if err != nil {
		return err
	}
	if ok {
		p.recovered++
		return nil
	}
	w := peers.Want{Kind: l.Kind, ID: l.ID}
	if l.Kind == chunks.Chunk {
		w.Len = l.Len
	}
	if p.want = append(p.want, w); len(p.want) < lostBatch {
		return nil
	}
	return p.pull(ctx)
}

func (p *repairPass) stillLost(d id.Digest) {
	if len(p.lost) < maxLost {
		p.lost[d] = true
	}
}

// pull requests the batch from peers, which serve objects regardless of folder.
func (p *repairPass) pull(ctx context.Context) error {
	want := p.want
	p.want = nil
	missing, err := p.r.objects.Pull(ctx, id.Folder{}, nil, want, func(i int, data []byte) error {
		return p.r.chunks.Put(ctx, want[i].Kind, want[i].ID, data)
	})
	if err != nil {
		return err
	}
	p.recovered += len(want) - len(missing)
	for _, i := range missing {
		p.stillLost(want[i].ID)
	}
	return nil
}

// affects reports whether f needs a lost object.
func (p *repairPass) affects(ctx context.Context, f chunks.File) bool {
	if f.Manifest.IsZero() {
		return p.lost[f.Content]
	}
	for r, err := range p.r.chunks.Rows(ctx, f, nil) {
		if missing, ok := errors.AsType[*chunks.MissingError](err); ok {
			return p.lost[missing.ID]
		}
		if err != nil {
			return false
		}
		if p.lost[r.ID] {
			return true
		}
	}
	return false
}

// repackFiles recovers objects by packing affected files that are still on disk.
func (p *repairPass) repackFiles(ctx context.Context) error {
	for _, e := range p.r.folders.Engines() {
		if err := e.Content().Repack(ctx, func(f chunks.File) bool { return p.affects(ctx, f) }); err != nil {
			p.r.log.Warn("could not recover chunks from folder", "root", e.Root(), "error", err)
		}
	}
	if err := p.r.chunks.Sync(ctx); err != nil {
		return err
	}
	before := len(p.lost)
	err := p.reload()
	p.recovered += max(0, before-len(p.lost))
	return err
}

// reload refreshes the set of lost objects from the store.
func (p *repairPass) reload() error {
	clear(p.lost)
	return p.r.chunks.Verifier().Lost(func(l chunks.Lost) error {
		p.stillLost(l.ID)
		return nil
	})
}

// dropUnreferenced stops tracking the lost objects that nothing references. Peers may have freed those objects, so
// the search for them would never end. If the check fails or times out, all lost objects stay tracked.
func (p *repairPass) dropUnreferenced(ctx context.Context) error {
	markCtx, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()
	err := p.r.marker.CheckReady(markCtx)
	if err == nil {
		p.r.needed = maps.Clone(p.lost) // Set first, so that a failed scan of all history is not retried every pass.
		_, err = p.r.chunks.Collect(markCtx, chunks.CollectOptions{LostOnly: true, Mark: func(ctx context.Context, live *chunks.Marker) error {
			return p.r.marker.Mark(ctx, live, nil)
		}})
	}
	if errors.Is(err, chunks.ErrCollecting) {
		p.r.needed = nil // the check never started, so retry it
	}
	if err != nil {
		p.r.log.Debug("could not determine whether lost chunks are still needed", "error", err)
		return context.Cause(ctx)
	}
	err = p.reload()
	p.r.needed = maps.Clone(p.lost)
	return err
}

// affectedVersions returns the sorted names of up to limit versions that need a lost object.
func (p *repairPass) affectedVersions(ctx context.Context, limit int) (out []string, err error) {
	v := p.r.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		folder := v.In(f.ID)
		head, err := folder.Head()
		if err != nil {
			return nil, err
		}
		for rev := head.Revision; rev > 0 && len(out) < limit; rev-- {
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			err := folder.Changes(rev, func(x meta.Version) error {
				if x.Entry.Kind == entry.File && len(out) < limit && p.affects(ctx, workspace.FileOf(x.Entry.Content)) {
					out = append(out, fmt.Sprintf("%s:%s@%d", f.Name, p.r.folders.ShownPath(f, x.Path), rev))
				}
				return nil
			})
			if err != nil {
				return nil, err
			}
		}
	}
	slices.Sort(out)
	return out, nil
}
