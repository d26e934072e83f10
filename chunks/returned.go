package chunks

import (
	"context"
	"slices"
)

// UnindexedPacks returns the names of the pack files that the index does not know, such as one that was lost and has
// been put back while the store was open. Their objects count as missing until the store is opened again.
func (vf *Verifier) UnindexedPacks(ctx context.Context) (names []string, _ error) {
	onDisk, err := vf.packs.list(vf.index)
	if err != nil {
		return nil, err
	}
	if err := vf.writer.sync(ctx); err != nil { // A new pack enters the index when it is first synced.
		return nil, err
	}
	indexed, err := vf.index.watermarks()
	if err != nil {
		return nil, err
	}
	for _, n := range onDisk {
		if !slices.ContainsFunc(indexed, func(r packRange) bool { return r.pack == n }) {
			names = append(names, packName(n))
		}
	}
	return names, nil
}
