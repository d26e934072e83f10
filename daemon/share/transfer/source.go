package transfer

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Source serves a member's guests with content. It takes no lease, so a slow guest never delays garbage
// collection. It is safe for concurrent use.
type Source struct {
	Machine *meta.StateMachine
	Chunks  *chunks.Store
	// Peers fetches from other members the content that this member lacks. Fetched chunks are passed to the guest
	// without being stored. Only nodes of chunk trees are stored.
	Peers fetch.Puller
}

// Read implements protocol.Owner.Read for a share. The caller must have checked that the share is active. A part that
// the guest may not see is skipped exactly like a part that does not exist, so that the guest cannot tell the two
// apart. got is not called concurrently.
func (s *Source) Read(ctx context.Context, share meta.Share, parts []protocol.Part, got func(i int, data []byte) error) error {
	return s.read(ctx, share, parts, false, func(i int, data []byte, _ int) error { return got(i, data) })
}

// ReadCompressed is like Read, but implements protocol.CompressedReader.
func (s *Source) ReadCompressed(ctx context.Context, share meta.Share, parts []protocol.Part, got func(i int, data []byte, size int) error) error {
	return s.read(ctx, share, parts, true, got)
}

func (s *Source) read(ctx context.Context, share meta.Share, parts []protocol.Part, compressed bool, got func(int, []byte, int) error) error {
	files, err := s.visibleFiles(ctx, share, parts)
	if err != nil {
		return err
	}
	o := openObjects(s.Chunks, s.Peers, share.Folder)
	defer o.close()
	o.compressed = compressed
	want, indexes, err := resolveParts(ctx, o, files, parts)
	if err != nil {
		return err
	}
	return o.each(ctx, want, func(i int, data []byte) error {
		if data == nil {
			return nil
		}
		return got(indexes[i], data, max(want[i].Len, len(data)))
	})
}

// visibleFiles maps each version that parts refer to onto its content. The content is zero for a version that the
// guest may not read.
func (s *Source) visibleFiles(ctx context.Context, share meta.Share, parts []protocol.Part) (map[protocol.VersionRef]chunks.File, error) {
	v := s.Machine.View()
	defer v.Close()
	versions := share.VisibleVersions(v.In(share.Folder).Entries())
	files := make(map[protocol.VersionRef]chunks.File)
	for _, p := range parts {
		if _, done := files[p.Of]; done {
			continue
		}
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		x, err := readableVersion(versions, p.Of)
		if err != nil {
			return nil, err
		}
		files[p.Of] = workspace.FileOf(x.Content)
	}
	return files, nil
}

// readableVersion returns a version of a file whose content the guest may have, or else the zero Record.
func readableVersion(versions *meta.VersionFinder, ref protocol.VersionRef) (history.Record, error) {
	x, ok, err := versions.Find(ref.Entry, ref.Version)
	if err != nil || !ok {
		return history.Record{}, err
	}
	if x.Kind != entry.File || x.Purged {
		return history.Record{}, nil
	}
	return x, nil
}

// resolveParts translates parts, which are positions in files, into the objects at those positions. indexes[i] is the
// index in parts of want[i]. Parts that select nothing are left out. If the store lacks nodes of the chunk trees,
// resolveParts fetches them from other members and tries again, which takes one round for each level of the trees.
func resolveParts(ctx context.Context, o *objects, files map[protocol.VersionRef]chunks.File, parts []protocol.Part) (want []fetch.Want, indexes []int, err error) {
	asked := make(map[id.Digest]bool)
	for {
		want = want[:0]
		indexes = indexes[:0]
		lacking := make(map[id.Digest]bool)
		for i, p := range parts {
			w, err := resolvePart(ctx, o.trees, files[p.Of], p)
			missing, isMissing := errors.AsType[*chunks.MissingError](err)
			switch {
			case err == nil:
				want = append(want, w)
				indexes = append(indexes, i)
			case isMissing && !asked[missing.ID]:
				lacking[missing.ID] = true
			case !isMissing && !errors.Is(err, fetch.ErrNoPart):
				return nil, nil, err
			}
		}
		if len(lacking) == 0 {
			return want, indexes, nil
		}
		maps.Copy(asked, lacking)
		if err := o.pullNodes(ctx, slices.Collect(maps.Keys(lacking))); err != nil {
			return nil, nil, err
		}
	}
}

func resolvePart(ctx context.Context, t *fetch.Trees, file chunks.File, p protocol.Part) (fetch.Want, error) {
	kind := chunks.Chunk
	depth := fetch.ChunkDepth
	if p.Node {
		kind = chunks.Node
		depth = p.Depth
	}
	if depth < 0 || depth > fetch.ChunkDepth {
		return fetch.Want{}, fetch.ErrNoPart
	}
	w, err := t.Descend(ctx, file, p.Offset, depth)
	if err != nil {
		return w, err
	}
	if w.Kind != kind || w.Offset != p.Offset {
		return w, fetch.ErrNoPart
	}
	w.Entry = p.Of.Entry
	return w, nil
}
