package repository

import (
	"context"
	"slices"
)

// recheckBatch is the number of objects that Recheck reads at a time.
const recheckBatch = 1024

// Recheck looks for lost data that has come back, as it does when someone undeletes an object in a bucket. It indexes
// the packs that have appeared, and reads again the objects that were found corrupt. Afterwards Has is true for those
// that are intact.
func (r *Repository) Recheck(ctx context.Context) error {
	err := r.write(ctx, func() error {
		_, err := r.listPacks(ctx, true)
		return err
	})
	if err != nil || len(r.CorruptPacks()) == 0 {
		return err
	}
	corrupt, err := r.index.corruptObjects()
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(corrupt, recheckBatch) {
		if _, err := r.Get(ctx, batch, func(int, []byte) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

// TakeReturned reports whether an object that was corrupt has been found intact since the last call.
func (r *Repository) TakeReturned() bool {
	r.index.mu.Lock()
	defer r.index.mu.Unlock()
	returned := r.index.returned
	r.index.returned = false
	return returned
}

// corruptObjects returns the objects of which the index knows only a corrupt copy.
func (x *index) corruptObjects() (corrupt []Object, err error) {
	err = x.each(keyObject, func(k, v []byte) error {
		l, isStored, err := x.resolve(v)
		if err != nil || !isStored || !l.Corrupt {
			return err
		}
		o, err := objectOfKey(k)
		if err != nil {
			return err
		}
		corrupt = append(corrupt, o)
		return nil
	})
	return corrupt, err
}
