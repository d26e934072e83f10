package readcache

import "github.com/lockstep-sync/lockstep/internal/id"

// Derived holds what was computed from the files of one epoch, such as thumbnails. These are objects like any other,
// so they go with a purge. Their ID is the hash of a name, so their files start with a checksum.
type Derived struct {
	cache     *Cache
	epoch     Epoch
	isLasting bool
}

// Derived returns the derived objects of an epoch that are quickly made again.
func (c *Cache) Derived(e Epoch) Derived { return Derived{cache: c, epoch: e} }

// Lasting returns the derived objects of an epoch that other objects do not push out.
func (c *Cache) Lasting(e Epoch) Derived { return Derived{cache: c, epoch: e, isLasting: true} }

// Save stores data under a name, as far as Put does. It replaces what the name had.
func (d Derived) Save(name string, data []byte) {
	sum := id.Sum(data)
	d.cache.remove(d.key(name))
	d.cache.put(d.key(name), append(sum[:], data...))
}

// Has reports whether something is saved under a name. Load may still find it to be damaged.
func (d Derived) Has(name string) bool { return d.cache.has(d.key(name)) }

// Load returns what was saved under a name, or false.
func (d Derived) Load(name string) ([]byte, bool) {
	const sumBytes = len(id.Digest{})
	file, ok := d.cache.read(d.key(name), func(file []byte) bool {
		return len(file) >= sumBytes && id.Digest(file) == id.Sum(file[sumBytes:])
	})
	if !ok {
		return nil, false
	}
	return file[sumBytes:], true
}

func (d Derived) key(name string) key {
	return key{Epoch: d.epoch, id: derivedID(name), isLasting: d.isLasting}
}

// derivedID alters the hash, so that nobody can make a chunk with the same ID by saving the name as a file.
func derivedID(name string) id.Digest {
	sum := id.Sum([]byte(name))
	sum[0] = ^sum[0]
	return sum
}
