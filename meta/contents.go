package meta

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Contents calls fn, in key order, for every stored version. That includes versions in removed
// folders and versions spilled by an incomplete commit. Callers that collect referenced content
// must read both Entry and Lost.
func (v *View) Contents(fn func(id.Folder, Version) error) error {
	return v.d.prefix([]byte{keyVersion}, func(k, b []byte) error {
		p, r, ok := parseVersionKey(k)
		if !ok {
			return fmt.Errorf("%w: version key %x", ErrDamaged, k)
		}
		x, err := decodeVersion(p, r, b)
		if err != nil {
			return err
		}
		return fn(id.Folder(k[1:17]), x.Version)
	})
}

// ContentsAfterPrune is like Contents but omits the versions that pruning the given revisions
// would delete.
func (v *View) ContentsAfter(drop map[id.Folder][]RevisionRange, fn func(id.Folder, Version) error) error {
	pruned := make(map[id.Folder]prunedSet, len(drop))
	for f, ranges := range drop {
		s, err := v.d.state(f)
		if err != nil {
			return err
		}
		if _, pruned[f], err = v.d.planPrune(PruneCmd{Folder: f, Drop: ranges}, s); err != nil {
			return err
		}
	}
	var folder id.Folder
	var path id.Path
	var newer id.Revision // revision of the path's next newer version, or 0
	return v.Contents(func(f id.Folder, x Version) error {
		if f != folder || x.Path != path {
			folder, path, newer = f, x.Path, 0
		}
		replacedAt := newer
		newer = x.Revision
		if run, ok := pruned[f].find(x.Revision); ok && replacedAt != 0 && replacedAt <= run.Last+1 {
			return nil // not visible at any retained revision; see sweeper
		}
		return fn(f, x)
	})
}
