package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// knows reports whether the author had seen v, the newest version of its path,
// when it made a change from base, a version of the path origin. It had if v is
// its own work, or at origin and not after the base, or came unchanged by moves
// from such a version.
func (c *commit) knows(v version, base Base, origin id.Path) (bool, error) {
	if foreign, err := c.foreign(v); err != nil || foreign {
		return false, err
	}
	at := v.Path
	took := false   // the author itself took it from there: its name is of something else now
	away := false   // the author has given it another name since the base, and others have brought it back
	others := false // others have moved it since
	for i := range maxHops {
		if v.Path == origin && at != origin && v.moved && !base.IsNone() && v.Revision > base.Revision {
			if other, err := c.authored(v); err != nil || other {
				return false, err // the author has moved it to where the one that it means was
			}
		}
		if i == 0 || v.Path == origin && !took {
			if v.Revision == c.rev && !v.unseen && (!v.copied || v.Path != origin) {
				if mine, err := c.named(v); err != nil || mine {
					return mine, err
				}
			}
			if !base.IsNone() && (v.Revision > base.Revision || v.Path != origin) {
				if mine, err := c.own(v); err != nil || mine {
					return mine, err
				}
			}
		}
		if !base.IsNone() && v.Revision <= base.Revision {
			return v.Path == origin && !away, nil
		}
		if !v.moved {
			return false, nil
		}
		var ok bool
		var err error
		if took, err = c.authored(v); err != nil {
			return false, err
		}
		away, others = away || took && others, others || !took
		if took && v.unseen && v.Path == origin {
			return false, nil // it came along with what the author gave that name, which was of something else before
		}
		if v, ok, err = c.at(v.From, v.Revision-1); err != nil || !ok || !v.live() {
			return false, err
		}
	}
	return false, nil
}

// own reports whether v is the author's own work where its user did it, and not
// what was merged into it, put beside it, or brought by a rollback. What the node
// merged of two versions (OriginMerge) is not either: no user of it may have seen it.
func (c *commit) own(v version) (bool, error) {
	if made, err := c.made(v); err != nil || !made {
		return false, err
	}
	return c.named(v)
}

// made is own for what the user may have done at another path, from where it followed
// others' move.
func (c *commit) made(v version) (bool, error) {
	if v.unseen || v.copied {
		return false, nil
	}
	if v.Revision == c.rev {
		return true, nil
	}
	h, ok, err := c.header(v.Revision)
	if err != nil || !ok {
		return false, err
	}
	mine, err := c.isAuthor(h.Node)
	return mine && (h.Origin == OriginEdit || h.Origin == OriginImport || h.Origin == OriginForget), err
}

// isAuthor reports whether n is the author's node, under a key that it has or had.
func (c *commit) isAuthor(n id.Node) (bool, error) {
	if n == c.node {
		return true, nil
	}
	if !c.wasRead {
		was, err := reads{c.t}.was(c.node)
		if err != nil {
			return false, err
		}
		c.was, c.wasRead = was, true
	}
	return slices.Contains(c.was, n), nil
}
