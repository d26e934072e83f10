package readcache

import "github.com/lockstep-sync/lockstep/internal/id"

// Derived holds what was computed from the files of one epoch, such as thumbnails. These are objects like any other,
// so they share the limit, and go with a purge. Their ID is the hash of a name, so their files start with a checksum.
type Derived struct {
	cache *Cache
	epoch Epoch
}

// Derived returns the derived objects of an epoch.
func (c *Cache) Derived(e Epoch) Derived { return Derived{c, e} }

// Save stores data under a name that determines it, as far as Put does.
func (d Derived) Save(name string, data []byte) {
	sum := id.Sum(data)
	d.cache.Put(d.epoch, derivedID(name), append(sum[:], data...))
}

// Has reports whether something is saved under a name. Load may still find it to be damaged.
func (d Derived) Has(name string) bool { return d.cache.Has(d.epoch, derivedID(name)) }

// Load returns what was saved under a name, or false.
func (d Derived) Load(name string) ([]byte, bool) {
	const sumBytes = len(id.Digest{})
	file, ok := d.cache.read(key{d.epoch, derivedID(name)}, func(file []byte) bool {
		return len(file) >= sumBytes && id.Digest(file) == id.Sum(file[sumBytes:])
	})
	if !ok {
		return nil, false
	}
	return file[sumBytes:], true
}

// derivedID alters the hash, so that nobody can make a chunk with the same ID by saving the name as a file.
func derivedID(name string) id.Digest {
	sum := id.Sum([]byte(name))
	sum[0] = ^sum[0]
	return sum
}
