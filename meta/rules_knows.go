package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// knows reports whether the author had seen v, the newest version of its path, when he made a change of t. He had if it is the version
// that he has, wherever moves have taken that, or his own later work by that name.
func (c *commit) knows(v version, t target) (bool, error) {
	if t.origin != "" {
		if same, err := c.descends(v, t.origin, t.base.Revision); err != nil || same {
			return same, err
		}
	}
	if v.Path != t.name || v.Revision <= max(t.base.Revision, t.since) || t.base.IsNone() && v.Revision != c.rev {
		return false, nil
	}
	return c.made(v)
}

// descends reports whether v is the version of p at the revision r, or has come from that by moves alone.
func (c *commit) descends(v version, p id.Path, r id.Revision) (bool, error) {
	for range maxHops {
		if v.Revision <= r {
			return v.Path == p, nil
		}
		if !v.moved {
			break
		}
		var err error
		if v, _, err = c.at(v.From, v.Revision-1); err != nil || !v.live() {
			return false, err
		}
	}
	return false, nil
}

// made reports whether v is the author's own work, as he has it and by its name: not what was merged into that, or put elsewhere, or brought
// by a rollback. What the node merged of two versions (OriginMerge) is not either: no user of it may have seen it.
func (c *commit) made(v version) (bool, error) {
	if v.unseen || v.copied {
		return false, nil
	}
	if mine, err := c.authored(v); err != nil || !mine || v.Revision == c.rev {
		return mine, err
	}
	h, _, err := c.header(v.Revision)
	return h.Origin == OriginEdit || h.Origin == OriginImport || h.Origin == OriginForget, err
}

// broughtBy reports whether the author's node has made v, which is no directory, otherwise than as his work by that name.
func (c *commit) broughtBy(v version) (bool, error) {
	if v.isDir() || !v.unseen && !v.copied {
		return false, nil
	}
	return c.authored(v)
}

// authored reports whether the author's node made v.
func (c *commit) authored(v version) (bool, error) {
	if v.Revision == c.rev {
		return true, nil
	}
	h, ok, err := c.header(v.Revision)
	if err != nil || !ok {
		return false, err
	}
	return c.isAuthor(h.Node)
}

// isAuthor reports whether n is the author's node, under a key that it has or had.
func (c *commit) isAuthor(n id.Node) (bool, error) {
	if n == c.node {
		return true, nil
	}
	if !c.wasRead {
		was, err := reader{c.t}.formerIDs(c.node)
		if err != nil {
			return false, err
		}
		c.was, c.wasRead = was, true
	}
	return slices.Contains(c.was, n), nil
}

// within is what the author of d, which is at top now, has by the name of v there, and whether he had seen v. He has not where others have
// moved it by itself, though it be back.
func (c *commit) within(d movedDir, top id.Path, v version) (t target, known bool, err error) {
	if d.origin == top {
		if known = v.Revision <= d.seen; !known {
			known, err = c.made(v)
		}
		if err != nil || known {
			return target{}, known, err
		}
	}
	had, base, err := c.hadIn(d, v.Path.Rebase(top, d.origin))
	if err != nil || !had.live() {
		return target{}, false, err
	}
	t = named(had.Path, base)
	if known, err = c.descends(v, had.Path, base.Revision); err != nil || !known {
		return t, false, err
	}
	w, err := c.track(t, v.isDir())
	return t, !w.alone, err
}
