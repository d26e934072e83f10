package thumbnail

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// MaxImageBytes is the size of the largest file that gets a thumbnail.
	MaxImageBytes = 48 << 20
	// timeout limits the time to fetch and decode one image.
	timeout       = time.Minute
	maxCacheBytes = 16 << 20
	// resultOverhead estimates the bytes that a result takes besides its data.
	resultOverhead = 512
	// refusal starts a result that says why there is no thumbnail. No JPEG starts with it.
	refusal = "!"
)

// ErrNone is wrapped by the errors that say why an image has no thumbnail.
var ErrNone = errors.New("there is no thumbnail")

// Store keeps results across restarts. It may lose any of them.
type Store interface {
	Has(name string) bool
	Load(name string) (data []byte, ok bool)
	Save(name string, data []byte)
}

// Image is a file that may be a photo.
type Image struct {
	// Owner says who asks. Owners take turns.
	Owner string
	// IsBackground says that nobody waits for the result, which is therefore made at a low priority.
	IsBackground bool
	// Name is the file's name.
	Name string
	// Content identifies the file's bytes, and Size is their number. Images with the same Content share their results.
	Content string
	Size    int64
	// Read returns a range that is within the file. A Cache passes its error on.
	Read func(ctx context.Context, offset, length int64) ([]byte, error)
	// Store may be nil.
	Store Store
}

// Cache makes thumbnails and reads dates, and remembers the results, including that an image has none. Recent
// ones are also in memory, which still helps when the disk is full. It is safe for concurrent use.
type Cache struct {
	decoding, dating *turns

	mu     sync.Mutex
	recent map[string][]byte
	bytes  int
}

// NewCache returns an empty Cache.
func NewCache() *Cache {
	return &Cache{decoding: newTurns(1), dating: newTurns(datesAtOnce), recent: map[string][]byte{}}
}

// Has reports whether Get would answer from the image's Store.
func (c *Cache) Has(image Image, size Size) bool {
	return image.Store != nil && image.Store.Has(resultName(kindOf(size), image))
}

func kindOf(size Size) string { return fmt.Sprint("thumbnail ", size) }

func resultName(kind string, image Image) string { return fmt.Sprintf("%s %q", kind, image.Content) }

// Get returns the thumbnail of an image, as Make does. The caller must not modify it.
func (c *Cache) Get(ctx context.Context, image Image, size Size) ([]byte, error) {
	if image.Size > min(MaxImageBytes, budget()/4) { // The file is in memory besides its pixels.
		return nil, fmt.Errorf("%w: %w", ErrNone, ErrTooLarge)
	}
	result, err := c.result(ctx, kindOf(size), image, c.decoding, func(ctx context.Context, image Image) (outcome, error) {
		return thumbnailOrRefusal(ctx, image, size)
	})
	if why, refused := bytes.CutPrefix(result, []byte(refusal)); refused {
		return nil, fmt.Errorf("%w: %s", ErrNone, why)
	}
	return result, err
}

// outcome is what was made of an image.
type outcome struct {
	data []byte
	// isProvisional keeps it out of the Store, because the machine may have more memory or time after a restart.
	isProvisional bool
}

func thumbnailOrRefusal(ctx context.Context, image Image, size Size) (outcome, error) {
	data, err := image.Read(ctx, 0, image.Size)
	if err != nil {
		return outcome{}, err
	}
	jpeg, err := Make(ctx, data, size)
	switch {
	case err == nil:
		return outcome{data: jpeg}, nil
	case ctx.Err() != nil: // Another attempt may succeed.
		return outcome{}, fmt.Errorf("%w: %w", ErrNone, err)
	default:
		return outcome{data: []byte(refusal + err.Error()), isProvisional: errors.Is(err, ErrTooLarge)}, nil
	}
}

// Taken is like ReadTaken, but remembers the answer.
func (c *Cache) Taken(ctx context.Context, image Image) (time.Time, error) {
	text, err := c.result(ctx, "taken", image, c.dating, takenOf)
	return parseDate(string(text)), err
}

// result returns what compute makes of an image. Results are stored under kind, so change that to discard them.
func (c *Cache) result(ctx context.Context, kind string, image Image, queue *turns,
	compute func(context.Context, Image) (outcome, error),
) ([]byte, error) {
	name := resultName(kind, image)
	if known, ok := c.lookUp(name, image.Store); ok {
		return known, nil
	}
	for _, places := range queue.of(image.Owner) {
		select {
		case places <- struct{}{}:
			defer func() { <-places }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if known, ok := c.lookUp(name, image.Store); ok { // An earlier turn was for the same image.
		return known, nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	made, err := compute(ctx, image)
	if err != nil {
		return nil, err
	}
	c.remember(name, made.data)
	if image.Store != nil && !made.isProvisional {
		image.Store.Save(name, made.data)
	}
	return made.data, nil
}

func (c *Cache) lookUp(name string, store Store) ([]byte, bool) {
	c.mu.Lock()
	known, ok := c.recent[name]
	c.mu.Unlock()
	if ok || store == nil {
		return known, ok
	}
	return store.Load(name)
}

// remember adds a result, and forgets arbitrary others to make room.
func (c *Cache) remember(name string, made []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.recent[name]; known {
		return
	}
	c.bytes += len(made) + resultOverhead
	for key, other := range c.recent {
		if c.bytes <= maxCacheBytes {
			break
		}
		c.bytes -= len(other) + resultOverhead
		delete(c.recent, key)
	}
	c.recent[name] = made
}

// turns limits the images that are in memory. An owner gets half the places, so it takes two to hold up the others.
type turns struct {
	running chan struct{}
	byOwner sync.Map // of channels, with an element for each image that is running or is next
}

func newTurns(perOwner int) *turns { return &turns{running: make(chan struct{}, 2*perOwner)} }

// of returns the queues in which an image needs a place, in order. Since few images of each owner reach the second,
// owners take turns however many they have.
func (t *turns) of(owner string) []chan struct{} {
	own, _ := t.byOwner.LoadOrStore(owner, make(chan struct{}, cap(t.running)/2))
	return []chan struct{}{own.(chan struct{}), t.running}
}
