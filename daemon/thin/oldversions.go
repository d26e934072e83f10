package thin

import (
	"context"
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// errStop ends an iteration early.
var errStop = errors.New("stop iteration")

// fetchBatch is the maximum number of objects per request.
const fetchBatch = 256

// oldVersionScan finds old versions that may exist only on a departing member. Nodes that join
// late or fall behind never receive superseded versions.
type oldVersionScan struct {
	mgr   *Manager
	from  id.Node
	fetch bool // fetch missing versions instead of only detecting them
	v     *meta.View

	folder      id.Folder
	record      meta.Folder
	head        id.Revision
	paths       *meta.Paths
	authors     map[id.Node]author
	want        []peers.Want
	wantAuthors []author // parallel to want
	fetched     int
	missing     bool
}

// author classifies the node that committed a version.
type author int

const (
	authorGone   author = iota // already removed, or may have evicted the version
	authorLeaves               // the departing member
	authorStays                // a remaining member, which still stores the version
)

// OldVersions returns the names of folders with old versions that may exist only on node.
// Revisions up to those in checked are skipped. With pull, it first fetches as many of the
// versions as it can.
func (t *Manager) OldVersions(ctx context.Context, node id.Node, checked map[id.Folder]id.Revision, pull bool) (out []string, err error) {
	h := &oldVersionScan{mgr: t, from: node, fetch: pull, v: t.machine.View(), authors: make(map[id.Node]author)}
	defer func() { err = errors.Join(err, h.v.Close()) }()
	all, err := h.v.Folders()
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		if f.Removed {
			continue
		}
		missing, err := h.scanFolder(ctx, f.ID, checked[f.ID])
		if err != nil { // a full disk, for example, must not block a forced removal
			t.log.Warn("could not fetch old versions", "folder", f.Name, "from", node, "error", err)
		}
		if missing || err != nil {
			out = append(out, f.Name)
		}
	}
	if h.fetched > 0 {
		if err := t.chunks.Sync(context.WithoutCancel(ctx)); err != nil {
			return nil, err
		}
		t.log.Info("fetched old versions from departing member", "from", node, "chunks", h.fetched)
	}
	slices.Sort(out)
	return out, nil
}

// scanFolder reports whether any old version of f remains missing.
func (h *oldVersionScan) scanFolder(ctx context.Context, f id.Folder, checked id.Revision) (missing bool, err error) {
	h.folder, h.want, h.wantAuthors, h.missing = f, nil, nil, false
	clear(h.authors) // thin history is a per-folder setting
	head, err := h.v.Head(f)
	if err != nil {
		return false, err
	}
	h.head = head.Revision
	if h.record, _, err = h.v.Folder(f); err != nil {
		return false, err
	}
	if h.paths, err = h.v.Paths(f); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, h.paths.Close()) }()
	err = h.v.Versions(f, "", head.Revision, checked+1, func(x meta.Version) error {
		if err := h.version(ctx, x, head.Revision); err != nil {
			return err
		}
		if h.missing && !h.fetch {
			return errStop
		}
		return context.Cause(ctx)
	})
	if err == nil {
		err = h.pull(ctx)
	}
	if errors.Is(err, errStop) {
		err = nil
	}
	return h.missing, err
}

// version checks one old version. Current versions are handled by Inherit.
func (h *oldVersionScan) version(ctx context.Context, x meta.Version, head id.Revision) error {
	e := x.Entry
	if x.Lost.Kind != meta.Absent {
		e = x.Lost // a conflict loser without a conflict copy
	}
	if e.Kind != meta.File || e.Size == 0 {
		return nil
	}
	if now, ok, err := h.paths.At(x.Path, head); err != nil || ok && now.VersionID == x.VersionID && x.Entry.Kind == meta.File {
		return err // skip current versions
	}
	by, err := h.authorOf(x.Revision)
	if err != nil || by == authorStays {
		return err
	}
	var fetch chunks.Fetch
	if h.fetch {
		fetch = h.fetchManifests
	}
	for p, err := range h.mgr.chunks.Assemble(ctx, folder.FileOf(e), fetch) {
		if err == nil && p.Local {
			continue
		}
		if err != nil && !errors.Is(err, chunks.ErrMissing) {
			return err
		}
		if err != nil || !h.fetch && !EverThin(h.record) {
			h.missing = h.missing || !h.fetch || h.leaverMayHave(by)
			return nil
		}
		h.wantAuthors = append(h.wantAuthors, by)
		h.want = append(h.want, peers.Want{Kind: chunks.Chunk, ID: p.ID, Len: p.Len})
		if len(h.want) == fetchBatch {
			if err := h.pull(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// leaverMayHave reports whether the departing member may have content that could not be
// fetched.
func (h *oldVersionScan) leaverMayHave(by author) bool {
	return by == authorLeaves || !h.mgr.peers.Online(h.from)
}

// authorOf classifies the author of revision r.
func (h *oldVersionScan) authorOf(r id.Revision) (author, error) {
	c, ok, err := h.v.Commit(h.folder, r)
	if err != nil || !ok {
		return authorGone, err
	}
	if by, known := h.authors[c.Node]; known {
		return by, nil
	}
	by := authorGone
	for _, m := range h.mgr.members.Records() {
		same, err := h.v.SameNode(m.ID, c.Node)
		switch {
		case err != nil:
			return authorGone, err
		case same && m.ID == h.from:
			if lost, err := AcceptsLoss(h.v, h.record, m.ID); err != nil {
				return authorGone, err
			} else if !lost { // a lossy member is not expected to have everything
				by = authorLeaves
			}
		case same:
			evicted, err := MayHaveEvicted(h.v, h.record, m.ID)
			if err != nil {
				return authorGone, err
			}
			if !evicted {
				by = authorStays
			}
		}
	}
	h.authors[c.Node] = by
	return by, nil
}

// fetchManifests implements chunks.Fetch.
func (h *oldVersionScan) fetchManifests(ctx context.Context, ids []id.Digest) error {
	want := make([]peers.Want, len(ids))
	for i, d := range ids {
		want[i] = peers.Want{Kind: chunks.Node, ID: d}
	}
	_, err := h.get(ctx, want)
	return err
}

// pull fetches the current batch of missing chunks.
func (h *oldVersionScan) pull(ctx context.Context) error {
	want, authors := h.want, h.wantAuthors
	h.want, h.wantAuthors = nil, nil
	if EverThin(h.record) {
		want, authors = h.withoutPromised(ctx, want, authors)
	}
	if !h.fetch {
		h.missing = h.missing || len(want) > 0
		return nil
	}
	missing, err := h.get(ctx, want)
	for _, i := range missing {
		h.missing = h.missing || h.leaverMayHave(authors[i])
	}
	return err
}

// withoutPromised filters out the chunks that a remaining keeper promises to store.
func (h *oldVersionScan) withoutPromised(ctx context.Context, want []peers.Want, authors []author) (w []peers.Want, o []author) {
	ids := make([]id.Digest, len(want))
	for i := range want {
		ids[i] = want[i].ID
	}
	promised := h.mgr.askKeepers(ctx, h.mgr.keepers(h.from), h.folder, h.head, ids, !h.fetch, func(id.Node, error) {})
	for i := range want {
		if !promised[i] {
			w, o = append(w, want[i]), append(o, authors[i])
		}
	}
	return w, o
}

func (h *oldVersionScan) get(ctx context.Context, want []peers.Want) (missing []int, err error) {
	missing, err = h.mgr.pull(ctx, h.folder, []id.Node{h.from}, want)
	h.fetched += len(want) - len(missing)
	return missing, err
}
