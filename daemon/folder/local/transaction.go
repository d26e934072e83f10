package local

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Transaction describes a subtree as it was when a transaction reserved it.
type Transaction struct {
	Path id.Path
	// Parent is the directory that contained Path.
	Parent entry.ID
	// Rules has the text of the ignore files, by directory relative to Path.
	Rules map[id.Path][]byte
}

// Transactions returns a folder's open transactions by name.
func (d *DB) Transactions(f id.Folder) (map[string]Transaction, error) {
	prefix, open := folderKey(keyTransaction, f), map[string]Transaction{}
	it, err := d.kv.Iter(prefix, kv.PrefixEnd(prefix))
	if err != nil {
		return nil, err
	}
	for it.Next() {
		tx := Transaction{Rules: map[id.Path][]byte{}}
		name := string(it.Key()[len(prefix):])
		if decodeErr := gob.NewDecoder(bytes.NewReader(it.Value())).Decode(&tx); decodeErr != nil {
			err = errors.Join(err, fmt.Errorf("decode transaction %q: %w", name, decodeErr))
		}
		open[name] = tx
	}
	return open, errors.Join(err, it.Err(), it.Close())
}

// OpenTransaction durably records that the changes within tx.Path belong to the named transaction.
func (d *DB) OpenTransaction(f id.Folder, name string, tx Transaction) error {
	var value bytes.Buffer // JSON would alter names that are not UTF-8.
	if err := gob.NewEncoder(&value).Encode(tx); err != nil {
		return err
	}
	b := d.kv.NewBatch()
	b.Set(append(folderKey(keyTransaction, f), name...), value.Bytes())
	return b.Commit(true)
}

// CloseTransaction durably undoes OpenTransaction.
func (d *DB) CloseTransaction(f id.Folder, name string) error {
	b := d.kv.NewBatch()
	b.Delete(append(folderKey(keyTransaction, f), name...))
	return b.Commit(true)
}
