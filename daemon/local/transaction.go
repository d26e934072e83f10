package local

import (
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// Transactions maps the names of a folder's open transactions to their paths.
func (d *DB) Transactions(f id.Folder) (map[string]id.Path, error) {
	prefix, open := folderKey(keyTransaction, f), map[string]id.Path{}
	it, err := d.kv.Iter(prefix, kv.PrefixEnd(prefix))
	if err != nil {
		return nil, err
	}
	for it.Next() {
		open[string(it.Key()[len(prefix):])] = id.Path(it.Value())
	}
	return open, errors.Join(it.Err(), it.Close())
}

// OpenTransaction durably records that the changes within p belong to the named transaction.
func (d *DB) OpenTransaction(f id.Folder, name string, p id.Path) error {
	b := d.kv.NewBatch()
	b.Set(append(folderKey(keyTransaction, f), name...), []byte(p))
	return b.Commit(true)
}

// CloseTransaction durably undoes OpenTransaction.
func (d *DB) CloseTransaction(f id.Folder, name string) error {
	b := d.kv.NewBatch()
	b.Delete(append(folderKey(keyTransaction, f), name...))
	return b.Commit(true)
}
