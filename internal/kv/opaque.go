package kv

import "github.com/cockroachdb/pebble/v2"

// opaque holds one of Pebble's values without naming its type.
//
// The compiler instantiates the generic types that are reachable from a type in every package that uses that type.
// Pebble has many, and most of Lockstep's packages can reach a DB. So no field or method of this package's exported
// types may name one of Pebble's, or building and linking take much longer. Inlining would expose them too, which is
// why the shortest methods forbid it.
type opaque any

// engine is the part of a DB that has Pebble's types.
type engine struct {
	disk    *disk
	options pebble.Options
	// p and cache are guarded by DB.mu. p owns cache.
	p     *pebble.DB
	cache *pebble.Cache
}

func engineOf(d *DB) *engine { return d.engine.(*engine) }

func pebbleDB(d *DB) *pebble.DB { return engineOf(d).p }

func pebbleSnapshot(s *Snapshot) *pebble.Snapshot { return s.s.(*pebble.Snapshot) }

func pebbleBatch(b *Batch) *pebble.Batch { return b.b.(*pebble.Batch) }

func pebbleIter(i *Iter) *pebble.Iterator { return i.it.(*pebble.Iterator) }
