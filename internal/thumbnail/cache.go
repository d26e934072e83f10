package thumbnail

import (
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
	// maxRunning limits the images in memory. Each owner has at most one, so it takes two to hold up the others.
	maxRunning = 2
	// resultOverhead estimates the bytes that a result takes besides its JPEG.
	resultOverhead = 512
)

// ErrNone is wrapped by the errors that say why an image has no thumbnail.
var ErrNone = errors.New("there is no thumbnail")

// Image is a file that may get a thumbnail.
type Image struct {
	// Owner says for whom the thumbnail is made. Owners share no results, because the speed of an answer
	// would show that another has the same image.
	Owner string
	// Content identifies the file's bytes, and Size is their number.
	Content string
	Size    int64
	// Read returns them. Cache.Get passes its error on.
	Read func(context.Context) ([]byte, error)
}

// Cache makes one thumbnail at a time for each owner, and remembers recent results, including failures. They are
// never written to disk, where they would outlive a purge. It is safe for concurrent use.
type Cache struct {
	running chan struct{} // has an element for each image that is being read or decoded

	mu        sync.Mutex
	turns     map[string]chan struct{} // by owner; full while one of its images is running or is next
	byContent map[resultKey]result
	bytes     int
}

type resultKey struct{ owner, content string }

type result struct {
	jpeg []byte
	err  error
}

func (r result) cost() int { return len(r.jpeg) + resultOverhead }

// NewCache returns an empty Cache.
func NewCache() *Cache {
	return &Cache{
		running: make(chan struct{}, maxRunning), turns: map[string]chan struct{}{}, byContent: map[resultKey]result{},
	}
}

// Get returns the thumbnail of an image, as Make does. The caller must not modify it.
func (c *Cache) Get(ctx context.Context, image Image) ([]byte, error) {
	if image.Size > MaxImageBytes {
		return nil, fmt.Errorf("%w: %w", ErrNone, ErrTooLarge)
	}
	key := resultKey{image.Owner, image.Content}
	if known, ok := c.lookUp(key); ok {
		return known.jpeg, known.err
	}
	// With one image of each owner in the second queue, owners take turns however many images they have.
	for _, queue := range []chan struct{}{c.turnOf(image.Owner), c.running} {
		select {
		case queue <- struct{}{}:
			defer func() { <-queue }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if known, ok := c.lookUp(key); ok { // An earlier turn was for the same image.
		return known.jpeg, known.err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	data, err := image.Read(ctx)
	if err != nil {
		return nil, err
	}
	jpeg, err := Make(ctx, data)
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrNone, err)
	}
	if err == nil || ctx.Err() == nil {
		c.remember(key, result{jpeg, err})
	}
	return jpeg, err
}

func (c *Cache) turnOf(owner string) chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.turns[owner] == nil {
		c.turns[owner] = make(chan struct{}, 1)
	}
	return c.turns[owner]
}

func (c *Cache) lookUp(content resultKey) (result, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known, ok := c.byContent[content]
	return known, ok
}

// remember adds a new result, and forgets arbitrary others to make room.
func (c *Cache) remember(content resultKey, made result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += made.cost()
	for key, other := range c.byContent {
		if c.bytes <= maxCacheBytes {
			break
		}
		c.bytes -= other.cost()
		delete(c.byContent, key)
	}
	c.byContent[content] = made
}
