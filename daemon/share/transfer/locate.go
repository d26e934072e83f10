package transfer

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// errAllFound ends a search early.
var errAllFound = errors.New("all objects are found")

type objectKey struct {
	kind chunks.Kind
	id   id.Digest
}

// A locator translates objects (chunks and nodes of chunk trees), which the guest knows by hash, into values of type
// protocol.Part. The owner does not accept hashes, so the guest must find a file version that contains each object, and
// the object's position in that version.
type locator struct {
	folder  *meta.FolderView
	entries *history.Tree
	trees   *fetch.Trees
	parts   []protocol.Part
	// sought maps each object whose position is still unknown to the indexes in parts that are waiting for it.
	sought map[objectKey][]int
}

// locate returns, for each wanted object, the protocol.Part with which to request it. The Part is zero if no version
// in the mirror (the guest's copy of the owner's history) contains the object.
func (p *Puller) locate(ctx context.Context, want []fetch.Want) (_ []protocol.Part, err error) {
	v := p.Machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	folder := v.In(p.Folder)
	l := locator{
		folder: folder, entries: folder.Entries(), trees: fetch.StoredTrees(p.Chunks),
		parts: make([]protocol.Part, len(want)), sought: make(map[objectKey][]int),
	}
	versions := make(map[chunks.File]protocol.VersionRef)
	withNodes := make(map[chunks.File]entry.ID) // the files that have sought nodes
	withoutFile := false
	for i, w := range want {
		key := objectKey{w.Kind, w.ID}
		switch {
		case w.File == chunks.File{}:
			l.sought[key] = append(l.sought[key], i)
			withoutFile = true
		case w.Kind == chunks.Node && w.Depth == 0:
			l.sought[key] = append(l.sought[key], i)
			withNodes[w.File] = w.Entry
		default:
			if _, known := versions[w.File]; !known {
				if versions[w.File], err = l.versionOf(w.Entry, w.File); err != nil {
					return nil, err
				}
			}
			l.parts[i] = protocol.Part{Of: versions[w.File], Offset: w.Offset, Node: w.Kind == chunks.Node, Depth: w.Depth}
		}
	}
	for file, e := range withNodes {
		if err := l.search(ctx, e, file, false); err != nil {
			return nil, err
		}
	}
	if withoutFile {
		err = l.searchHistory(ctx)
	}
	return l.parts, err
}

func (l *locator) versionOf(e entry.ID, file chunks.File) (protocol.VersionRef, error) {
	return versionWith(l.folder, l.entries, e, file.Content)
}

// versionWith returns a version whose whole-file hash is hash: the current version of entry e if it matches, or else
// whichever version mirrorSource finds. It returns zero if there is none.
func versionWith(
	folder *meta.FolderView, entries *history.Tree, e entry.ID, hash id.Digest,
) (protocol.VersionRef, error) {
	head := entries.At(e, entries.Revision(e))
	if head.IsLive() && !head.Purged && head.Hash == hash {
		return protocol.VersionRef{Entry: e, Version: head.Version.Version}, nil
	}
	return mirrorSource(folder, hash)
}

// mirrorSource returns a recent version with the given whole-file hash, or zero.
func mirrorSource(folder *meta.FolderView, hash id.Digest) (protocol.VersionRef, error) {
	e, version, ok, err := folder.MirrorSource(hash)
	if err != nil || !ok {
		return protocol.VersionRef{}, err
	}
	return protocol.VersionRef{Entry: e, Version: version}, nil
}

func (l *locator) searchHistory(ctx context.Context) error {
	err := l.folder.EachContent(func(c meta.Content) error {
		if len(l.sought) == 0 {
			return errAllFound
		}
		return l.search(ctx, c.ID, workspace.FileOf(c.Content), true)
	})
	if errors.Is(err, errAllFound) {
		return nil
	}
	return err
}

// search walks the chunk tree of one file, as far as its nodes are stored here, and fills in l.parts for each sought
// object that it meets. Unless withChunks is set, it looks only for nodes, and so does not read the leaf nodes that
// list the chunks.
func (l *locator) search(ctx context.Context, e entry.ID, file chunks.File, withChunks bool) error {
	s := treeSearch{locator: l, withChunks: withChunks, seen: make(map[id.Digest]bool)}
	if file.Manifest.IsZero() {
		s.visit(objectKey{chunks.Chunk, file.Content}, protocol.Part{})
	} else if err := s.node(ctx, file.Manifest, protocol.Part{Node: true}, true); err != nil {
		return err
	}
	if len(s.found) == 0 {
		return context.Cause(ctx)
	}
	version, err := l.versionOf(e, file)
	for _, i := range s.found {
		l.parts[i].Of = version
	}
	return err
}

// treeSearch is the state of one call of search.
type treeSearch struct {
	*locator
	withChunks bool
	// seen has the nodes that have been read, so that each is read only once. A hostile owner could otherwise make the
	// walk very long with a tree that lists the same node many times.
	seen  map[id.Digest]bool
	found []int // indexes in parts
}

func (s *treeSearch) visit(key objectKey, at protocol.Part) {
	for _, i := range s.sought[key] {
		s.parts[i] = at
		s.found = append(s.found, i)
	}
	delete(s.sought, key)
}

// node records the position at of the tree node d, if d is sought. If open is set, it also reads the node and searches
// its children.
func (s *treeSearch) node(ctx context.Context, d id.Digest, at protocol.Part, open bool) error {
	s.visit(objectKey{chunks.Node, d}, at)
	if !open || len(s.sought) == 0 || s.seen[d] || at.Depth == fetch.ChunkDepth {
		return nil
	}
	s.seen[d] = true
	n, err := s.trees.Node(ctx, fetch.Want{Kind: chunks.Node, ID: d})
	if errors.Is(err, chunks.ErrMissing) || errors.Is(err, chunks.ErrCorrupt) {
		return nil
	}
	if err != nil {
		return err
	}
	offset := at.Offset
	for _, row := range n.Rows {
		if n.Level == 0 {
			s.visit(objectKey{chunks.Chunk, row.ID}, protocol.Part{Offset: offset})
		} else {
			child := protocol.Part{Offset: offset, Node: true, Depth: at.Depth + 1}
			if err := s.node(ctx, row.ID, child, s.withChunks || n.Level > 1); err != nil {
				return err
			}
		}
		offset += row.Len
	}
	return nil
}
