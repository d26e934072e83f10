package migrate

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// converter converts the history of one folder. The result is the same on every node, so a node
// that rejoins can tell whether the cluster has all of its revisions.
type converter struct {
	old, db *kv.DB
	headers *meta.View // has only the copied rows
	folder  id.Folder
	tree    tree
}

func (c *converter) run(ctx context.Context, machine *meta.Machine) error {
	head, err := c.headers.Head(c.folder)
	if _, prunedErr := c.headers.PrunedRanges(c.folder); err != nil || prunedErr != nil {
		return cmp.Or(err, prunedErr)
	}
	// The tree is complete only at retained revisions, so pruned ones go with the next of those.
	changes := map[id.Path]*change{}
	for r := id.Revision(1); r <= head.Revision; r++ {
		if err := cmp.Or(ctx.Err(), c.read(r, changes)); err != nil {
			return err
		}
		if _, next := c.retained(r); next == r {
			t, b := history.Open(c.db, c.folder, r), c.db.NewBatch()
			t.Write(b, c.tree.apply(changes), nil, func(_, _ entry.Version) {})
			if err := cmp.Or(t.Close(), b.Commit(false)); err != nil {
				return err
			}
			changes = map[id.Path]*change{}
		}
	}
	t := history.Paths{Tree: history.Open(c.db, c.folder, head.Revision), Retained: c.retained}
	return cmp.Or(c.rehash(t, head.Revision), c.convertConflicts(t, head.Revision), t.Close(), c.verify(machine, head.Revision))
}

func (c *converter) retained(r id.Revision) (before, after id.Revision) {
	_, before, after, _ = c.headers.Retained(c.folder, r) // run has loaded the ranges.
	return before, after
}

// read adds the versions of revision r to changes. Their keys have paths in place of entry IDs.
func (c *converter) read(r id.Revision, changes map[id.Path]*change) error {
	header, _, err := c.headers.Commit(c.folder, r)
	prefix := key('r', c.folder, bigEndian(r))
	return cmp.Or(err, each(c.old, prefix, func(k, _ []byte) error {
		p := id.Path(k[len(prefix):])
		v, _, err := c.old.Get(key('v', c.folder, []byte(p+"\x00"), bigEndian(^r)))
		x, ok := decodeChange(v, &header)
		if !ok {
			return fmt.Errorf("read %q at revision %s: %w", p, r, cmp.Or(err, meta.ErrCorrupt))
		}
		if pruned := changes[p]; pruned != nil {
			x.gap = cmp.Or(pruned.gap, pruned.commit.Revision)
		}
		changes[p] = x
		return nil
	}))
}

// decodeChange decodes a version row of format 1, and reports whether it is well formed.
func decodeChange(b []byte, commit *meta.Commit) (*change, bool) {
	const hasManifest, hasContent, hasFrom, hasTo, moved, hasTarget = 1, 2, 4, 8, 16, 64
	const plainRow, gapRow, gapHasMove = 1, 2, 2
	x, d := &change{commit: commit, state: entry.Live}, fields.NewReader(b)
	format, flags, kind := d.Byte(), d.Byte(), meta.Kind(d.Byte())
	if format == gapRow {
		gapFlags, distance, _ := d.Uvarint(), d.Uvarint(), d.Uvarint()
		if x.gap = commit.Revision - id.Revision(distance); gapFlags&gapHasMove != 0 {
			_, x.movedFrom = d.Uvarint(), id.Path(d.Text(id.MaxPath))
		}
	}
	x.Entry = meta.Entry{Kind: kind, Mode: uint32(d.Uvarint()), MTime: filetime.Unix(0, d.Varint()), Size: d.Varint()}
	if flags&hasContent != 0 {
		d.Copy(x.Content[:])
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
	if x.Target, x.copyOf, _ = text(hasTarget), id.Path(text(hasFrom)), text(hasTo); flags&moved != 0 {
		x.movedFrom = x.copyOf
		x.copyOf = ""
	}
	switch {
	case kind != meta.Absent:
	case flags&hasTarget != 0:
		x.state = entry.Hidden
		x.Kind = meta.Symlink
	case flags&hasContent != 0:
		x.state = entry.Hidden
		x.Kind = meta.File
	default:
		x.state = entry.Deleted
	}
	return x, d.Done() && (format == plainRow || format == gapRow) && kind <= meta.Symlink
}

// rehash computes the hash chain of the new versions. verify checks that package meta agrees.
func (c *converter) rehash(t history.Paths, head id.Revision) error {
	var hash id.Digest
	err := each(c.old, key('C', c.folder), func(k, v []byte) error {
		h, _, err := c.headers.Commit(c.folder, id.Revision(binary.BigEndian.Uint64(k[17:])))
		effects, count := blake3.New(), uint64(0)
		_, _ = effects.WriteString("lockstep effects v2\x00")
		for p := range t.Between(h.Revision, h.Revision) {
			x := t.Get(p)
			_, _ = effects.Write(x.Append(p.ID[:]))
			count++
		}
		if _, next := c.retained(h.Revision); next != h.Revision {
			count = max(count, h.Changes)
		}
		return cmp.Or(err, rewrite(c.db, k, v, func(r row) {
			hash = id.Sum(slices.Concat([]byte("lockstep commit v1\x00"), hash[:], k[1:], bigEndian(r.number("t")),
				h.Node[:], bigEndian(h.Sequence), []byte{byte(h.Origin)}, bigEndian(int64(len(h.Message)))[4:], []byte(h.Message),
				bigEndian(h.Target), bigEndian(count), effects.Sum(nil), h.Records[:]))
			r["c"], r["e"], r["h"] = count, effects.Sum(nil), hash[:]
		}))
	})
	if err != nil || head == 0 {
		return err
	}
	state, _, err := c.old.Get(key('h', c.folder))
	return cmp.Or(err, rewrite(c.db, key('h', c.folder), state, func(r row) { r["h"] = hash[:] }))
}

// convertConflicts replaces the paths in conflict records with entries, and indexes the open ones.
func (c *converter) convertConflicts(t history.Paths, head id.Revision) error {
	index := c.db.NewBatch()
	err := each(c.old, key('x', c.folder), func(k, v []byte) error {
		return rewrite(c.db, k, v, func(r row) {
			at, open := head, meta.ConflictState(r.number("s")) == meta.ConflictOpen
			if !open { // Its paths are as of the later side, or of just before the resolution.
				at = id.Revision(max(r.number("w"), r.number("l"), r.number("r")-1))
				r["f"] = uint64(at)
			}
			for tag, indexed := range map[string]bool{"p": open && r["h"] == true, "c": open} {
				_, at := c.retained(at)
				e := t.Lookup(r.path(tag), at).ID
				if r[tag] = e[:]; indexed {
					index.Set(key('y', c.folder, e[:], k[17:]), nil)
				}
			}
		})
	})
	return cmp.Or(err, index.Commit(false))
}

// verify reads the result as the daemon will.
func (c *converter) verify(machine *meta.Machine, head id.Revision) error {
	v := machine.View()
	defer v.Close()
	totals, err := v.Totals(c.folder)
	missing := totals.Files + totals.Dirs + totals.Symlinks
	err = cmp.Or(err, v.Tree(c.folder, "", head, func(x meta.Version) error {
		if missing--; x.Entry != meta.Flatten(c.tree[x.Path].Entry) {
			return fmt.Errorf("%q differs after the conversion", x.Path)
		}
		return nil
	}))
	if err != nil || missing != 0 {
		return cmp.Or(err, errors.New("the number of files differs after the conversion"))
	}
	return v.CheckChain(c.folder, 1, func(x meta.ChainCheck) error {
		if x.Fault != "" {
			return fmt.Errorf("converted revision %s: %s", x.Revision, x.Fault)
		}
		return nil
	})
}
