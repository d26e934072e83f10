// Package readcache keeps the chunks and tree nodes that were fetched only to be read, as through a mount,
// and what was derived from files, such as thumbnails.
//
// Nothing counts on them: they are no copy of history, and are never given to peers. So any of them can be
// deleted at any time, and the least recently used go first.
//
// The thumbnails of a library take hours to make, and one film would push them all out. So the cache has a second shelf
// for *lasting* objects. They do not count towards its size, and are the last to go when the disk is short of space.
//
// Each object is a file, FOLDER.PURGES/ID, whose modification time is about when it was last used. The name of a lasting
// one has a suffix. Files are not synced. They are verified whenever they are read, so a crash costs at most another
// download.
package readcache

import (
	"container/list"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	// blockBytes is the unit in which a file is assumed to take space.
	blockBytes = 4 << 10
	// minFree is the least space that the cache leaves on its disk, even without a reserve.
	minFree = 64 << 20
	// The disk is measured again after measureAge.
	measureAge = 100 * time.Millisecond
	// touchAge is how much older than its last use a file's time may be.
	touchAge = 10 * time.Minute
	// Lasting objects take at most 1/lastingShare of the disk, because nothing else removes those of deleted files.
	lastingShare  = 10
	lastingSuffix = ".lasting"
)

// An Epoch is a folder between two purges. A purge ends it, and all that was cached in it goes.
type Epoch struct {
	Folder id.Folder
	// Purges is the value of meta.Folder.Purges.
	Purges uint64
}

func (e Epoch) name() string { return fmt.Sprintf("%s.%d", e.Folder, e.Purges) }

func parseEpoch(name string) (Epoch, bool) {
	folderText, purgesText, _ := strings.Cut(name, ".")
	var e Epoch
	if e.Folder.UnmarshalText([]byte(folderText)) != nil {
		return e, false
	}
	e.Purges, _ = strconv.ParseUint(purgesText, 10, 64) // The comparison fails after an error.
	return e, e.name() == name
}

// Options configures a Cache.
type Options struct {
	// Dir is created when it is first needed. Its parent must exist.
	Dir string
	// Size is the most bytes to store, apart from lasting objects.
	Size int64
	// Reserve is that of the disk. The cache leaves twice as much free, so that it never crowds out history.
	Reserve vfs.Reserve
	// IsDiskACache, if set, reports whether this machine leaves folders to a backup. Uploads then fill the disk
	// up to the reserve again and again, so lasting objects leave only half of it free, and Clear spares them.
	IsDiskACache func() bool
	Log          *slog.Logger
}

// Cache is the read cache of a home. It is safe for concurrent use.
type Cache struct {
	opts Options
	// space measures the disk, in bytes.
	space  func() (free, total uint64, err error)
	loaded sync.Once
	// writing is read-locked while a file is added, and locked while directories are removed. It comes before mu.
	writing sync.RWMutex

	mu                sync.Mutex
	objects           map[key]*list.Element
	ordinary, lasting shelf
	dirs              map[Epoch]bool // those that exist
	// room is the bytes that the disk has for both shelves together, which can be negative, and disk is its size.
	room, disk int64
	// lastingRoom is like room, but for the lasting shelf alone.
	lastingRoom int64
	// measured is when the disk was last measured.
	measured time.Time
	// purges is the last argument of Retain.
	purges map[id.Folder]uint64
}

// shelf has the objects that make room for each other.
type shelf struct {
	byUse list.List // of *object, the least recently used first
	used  int64     // bytes, including those being written
}

type key struct {
	Epoch
	id        id.Digest
	isLasting bool
}

type object struct {
	key
	bytes   int64
	touched time.Time // the file's time
}

// New returns a Cache. It reads the directory when it is first used.
func New(o Options) *Cache {
	c := &Cache{opts: o, objects: make(map[key]*list.Element), dirs: make(map[Epoch]bool)}
	c.space = func() (uint64, uint64, error) {
		parent, err := vfs.OpenReal(filepath.Dir(o.Dir))
		if err != nil {
			return 0, 0, err
		}
		defer parent.Close()
		return parent.Space()
	}
	return c
}

func (c *Cache) dir(e Epoch) string { return filepath.Join(c.opts.Dir, e.name()) }

func (c *Cache) path(k key) string {
	name := k.id.String()
	if k.isLasting {
		name += lastingSuffix
	}
	return filepath.Join(c.dir(k.Epoch), name)
}

func (c *Cache) shelfOf(k key) *shelf {
	if k.isLasting {
		return &c.lasting
	}
	return &c.ordinary
}

// used returns the bytes of both shelves. The caller must hold mu.
func (c *Cache) used() int64 { return c.ordinary.used + c.lasting.used }

func onDisk(size int64) int64 { return (size + blockBytes - 1) / blockBytes * blockBytes }

// lock locks mu, after loading the index if that is still to do.
func (c *Cache) lock() {
	c.loaded.Do(c.load)
	c.mu.Lock()
}

// load indexes the files. What cannot be listed is fetched again.
func (c *Cache) load() {
	var all []*object
	dirs, _ := os.ReadDir(c.opts.Dir)
	for _, dir := range dirs {
		e, ok := parseEpoch(dir.Name())
		if !ok {
			continue
		}
		c.dirs[e] = true
		files, _ := os.ReadDir(c.dir(e))
		for _, file := range files {
			name, isLasting := strings.CutSuffix(file.Name(), lastingSuffix)
			k := key{Epoch: e, isLasting: isLasting}
			if k.id.UnmarshalText([]byte(name)) != nil {
				continue
			}
			if info, err := file.Info(); err == nil {
				all = append(all, &object{key: k, bytes: onDisk(info.Size()), touched: info.ModTime()})
			}
		}
	}
	slices.SortFunc(all, func(a, b *object) int { return a.touched.Compare(b.touched) })
	for _, o := range all {
		s := c.shelfOf(o.key)
		c.objects[o.key] = s.byUse.PushBack(o)
		s.used += o.bytes
	}
}

// Has reports whether an object is stored. Get may still find it to be damaged.
func (c *Cache) Has(e Epoch, d id.Digest) bool { return c.has(key{Epoch: e, id: d}) }

func (c *Cache) has(k key) bool {
	c.lock()
	defer c.mu.Unlock()
	return c.objects[k] != nil
}

// Get returns the verified content of an object, or false.
func (c *Cache) Get(e Epoch, kind chunks.Kind, d id.Digest) ([]byte, bool) {
	return c.read(key{Epoch: e, id: d}, func(data []byte) bool { return chunks.Verify(kind, d, data) == nil })
}

// read returns an object's file, or evicts it if it is damaged.
func (c *Cache) read(k key, isIntact func([]byte) bool) ([]byte, bool) {
	if !c.use(k) {
		return nil, false
	}
	data, err := os.ReadFile(c.path(k))
	if err == nil && isIntact(data) {
		return data, true
	}
	c.remove(k)
	return nil, false
}

// remove evicts an object, if there is one.
func (c *Cache) remove(k key) {
	c.lock()
	defer c.mu.Unlock()
	if element := c.objects[k]; element != nil {
		c.evict(element)
	}
}

// use makes an object the most recently used, and reports whether there is one.
func (c *Cache) use(k key) bool {
	c.lock()
	defer c.mu.Unlock()
	element := c.objects[k]
	if element == nil {
		return false
	}
	c.shelfOf(k).byUse.MoveToBack(element)
	if o := element.Value.(*object); time.Since(o.touched) > touchAge {
		o.touched = time.Now()
		_ = os.Chtimes(c.path(k), o.touched, o.touched) // It only orders the evictions after a restart.
	}
	return true
}

// Put stores a verified object, unless there is no room, its epoch has ended or the disk fails.
func (c *Cache) Put(e Epoch, d id.Digest, data []byte) { c.put(key{Epoch: e, id: d}, data) }

func (c *Cache) put(k key, data []byte) {
	c.writing.RLock()
	defer c.writing.RUnlock()
	o := &object{key: k, bytes: onDisk(int64(len(data))), touched: time.Now()}
	if !c.makeRoom(o) {
		return
	}
	err := c.write(o.key, data)
	c.lock()
	defer c.mu.Unlock()
	s := c.shelfOf(k)
	switch {
	case err != nil:
		c.opts.Log.Debug("cannot write to the read cache", "error", err)
		_ = fileops.Remove(c.path(o.key)) // It may not have been created.
		s.used -= o.bytes
	case c.objects[o.key] != nil:
		s.used -= o.bytes
	default:
		c.objects[o.key] = s.byUse.PushBack(o)
	}
}

// makeRoom reports whether o is to be written, and then counts its bytes as used.
func (c *Cache) makeRoom(o *object) bool {
	c.lock()
	defer c.mu.Unlock()
	if o.Purges < c.purges[o.Folder] || c.objects[o.key] != nil {
		return false
	}
	c.measure()
	s := c.shelfOf(o.key)
	s.used += o.bytes
	c.shrinkToLimits()
	if s.used > c.limitOf(s) {
		s.used -= o.bytes
		return false
	}
	c.dirs[o.Epoch] = true
	return true
}

func (c *Cache) write(k key, data []byte) error {
	err := os.WriteFile(c.path(k), data, 0o600)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(c.dir(k.Epoch), 0o700); err != nil {
		return err
	}
	return os.WriteFile(c.path(k), data, 0o600)
}

// measure brings room and disk up to date. The caller must hold mu, as for the methods down to forget.
func (c *Cache) measure() {
	if time.Since(c.measured) < measureAge {
		return
	}
	c.measured = time.Now()
	const largest = math.MaxInt64 / 4 // Some network filesystems report the largest possible number.
	free, total, err := c.space()
	if err != nil || total == 0 { // If such a disk fills up, a write fails.
		c.room = largest
		c.lastingRoom = largest
		c.disk = largest
		return
	}
	reserve := int64(min(c.opts.Reserve.Of(total), largest))
	available := c.used() + int64(min(free, largest))
	c.room = available - max(2*reserve, minFree)
	c.lastingRoom = c.room
	if c.isDiskACache() {
		c.lastingRoom = available - reserve/2
	}
	c.disk = int64(min(total, largest))
}

func (c *Cache) isDiskACache() bool { return c.opts.IsDiskACache != nil && c.opts.IsDiskACache() }

// limitOf returns the bytes that a shelf may take, which can be negative.
func (c *Cache) limitOf(s *shelf) int64 {
	if s == &c.lasting {
		return min(c.disk/lastingShare, c.lastingRoom)
	}
	room := c.room - c.lasting.used
	if c.isDiskACache() {
		room /= 2 // People's uploads stop where room ends. Leave them some, so that reads do not take back all that GiveWay frees.
	}
	return min(c.opts.Size, room)
}

func (c *Cache) shrinkToLimits() {
	c.shrink(&c.lasting, c.limitOf(&c.lasting))
	c.shrink(&c.ordinary, c.limitOf(&c.ordinary))
}

// shrink evicts objects until a shelf uses at most limit bytes, or is empty.
func (c *Cache) shrink(s *shelf, limit int64) {
	for s.used > limit && s.byUse.Len() > 0 {
		c.evict(s.byUse.Front())
	}
}

func (c *Cache) evict(element *list.Element) {
	o := c.forget(element)
	_ = fileops.Remove(c.path(o.key)) // The next start finds a file that stays.
}

func (c *Cache) forget(element *list.Element) *object {
	o := element.Value.(*object)
	s := c.shelfOf(o.key)
	s.byUse.Remove(element)
	s.used -= o.bytes
	delete(c.objects, o.key)
	return o
}

// Size returns the bytes that the cache takes.
func (c *Cache) Size() int64 {
	c.lock()
	defer c.mu.Unlock()
	return c.used()
}

// Trim gives back the space that other users of the disk have come to need. It costs nothing if the cache is empty.
func (c *Cache) Trim() {
	c.lock()
	defer c.mu.Unlock()
	if c.used() > 0 {
		c.measure()
		c.shrinkToLimits()
	}
}

// Spare returns the bytes that GiveWay can free.
func (c *Cache) Spare() int64 {
	c.lock()
	defer c.mu.Unlock()
	return c.ordinary.used
}

// GiveWay evicts the given number of bytes, or as many as it can without lasting objects. It reports whether it has
// evicted anything.
func (c *Cache) GiveWay(bytes int64) bool {
	c.lock()
	defer c.mu.Unlock()
	before := c.ordinary.used
	c.shrink(&c.ordinary, before-bytes)
	return c.ordinary.used < before
}

// Clearable returns the bytes that Clear would free.
func (c *Cache) Clearable() int64 {
	c.lock()
	defer c.mu.Unlock()
	if c.isDiskACache() {
		return c.ordinary.used
	}
	return c.used()
}

// Clear empties the cache, except as Options.IsDiskACache says. It returns the bytes that it has freed.
func (c *Cache) Clear() int64 {
	c.lock()
	defer c.mu.Unlock()
	before := c.used()
	c.shrink(&c.ordinary, 0)
	if !c.isDiskACache() {
		c.shrink(&c.lasting, 0)
	}
	return before - c.used()
}

// Retain deletes all but the current epochs, given the number of purges of each folder that exists. Objects of
// earlier epochs are refused from then on. The caller must not modify purges afterwards.
func (c *Cache) Retain(purges map[id.Folder]uint64) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.lock()
	defer c.mu.Unlock()
	c.purges = purges
	for e := range c.dirs {
		if current, exists := purges[e.Folder]; exists && current == e.Purges {
			continue
		}
		for k, element := range c.objects {
			if k.Epoch == e {
				c.forget(element)
			}
		}
		if err := fileops.RemoveAll(c.dir(e)); err != nil {
			return fmt.Errorf("empty the read cache: %w", err)
		}
		delete(c.dirs, e)
	}
	return nil
}
