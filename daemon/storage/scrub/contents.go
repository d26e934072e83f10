package scrub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// maxSeen limits the set of digests used to skip duplicate checks.
const maxSeen = 1 << 17

// contentCheck verifies that the content of a folder's versions is available. It is normal for
// old versions to exist only on peers, because a joining node receives only current ones.
type contentCheck struct {
	self     id.Node
	chunks   *chunks.Store
	members  *cluster.Members
	peers    *peers.Presence
	objects  *peers.Objects
	requests *peers.Requests
	repairer *Repairer
	log      *slog.Logger

	pass        *verification // of which this check is a part
	result      *api.VerifyResult
	repairBatch int // how many versions may wait in toRepair

	folder         meta.Folder
	view           *meta.View
	replication    meta.Replication
	seen           map[id.Digest]bool
	batch          []missingObject
	authors        map[id.Node]*command.NodeRecord // nil for former members
	backup         map[id.Node]int                 // per peer, the versions for which it has the missing chunks
	offline        map[id.Node]int                 // per unreachable peer, the versions that it may have
	toRepair       []repairItem
	unresponsive   map[id.Node]bool // peers that failed to answer and are not asked again
	fetch          chunks.Fetch     // if nil, missing manifests are not fetched
	firstDiscarded id.Path          // first version found to be discarded under --accept-loss
}

// incomplete is a version with objects (chunks or manifest nodes) that are missing on this node.
type incomplete struct {
	file chunks.File
	path id.Path
	rev  id.Revision
	// origins are the author and the member that proposed the revision. Either may hold its content.
	origins [2]id.Node
	own     bool // this node should have all of the content

	source   id.Node          // a peer that has one of the missing objects
	answered map[id.Node]bool // if some object was on no peer, the peers that answered; otherwise nil
}

// missingObject is an object that an incomplete version needs. last is true for the version's final missing object,
// after which the version can be classified.
type missingObject struct {
	peers.Want
	version *incomplete
	last    bool
}

// repairItem is an incomplete version that counts as a problem.
type repairItem struct {
	*incomplete
	from string // name of an online peer that has the missing content, or ""
}

func (s *Scrubber) newContentCheck(v *verification, view *meta.View, f meta.Folder) (*contentCheck, error) {
	replication, err := view.Keepers(f.ID).Replication()
	if err != nil {
		return nil, err
	}
	return &contentCheck{
		self:         s.self,
		chunks:       s.chunks,
		members:      s.members,
		peers:        s.peers,
		objects:      s.objects,
		requests:     s.requests,
		repairer:     s.repairer,
		log:          s.log,
		pass:         v,
		result:       &v.res,
		repairBatch:  cmp.Or(v.repairBatch, s.repairBatch, maxLost),
		folder:       f,
		view:         view,
		replication:  replication,
		seen:         make(map[id.Digest]bool),
		authors:      make(map[id.Node]*command.NodeRecord),
		backup:       make(map[id.Node]int),
		offline:      make(map[id.Node]int),
		unresponsive: make(map[id.Node]bool),
	}, nil
}

func (v *verification) checkContents(ctx context.Context, f meta.Folder) (err error) {
	if f.Removed {
		return nil
	}
	view := v.scrubber.machine.View()
	defer func() { err = errors.Join(err, view.Close()) }()
	c, err := v.scrubber.newContentCheck(v, view, f)
	if err != nil {
		return err
	}
	folder := view.In(f.ID)
	head, err := folder.Head()
	if err != nil {
		return err
	}
	err = folder.Versions("", head.Revision, 1, func(x meta.Version) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return c.checkVersion(ctx, x)
	})
	if err == nil {
		err = c.queryPeers(ctx)
	}
	if err == nil {
		err = c.repairAndReport(ctx)
	}
	c.reportBackup()
	return err
}

// acceptedLoss reports whether a member once set history=thin with --accept-loss for f. In home format 1, that
// setting could discard the last copy of a version, so missing content in such a folder is expected.
func acceptedLoss(f meta.Folder) bool {
	for key, value := range f.Options {
		if strings.HasPrefix(key, "thin.") && strings.HasSuffix(value, " loses") {
			return true
		}
	}
	return false
}

// CheckRestorable returns an error if rolling p back to revision target needs content that no member has, because
// no node could then sync the result. Content that an offline member may have counts as available. Only folders
// that are known to lack some versions are checked.
func (s *Scrubber) CheckRestorable(ctx context.Context, view *meta.View, f meta.Folder, p id.Path, target, head id.Revision) error {
	c, err := s.newContentCheck(&verification{scrubber: s, repairBatch: math.MaxInt}, view, f)
	if err != nil {
		return err
	}
	lacksVersions := func(k command.Keeper) bool { return len(k.Missing) > 0 }
	if !acceptedLoss(f) && !slices.ContainsFunc(c.replication.Keepers, lacksVersions) {
		return nil
	}
	c.fetch = c.pullNodes // a node that discards a version keeps its manifest
	err = view.In(f.ID).Compare(p, target, head, func(then, now meta.Version) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if then.Entry.Hash == now.Entry.Hash {
			return nil
		}
		then.Lost = entry.Entry{} // rollbacks do not restore conflict losers
		return c.checkVersion(ctx, then)
	})
	if err != nil {
		return err
	}
	kept, _, err := view.In(f.ID).At(p, target)
	if err == nil && kept.SetAside { // It is in no tree, so Compare has missed it.
		err = c.checkVersion(ctx, kept)
	}
	if err != nil {
		return err
	}
	if err := c.queryPeers(ctx); err != nil {
		return err
	}
	count := c.result.Abandoned
	for _, l := range c.toRepair { // These count too: after a rename, discarded content looks merely lost.
		if l.from == "" {
			count++
			c.firstDiscarded = cmp.Or(c.firstDiscarded, l.path)
		}
	}
	if count == 0 {
		return nil
	}
	path, _ := api.EncodePath(string(p))
	files, _ := api.EncodePath(string(c.firstDiscarded))
	if count > 1 {
		files += fmt.Sprintf(" and %d more", count-1)
	}
	return reason.Errorf(reason.RollbackIncomplete(), "roll back %s: no member has the content of %s at revision %d; nothing was rolled back",
		path, files, target)
}

// checkVersion adds the missing objects of x to the batch.
func (c *contentCheck) checkVersion(ctx context.Context, x meta.Version) error {
	c.result.Versions++
	e := x.Entry
	if x.Lost.Kind != entry.Absent {
		e = x.Lost // a conflict loser without a conflict copy
	}
	if e.Kind != entry.File || e.Size == 0 || x.Purged || !c.firstVisit(e.Hash) {
		return nil
	}
	var l *incomplete
	for w, err := range c.missing(ctx, workspace.FileOf(e.Content), c.pass.only != nil) {
		if err == nil && l == nil {
			l, err = c.newIncomplete(x, e)
		}
		if err == nil && len(c.batch) == peers.MaxBatch {
			err = c.queryPeers(ctx)
		}
		if err != nil || l == nil {
			return err
		}
		c.batch = append(c.batch, missingObject{Want: w, version: l})
	}
	if l != nil {
		c.batch[len(c.batch)-1].last = true
	}
	return nil
}

// pullNodes implements chunks.Fetch. Like a repair, it names no folder in its requests. Peers refuse requests for a
// paused folder, which would make a manifest look lost.
func (c *contentCheck) pullNodes(ctx context.Context, ids []id.Digest) error {
	return fetch.PullNodes(ctx, c.chunks, c.objects, id.Folder{}, nil, fetch.Nodes(entry.ID{}, chunks.File{}, ids...))
}

// missing yields the objects of f that are not stored locally, stopping at the first missing
// manifest node. With read it also verifies each chunk, which is needed when the pack step is
// skipped.
func (c *contentCheck) missing(ctx context.Context, f chunks.File, read bool) iter.Seq2[peers.Want, error] {
	return func(yield func(peers.Want, error) bool) {
		// A single-chunk file has the same digest as its chunk. checkVersion has already marked that digest as
		// seen, so firstVisit alone would skip the chunk.
		unread := func(chunk id.Digest) bool { return chunk == f.Content || c.firstVisit(chunk) }
		var buf []byte
		for p, err := range c.chunks.Assemble(ctx, f, c.fetch) {
			if err == nil && read && unread(p.ID) {
				buf, err = c.chunks.Get(ctx, p.ID, chunks.Chunk, buf)
				if err == nil {
					p.Local = true
					err = c.pass.pace(ctx, int64(p.Len))
				}
			}
			w := peers.Want{Kind: chunks.Chunk, ID: p.ID, Len: p.Len}
			if missing, ok := errors.AsType[*chunks.MissingError](err); ok {
				w.Kind = missing.Kind
				w.ID = missing.ID
				p.Local = false
				err = nil
			}
			if err == nil && p.Local {
				continue
			}
			if !yield(w, err) {
				return
			}
		}
	}
}

// firstVisit marks d as seen and reports whether it was new. The set is bounded, so repeats are
// possible.
func (c *contentCheck) firstVisit(d id.Digest) bool {
	if c.seen[d] {
		return false
	}
	if len(c.seen) >= maxSeen {
		clear(c.seen)
	}
	c.seen[d] = true
	return true
}

// newIncomplete describes version x. It returns nil if this check need not account for x: if its commit is unknown,
// or if a backup or the owner of a shared folder stores it instead of this node.
func (c *contentCheck) newIncomplete(x meta.Version, e entry.Entry) (*incomplete, error) {
	commit, ok, err := c.view.In(c.folder.ID).Commit(x.Revision)
	if err != nil || !ok {
		return nil, err
	}
	at := meta.Position{Revision: x.Revision, ID: x.ID}
	if c.folder.IsMirror() && !c.replication.Keeper(c.self).Holds(at) {
		return nil, nil
	}
	author := commit.Node
	byGuest, err := c.view.Shares().IsGuest(author)
	if err != nil {
		return nil, err
	}
	if byGuest { // The member that accepted a guest's save is responsible for its content.
		author = commit.Proposer()
	}
	own, err := c.view.Members().SameNode(c.self, author)
	// This node should have the content of its own edit until a keeper claims it. That does not apply to a rename
	// or rollback, which it can commit without ever having the content.
	isEdit := commit.Origin == command.OriginEdit && x.From == ""
	own = own && isEdit && !c.replication.Claimed(at) && !acceptedLoss(c.folder)
	own = own || c.replication.Keeper(c.self).Holds(at)
	for _, k := range c.replication.Records() {
		if !own && k.IsBackup() && k.Holds(at) { // The machine that writes the backup verifies it.
			c.result.InBackups++
			return nil, err
		}
	}
	origins := [2]id.Node{commit.Node, commit.Proposer()}
	return &incomplete{file: workspace.FileOf(e.Content), path: x.Path, rev: x.Revision, origins: origins, own: own}, err
}

// queryPeers asks the online peers which objects of the batch they have. It then classifies each version whose last
// missing object was in the batch.
func (c *contentCheck) queryPeers(ctx context.Context) error {
	batch := c.batch
	c.batch = nil
	if len(batch) == 0 {
		return nil
	}
	want := make([]peers.Want, len(batch))
	for i, l := range batch {
		want[i] = l.Want
	}
	source, answered := make([]id.Node, len(batch)), make(map[id.Node]bool)
	for _, m := range c.members.Records() {
		if m.ID == c.self || !c.peers.Online(m.ID) || c.unresponsive[m.ID] {
			continue
		}
		has, err := c.requests.Has(ctx, m.ID, want)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			c.log.Warn("could not ask peer for missing chunks", "node", m.Name, "error", err)
			c.unresponsive[m.ID] = true
			continue
		}
		answered[m.ID] = true
		for i := range has {
			if has[i] && source[i].IsZero() {
				source[i] = m.ID
			}
		}
	}
	for i, p := range batch {
		l := p.version
		l.source = cmp.Or(l.source, source[i])
		if source[i].IsZero() {
			l.answered = answered
		}
		if !p.last {
			continue
		}
		if err := c.classify(l); err != nil {
			return err
		}
		if len(c.toRepair) >= c.repairBatch {
			if err := c.repairAndReport(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// classify decides whether l is a problem, after peers were asked about all of its missing
// objects.
func (c *contentCheck) classify(l *incomplete) error {
	source, answered := l.source, l.answered
	if answered != nil {
		source = id.Node{}
	}
	switch {
	case l.own && !source.IsZero():
		c.toRepair = append(c.toRepair, repairItem{l, c.members.Name(source)})
	case !source.IsZero():
		c.backup[source]++
		return nil
	case !l.own:
		for _, origin := range l.origins {
			member, err := c.author(origin)
			if err != nil {
				return err
			}
			if member != nil && member.ID != c.self && !answered[member.ID] {
				c.offline[member.ID]++
				return nil
			}
		}
		if m, ok := c.unansweredKeeper(l); ok {
			c.offline[m]++
			return nil
		}
		if acceptedLoss(c.folder) {
			c.result.Abandoned++
			c.firstDiscarded = cmp.Or(c.firstDiscarded, l.path)
			return nil
		}
		fallthrough
	default:
		c.toRepair = append(c.toRepair, repairItem{incomplete: l})
	}
	return nil
}

// unansweredKeeper returns a peer that may hold l but has not answered: one that runs a keeper whose watermark has
// reached the revision of l.
func (c *contentCheck) unansweredKeeper(l *incomplete) (id.Node, bool) {
	for _, k := range c.replication.Records() {
		if k.Writer != c.self && k.Watermark >= l.rev && !l.answered[k.Writer] {
			return k.Writer, true
		}
	}
	return id.Node{}, false
}

// author returns the current member record of n, following rejoins, or nil if it was removed.
func (c *contentCheck) author(n id.Node) (*command.NodeRecord, error) {
	if r, ok := c.authors[n]; ok {
		return r, nil
	}
	for _, m := range c.members.Records() {
		same, err := c.view.Members().SameNode(m.ID, n)
		if err != nil {
			return nil, err
		}
		if same {
			c.authors[n] = &m
			return &m, nil
		}
	}
	c.authors[n] = nil
	return nil, nil
}

// repairAndReport hands the problem versions to the Repairer and reports them. With --repair it
// waits for the outcome.
func (c *contentCheck) repairAndReport(ctx context.Context) error {
	items := c.toRepair
	c.toRepair = nil
	if len(items) == 0 {
		return nil
	}
	tried := make(map[id.Digest]bool)
	for again := true; again; {
		var err error
		if again, err = c.recoverObjects(ctx, items, tried); err != nil {
			return err
		}
	}
	for _, l := range items {
		p := api.VerifyProblem{Part: api.PartContent, Folder: c.folder.Name, Revision: uint64(l.rev), Message: "the content is incomplete on this machine"}
		p.Path, p.PathB64 = api.EncodePath(string(c.pass.shownPath(c.folder, l.path)))
		p.Repaired = c.pass.repair
		for range c.missing(ctx, l.file, false) { // An error also means that it is not repaired.
			p.Repaired = false
			break
		}
		switch {
		case p.Repaired:
			p.Note = "recovered the content"
		case l.from != "":
			p.Note = fmt.Sprintf("it is being fetched from %s", l.from)
		default:
			p.Note = fmt.Sprintf("no member has a copy (%s)", c.repairer.PeerSummary())
		}
		if err := c.pass.report(p); err != nil {
			return err
		}
	}
	return nil
}

// recoverObjects records the missing objects of items as lost. With --repair it also searches the packs, in case
// the index is wrong, and runs a repair pass. After such a pass it returns true, so that the caller checks again: a
// recovered manifest may reveal more missing objects.
func (c *contentCheck) recoverObjects(ctx context.Context, items []repairItem, tried map[id.Digest]bool) (again bool, err error) {
	if c.pass.repair {
		c.fetch = c.pullNodes
		defer func() { c.fetch = nil }()
	}
	var lost []chunks.Lost
	wanted := make(map[id.Digest]bool)
	isSynced := c.pass.scrubber.folders.Engine(c.folder.ID) != nil
	for _, l := range items {
		if !isSynced && !l.own { // Do not fetch what this node neither syncs nor is meant to store.
			continue
		}
		for w, err := range c.missing(ctx, l.file, false) {
			if err != nil {
				return false, err
			}
			if len(lost) == maxLost {
				break
			}
			if !tried[w.ID] {
				tried[w.ID] = true
				wanted[w.ID] = true
				lost = append(lost, chunks.Lost{Kind: w.Kind, ID: w.ID, Len: w.Len})
			}
		}
	}
	s := c.chunks
	if len(lost) == 0 || !c.pass.repair {
		return false, errors.Join(s.Verifier().MarkLost(lost), s.Sync(ctx)) // persist any fetched manifests
	}
	c.pass.setActivity("searching packs for missing chunks")
	if _, err := s.Verifier().Reindex(ctx, func(_ chunks.Kind, d id.Digest) bool { return wanted[d] }, c.pass.pace); err != nil {
		return false, err
	}
	if err := s.Verifier().MarkLost(lost); err != nil {
		return false, err
	}
	_, err = c.repairer.RepairNow(ctx)
	return true, err
}

// reportBackup adds the counts of versions stored only on peers to the result.
func (c *contentCheck) reportBackup() {
	add := func(n id.Node, online bool, count int) {
		name := c.members.Name(n)
		for i := range c.result.OnPeers {
			if e := &c.result.OnPeers[i]; e.Node == name && e.Online == online {
				e.Versions += count
				return
			}
		}
		c.result.OnPeers = append(c.result.OnPeers, api.VerifyPeer{Node: name, Online: online, Versions: count})
	}
	for n, count := range c.backup {
		add(n, true, count)
	}
	for n, count := range c.offline {
		add(n, false, count)
	}
	slices.SortFunc(c.result.OnPeers, func(a, b api.VerifyPeer) int { return strings.Compare(a.Node, b.Node) })
}
