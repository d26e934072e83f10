package appmeta

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
)

// sweep deletes the checksums and properties of the files that a folder's history no longer has.
func (s *Store) sweep(ctx context.Context, f id.Folder) error {
	// Read the keys before history. Each was written after its commit, so history then has every file that they need.
	unneeded := make(map[string]bool)
	for _, kind := range []string{keyChecksum, keyProperties} {
		if err := s.addKeys(unneeded, keyOf(kind, f, nil)); err != nil {
			return err
		}
	}
	if len(unneeded) == 0 {
		return nil
	}
	v := s.opts.Machine.View()
	defer v.Close()
	err := v.In(f).EachContent(func(c meta.Content) error {
		delete(unneeded, string(keyOf(keyChecksum, f, c.Hash[:])))
		delete(unneeded, string(keyOf(keyProperties, f, c.ID[:])))
		return ctx.Err()
	})
	if err != nil || len(unneeded) == 0 {
		return err
	}
	b := s.opts.Local.NewBatch()
	for key := range unneeded {
		b.Delete([]byte(key))
	}
	return b.Commit(false)
}

func (s *Store) addKeys(keys map[string]bool, prefix []byte) error {
	it, err := s.opts.Local.Iter(prefix, kv.PrefixEnd(prefix))
	if err != nil {
		return err
	}
	for it.Next() {
		keys[string(it.Key())] = true
	}
	return errors.Join(it.Err(), it.Close())
}
