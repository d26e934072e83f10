package repository

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"filippo.io/age"

	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

const (
	// firstFormat is the format version of the owner object. That of a snapshot is its level.
	firstFormat = 1
	ownerName   = "owner"
)

// Owner says whose history a repository holds and who may write it.
type Owner struct {
	ID      id.Node    `json:"id"`   // the backup's ID as a keeper
	Name    string     `json:"name"` // the backup's name
	Cluster id.Cluster `json:"cluster"`
	// RecoveredAt is the number of the newest snapshot at the time when the writer was recovered from the
	// repository, or rescued its files. The snapshots up to that number may have history that the writer lacks, so
	// they are exempt from Options.CheckHeads.
	RecoveredAt uint64 `json:"recovered_at,omitempty"`
	// Skipped names further snapshot objects that are exempt from Options.CheckHeads. Only earlier releases write
	// it.
	Skipped []string `json:"skipped,omitempty"`
	// Writer is a random token that the writing node stores.
	Writer string `json:"writer"`
	// Node is the member that claimed the repository. It is zero if that is not recorded.
	Node id.Node `json:"node,omitzero"`
}

// document is the plaintext of the owner object and of snapshot objects.
type document struct {
	Format   int       `json:"format"`
	Object   string    `json:"object"` // its own name, so that objects cannot be swapped
	Owner    Owner     `json:"owner"`
	Snapshot *Snapshot `json:"snapshot,omitempty"`
}

func decodeDocument(name string, b []byte) (d document, err error) {
	err = json.Unmarshal(b, &d)
	_, supported := level.OfFormat(d.Format, firstFormat)
	if d.Format > firstFormat && !supported {
		return d, fmt.Errorf("the backup has format %d, which needs a newer version of Lockstep", d.Format)
	}
	lacksSnapshot := name != ownerName && d.Snapshot == nil
	if err != nil || d.Object != name || lacksSnapshot {
		return d, ErrCorrupt
	}
	return d, nil
}

func (c *client) writeDocument(ctx context.Context, d document) error {
	d.Format = firstFormat
	if d.Snapshot != nil {
		d.Format = max(int(d.Snapshot.Level), firstFormat)
	}
	var b bytes.Buffer
	w, err := age.Encrypt(&b, c.key.Recipient())
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(w).Encode(d), w.Close()); err != nil {
		return err
	}
	if c.kind != backend.S3 && b.Len() > backend.MaxWhole {
		return fmt.Errorf("upload %q: it would be too large to read back", d.Object)
	}
	if err := c.store.Put(ctx, d.Object, b.Bytes()); err != nil {
		return fmt.Errorf("upload %q: %w", d.Object, err)
	}
	return nil
}

func (c *client) readDocument(ctx context.Context, name string) (document, error) {
	body, err := c.store.Get(ctx, name, 0, 0)
	if err != nil {
		return document{}, downloadError(name, err)
	}
	defer body.Close()
	b, err := io.ReadAll(io.LimitReader(body, maxObject))
	if err != nil {
		return document{}, downloadError(name, interrupted(ctx, err))
	}
	plain, err := age.Decrypt(bytes.NewReader(b), c.key)
	if err == nil {
		b, err = io.ReadAll(plain)
	}
	if err != nil {
		return document{}, fmt.Errorf("decrypt %q: %w: %w", name, ErrCorrupt, err)
	}
	return decodeDocument(name, b)
}

// downloadError names the object that could not be read, unless it is the owner object. That one is read first,
// so its failures are those of the whole backup, and its name would only puzzle the user.
func downloadError(name string, err error) error {
	if name == ownerName {
		return err
	}
	return fmt.Errorf("download %q: %w", name, err)
}

// readOwner returns the current owner. If the owner object is not intact, the newest snapshot
// stands in for it.
func (c *client) readOwner(ctx context.Context) (o Owner, intact bool, err error) {
	d, cause := c.readDocument(ctx, ownerName)
	if !errors.Is(cause, ErrCorrupt) {
		return d.Owner, true, cause
	}
	all, err := c.catalog(ctx)
	if err != nil {
		return o, false, err
	}
	for _, s := range slices.Backward(all) {
		if d, cause = c.readSnapshot(ctx, s); !errors.Is(cause, ErrCorrupt) {
			return d.Owner, false, cause
		}
	}
	switch {
	case errors.Is(cause, backend.ErrAbsent):
		cause = ErrNotFound
	case errors.Is(cause, age.ErrIncorrectIdentity):
		cause = ErrWrongKey
	}
	return o, false, cause
}

// checkOwner returns ErrNotOwner unless this node is the writer. If it is, and the owner object is damaged,
// checkOwner writes that object again.
func (c *client) checkOwner(ctx context.Context) error {
	o, intact, err := c.readOwner(ctx)
	switch {
	case err != nil:
		return err
	case o.Writer != c.writer:
		if c.acceptOwner != nil {
			if err := c.acceptOwner(ctx, o); err != nil {
				return err
			}
		}
		return ErrNotOwner
	case !intact:
		return c.writeDocument(ctx, document{Object: ownerName, Owner: o})
	}
	return nil
}

// Create creates a repository. It returns backend.ErrExists if the location is in use. It does not use o.Dir.
func Create(ctx context.Context, o Options, owner Owner) error {
	c, err := newClient(o)
	if err != nil {
		return err
	}
	defer c.close()
	if err := c.store.Create(ctx); err != nil {
		return err
	}
	return c.writeDocument(ctx, document{Object: ownerName, Owner: owner})
}

// Claim makes owner.Writer the writer of an existing repository and returns the new record, in which
// the ID is unchanged. It returns ErrOtherCluster if the repository belongs to another cluster.
// It does not use o.Dir.
func Claim(ctx context.Context, o Options, owner Owner) (Owner, error) {
	c, err := newClient(o)
	if err != nil {
		return Owner{}, err
	}
	defer c.close()
	old, _, err := c.readOwner(ctx)
	if err != nil {
		return Owner{}, err
	}
	if old.Cluster != owner.Cluster {
		return Owner{}, ErrOtherCluster
	}
	if _, err := c.checkHeads(ctx, owner); err != nil {
		return Owner{}, err
	}
	owner.ID = old.ID
	return owner, c.writeDocument(ctx, document{Object: ownerName, Owner: owner})
}

// ReadOwner returns the owner of an existing repository, and changes nothing.
func ReadOwner(ctx context.Context, o Options) (Owner, error) {
	c, err := newClient(o)
	if err != nil {
		return Owner{}, err
	}
	defer c.close()
	owner, _, err := c.readOwner(ctx)
	return owner, err
}
