package format1

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// converter converts the history of one folder. The result is the same on every node, so a node
// that rejoins can tell whether the cluster has all of its revisions.
type converter struct {
	*converted
	headers *meta.FolderView // has only the copied rows
	folder  id.Folder
	tree    tree
}

func (c *converter) run(ctx context.Context) error {
	head, err := c.headers.Head()
	if err != nil {
		return err
	}
	if _, err := c.headers.PrunedRanges(); err != nil {
		return err
	}
	// The tree is complete only at retained revisions, so pruned ones go with the next of those.
	changes := map[id.Path]*change{}
	for r := id.Revision(1); r <= head.Revision; r++ {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err := c.read(r, changes); err != nil {
			return err
		}
		if _, next := c.retained(r); next != r {
			continue
		}
		if err := c.write(r, c.tree.apply(changes)); err != nil {
			return err
		}
		changes = map[id.Path]*change{}
	}
	t := history.Paths{Tree: history.Open(c.db, c.folder, head.Revision), Retained: c.retained}
	err = c.rehash(t, head.Revision)
	if err == nil {
		err = c.convertConflicts(t, head.Revision)
	}
	if err := errors.Join(err, t.Close()); err != nil {
		return err
	}
	return c.verify(head.Revision)
}

func (c *converter) retained(r id.Revision) (before, after id.Revision) {
	_, before, after, _ = c.headers.Retained(r) // run has loaded the ranges.
	return before, after
}

// read adds the versions of revision r to changes. Their keys have paths in place of entry IDs.
func (c *converter) read(r id.Revision, changes map[id.Path]*change) error {
	header, _, err := c.headers.Commit(r)
	if err != nil {
		return err
	}
	prefix := key('r', c.folder, bigEndian(r))
	return each(c.old, prefix, func(k, _ []byte) error {
		p := id.Path(k[len(prefix):])
		v, _, err := c.old.Get(key('v', c.folder, []byte(p+"\x00"), bigEndian(^r)))
		if err != nil {
			return fmt.Errorf("read %q at revision %s: %w", p, r, err)
		}
		x, ok := decodeChange(v, &header)
		if !ok {
			return fmt.Errorf("read %q at revision %s: %w", p, r, meta.ErrCorrupt)
		}
		if pruned := changes[p]; pruned != nil {
			x.gap = cmp.Or(pruned.gap, pruned.commit.Revision)
		}
		changes[p] = x
		return nil
	})
}

// write stores the versions that lead to the retained revision r.
func (c *converter) write(r id.Revision, records []history.Record) error {
	t := history.Open(c.db, c.folder, r)
	b := c.db.NewBatch()
	t.Write(b, records, nil, func(_, _ entry.Version) {})
	if err := t.Close(); err != nil {
		b.Discard()
		return err
	}
	return b.Commit(false)
}

// decodeChange decodes a version row of format 1, and reports whether it is well formed.
func decodeChange(b []byte, commit *meta.Commit) (*change, bool) {
	const hasManifest, hasContent, hasFrom, hasTo, moved, hasTarget = 1, 2, 4, 8, 16, 64
	const plainRow, gapRow, gapHasMove = 1, 2, 2
	x := &change{commit: commit, state: entry.Live}
	d := fields.NewReader(b)
	format := d.Byte()
	flags := d.Byte()
	kind := entry.Kind(d.Byte())
	if format == gapRow {
		gapFlags := d.Uvarint()
		x.gap = commit.Revision - id.Revision(d.Uvarint())
		d.Uvarint()
		if gapFlags&gapHasMove != 0 {
			d.Uvarint()
			x.movedFrom = id.Path(d.Text(id.MaxPath))
		}
	}
	x.Kind = kind
	x.Mode = uint32(d.Uvarint())
	x.ModTime = filetime.Unix(0, d.Varint())
	x.Size = d.Varint()
	if flags&hasContent != 0 {
		d.Copy(x.Hash[:])
	}
	if flags&hasManifest != 0 {
		d.Copy(x.Manifest[:])
	}
	text := func(flag byte) string {
		if flags&flag == 0 {
			return ""
		}
		return d.Text(id.MaxPath)
	}
	x.Target = text(hasTarget)
	from := id.Path(text(hasFrom))
	text(hasTo)
	if flags&moved != 0 {
		x.movedFrom = from
	} else {
		x.copyOf = from
	}
	switch {
	case kind != entry.Absent:
	case flags&hasTarget != 0:
		x.state = entry.Hidden
		x.Kind = entry.Symlink
	case flags&hasContent != 0:
		x.state = entry.Hidden
		x.Kind = entry.File
	default:
		x.state = entry.Deleted
	}
	isKnownFormat := format == plainRow || format == gapRow
	return x, d.Done() && isKnownFormat && kind <= entry.Symlink
}

// rehash computes the hash chain of the new versions. verify checks that package meta agrees.
func (c *converter) rehash(t history.Paths, head id.Revision) error {
	if head == 0 {
		return nil
	}
	var hash id.Digest
	for r := id.Revision(1); r <= head; r++ {
		h, _, err := c.headers.Commit(r)
		if err != nil {
			return err
		}
		effects, count := effectsOf(t, r)
		if _, next := c.retained(r); next != r {
			count = max(count, h.Changes)
		}
		err = c.rewriteOld(key('C', c.folder, bigEndian(r)), func(header row) {
			hash = id.Sum(slices.Concat([]byte("lockstep commit v1\x00"), hash[:], c.folder[:], bigEndian(r), bigEndian(header.number("t")),
				h.Node[:], bigEndian(h.Sequence), []byte{byte(h.Origin)}, bigEndian(int64(len(h.Message)))[4:], []byte(h.Message),
				bigEndian(h.Target), bigEndian(count), effects, h.Records[:]))
			header["c"] = count
			header["e"] = effects
			header["h"] = hash[:]
		})
		if err != nil {
			return err
		}
	}
	return c.rewriteOld(key('h', c.folder), func(state row) { state["h"] = hash[:] })
}

// effectsOf returns the digest and the number of the versions of revision r.
func effectsOf(t history.Paths, r id.Revision) (sum []byte, count uint64) {
	effects := blake3.New()
	_, _ = effects.WriteString("lockstep effects v2\x00")
	for p := range t.Between(r, r) {
		x := t.Get(p)
		_, _ = effects.Write(x.Append(p.ID[:]))
		count++
	}
	return effects.Sum(nil), count
}

// rewriteOld stores an edited copy of the old row with the key k.
func (c *converter) rewriteOld(k []byte, edit func(row)) error {
	v, _, err := c.old.Get(k)
	if err != nil {
		return err
	}
	return rewrite(c.db, k, v, edit)
}

// convertConflicts replaces the paths in conflict records with entries, and indexes the open ones.
func (c *converter) convertConflicts(t history.Paths, head id.Revision) error {
	index := c.db.NewBatch()
	prefix := key('x', c.folder)
	err := each(c.old, prefix, func(k, v []byte) error {
		return rewrite(c.db, k, v, func(r row) {
			at := head
			isOpen := meta.ConflictState(r.number("s")) == meta.ConflictOpen
			if !isOpen { // Its paths are as of the later side, or of just before the resolution.
				at = id.Revision(max(r.number("w"), r.number("l"), r.number("r")-1))
				r["f"] = uint64(at)
			}
			_, at = c.retained(at)
			isHidden, _ := r["h"].(bool)
			for tag, isIndexed := range map[string]bool{"p": isOpen && isHidden, "c": isOpen} {
				e := t.Lookup(r.path(tag), at).ID
				r[tag] = e[:]
				if isIndexed {
					index.Set(key('y', c.folder, e[:], k[len(prefix):]), nil)
				}
			}
		})
	})
	if err != nil {
		index.Discard()
		return err
	}
	return index.Commit(false)
}

// verify reads the result as the daemon will.
func (c *converter) verify(head id.Revision) error {
	view := c.machine.View()
	defer view.Close()
	v := view.In(c.folder)
	totals, err := v.Totals()
	if err != nil {
		return err
	}
	missing := totals.Files + totals.Dirs + totals.Symlinks
	err = v.Tree("", head, func(x meta.Version) error {
		missing--
		if x.Entry != c.tree[x.Path].WithoutLocation() {
			return fmt.Errorf("%q differs after the conversion", x.Path)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if missing != 0 {
		return errors.New("the number of files differs after the conversion")
	}
	return v.CheckChain(1, func(x meta.ChainCheck) error {
		if x.Fault != "" {
			return fmt.Errorf("converted revision %s: %s", x.Revision, x.Fault)
		}
		return nil
	})
}
