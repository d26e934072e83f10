package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// takeTime bounds how long a node that is removed by force is kept while its old versions
	// are brought here, and how long a dry run looks for them.
	takeTime = 20 * time.Second
	// takeBatch bounds the objects that are asked for at once.
	takeBatch = 256
)

// inherit looks for the old versions that one node may be the only one to have: who joins
// receives what a folder is then, and who is behind passes over what was replaced meanwhile.
type inherit struct {
	n    *Node
	from id.Node
	take bool // bring them here; else only look
	v    *meta.View

	folder  id.Folder
	record  meta.Folder
	head    id.Revision
	now     *meta.Paths
	authors map[id.Node]author
	want    []peers.Want
	of      []author // who made what is wanted
	took    int
	lacks   bool
}

// author says who made a version.
type author int

const (
	authorGone   author = iota // a member that was removed before, or may have dropped it (see spare.go)
	authorLeaves               // the node that is removed
	authorStays                // who stays: its bytes were durable there before it was committed, and are
)

// oldVersionsOf lists the folders that have versions which are not here, and which nobody who
// stays has made, but for those up to looked. With take they are brought here first, as far as they
// can be had.
func (s service) oldVersionsOf(ctx context.Context, node id.Node, looked map[id.Folder]id.Revision, take bool) (out []string, err error) {
	h := &inherit{n: s.n, from: node, take: take, v: s.n.machine.View(), authors: make(map[id.Node]author)}
	defer func() { err = errors.Join(err, h.v.Close()) }()
	all, err := h.v.Folders()
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		if f.Removed {
			continue
		}
		lacks, err := h.look(ctx, f.ID, looked[f.ID])
		if err != nil { // a full disk, say: who forces it goes on
			s.n.log.Warn("bring old versions here", "folder", f.Name, "from", node, "error", err)
		}
		if lacks || err != nil {
			out = append(out, f.Name)
		}
	}
	if h.took > 0 {
		if err := s.n.chunks.Sync(context.WithoutCancel(ctx)); err != nil {
			return nil, err
		}
		s.n.log.Info("old versions were brought here", "from", node, "pieces", h.took)
	}
	slices.Sort(out)
	return out, nil
}

// look reports whether something of a folder's old versions is not here in the end.
func (h *inherit) look(ctx context.Context, f id.Folder, looked id.Revision) (lacks bool, err error) {
	h.folder, h.want, h.of, h.lacks = f, nil, nil, false
	clear(h.authors) // one may keep this folder thin, and not another
	head, err := h.v.Head(f)
	if err != nil {
		return false, err
	}
	h.head = head.Revision
	if h.record, _, err = h.v.Folder(f); err != nil {
		return false, err
	}
	if h.now, err = h.v.Paths(f); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, h.now.Close()) }()
	err = h.v.Versions(f, "", head.Revision, looked+1, func(x meta.Version) error {
		if err := h.version(ctx, x, head.Revision); err != nil {
			return err
		}
		if h.lacks && !h.take {
			return errEnough
		}
		return context.Cause(ctx)
	})
	if err == nil {
		err = h.pull(ctx)
	}
	if errors.Is(err, errEnough) {
		err = nil
	}
	return h.lacks, err
}

// version looks at one version. The newest ones are the concern of onlyThere and folder.TakeOver.
func (h *inherit) version(ctx context.Context, x meta.Version, head id.Revision) error {
	e := x.Entry
	if x.Lost.Kind != meta.Absent {
		e = x.Lost // what lost a conflict without a copy
	}
	if e.Kind != meta.File || e.Size == 0 {
		return nil
	}
	if now, ok, err := h.now.At(x.Path, head); err != nil || ok && now.Revision == x.Revision && x.Entry.Kind == meta.File {
		return err // most of a folder that is written once: its chunks are not looked for
	}
	by, err := h.made(x.Revision)
	if err != nil || by == authorStays {
		return err
	}
	var fetch chunks.Fetch
	if h.take {
		fetch = h.nodes
	}
	for p, err := range h.n.chunks.Assemble(ctx, folder.FileOf(e), fetch) {
		if err == nil && p.Local {
			continue
		}
		if err != nil && !errors.Is(err, chunks.ErrMissing) {
			return err
		}
		if err != nil || !h.take && !everThin(h.record) {
			h.lacks = h.lacks || !h.take || h.may(by)
			return nil
		}
		h.of = append(h.of, by)
		h.want = append(h.want, peers.Want{Kind: chunks.Chunk, ID: p.ID, Len: p.Len})
		if len(h.want) == takeBatch {
			if err := h.pull(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// may reports whether the node that is removed may have what nobody gave. What others made who
// are gone, it would have given.
func (h *inherit) may(by author) bool { return by == authorLeaves || !h.n.peers.Online(h.from) }

// made says who made a revision.
func (h *inherit) made(r id.Revision) (author, error) {
	c, ok, err := h.v.Commit(h.folder, r)
	if err != nil || !ok {
		return authorGone, err
	}
	if by, known := h.authors[c.Node]; known {
		return by, nil
	}
	by := authorGone
	for _, m := range h.n.members.Records() {
		same, err := h.v.Same(m.ID, c.Node)
		switch {
		case err != nil:
			return authorGone, err
		case same && m.ID == h.from:
			if lost, err := mayLose(h.v, h.record, m.ID); err != nil {
				return authorGone, err
			} else if !lost { // else it gives what there is
				by = authorLeaves
			}
		case same:
			lacks, err := mayLack(h.v, h.record, m.ID)
			if err != nil {
				return authorGone, err
			}
			if !lacks {
				by = authorStays
			}
		}
	}
	h.authors[c.Node] = by
	return by, nil
}

// nodes brings manifest nodes: chunks.Fetch.
func (h *inherit) nodes(ctx context.Context, ids []id.Digest) error {
	want := make([]peers.Want, len(ids))
	for i, d := range ids {
		want[i] = peers.Want{Kind: chunks.Node, ID: d}
	}
	_, err := h.get(ctx, want)
	return err
}

// pull brings the chunks that were found to be missing.
func (h *inherit) pull(ctx context.Context) error {
	want, of := h.want, h.of
	h.want, h.of = nil, nil
	if everThin(h.record) {
		want, of = h.unkept(ctx, want, of)
	}
	if !h.take {
		h.lacks = h.lacks || len(want) > 0
		return nil
	}
	missing, err := h.get(ctx, want)
	for _, i := range missing {
		h.lacks = h.lacks || h.may(of[i])
	}
	return err
}

// unkept returns what no member that stays keeps for others.
func (h *inherit) unkept(ctx context.Context, want []peers.Want, of []author) (w []peers.Want, o []author) {
	ids := make([]id.Digest, len(want))
	for i := range want {
		ids[i] = want[i].ID
	}
	kept := h.n.keptBy(ctx, h.n.keepers(h.from), h.folder, h.head, ids, !h.take, func(id.Node, error) {})
	for i := range want {
		if !kept[i] {
			w, o = append(w, want[i]), append(o, of[i])
		}
	}
	return w, o
}

func (h *inherit) get(ctx context.Context, want []peers.Want) (missing []int, err error) {
	missing, err = h.n.pull(ctx, h.folder, []id.Node{h.from}, want)
	h.took += len(want) - len(missing)
	return missing, err
}
