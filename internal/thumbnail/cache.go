package thumbnail

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// fetchTime limits the time to fetch one image, and to decode it in Go.
	fetchTime = time.Minute
	// decodeTime limits a program that somebody waits for. In the background it gets backgroundFactor times as long.
	decodeTime       = 20 * time.Second
	backgroundFactor = 6
	// retryAfter is how long an image is left alone after it has crashed or hung a program.
	retryAfter    = 15 * time.Minute
	maxCacheBytes = 16 << 20
	// resultOverhead estimates the bytes that a result takes besides its data.
	resultOverhead = 512
)

// ErrNone is wrapped by the errors that say why an image has no thumbnail.
var ErrNone = errors.New("there is no thumbnail")

// ErrTryLater is wrapped besides ErrNone if a later attempt may succeed, such as after a timeout.
var ErrTryLater = errors.New("decoding has failed for now")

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
	// Work in the background has a place of its own, so that it never takes one for which somebody waits.
	decoding, background, dating *turns
	// builtin limits the images in Go's decoders, whose memory is the daemon's own. See budgetOf.
	builtin    chan struct{}
	toolbox    toolbox
	decodeTime time.Duration

	mu     sync.Mutex
	recent map[string]outcome
	bytes  int
}

// NewCache returns an empty Cache.
func NewCache() *Cache {
	return &Cache{
		decoding: newTurns(1, 2), background: newTurns(1, 1), dating: newTurns(datesAtOnce, 2*datesAtOnce),
		builtin: make(chan struct{}, 2), decodeTime: decodeTime, recent: map[string]outcome{},
	}
}

// Has reports whether Get would answer from the image's Store.
func (c *Cache) Has(image Image, size Size) bool {
	if image.Store == nil {
		return false
	}
	return image.Store.Has(pictureName(image, size)) || image.Store.Has(refusalName(image, size, c.toolbox.current()))
}

// Results are stored under these names, so change one to discard them.

func dateName(image Image) string { return fmt.Sprintf("date %q", image.Content) }

func pictureName(image Image, size Size) string {
	return fmt.Sprintf("picture %d %q", size, image.Content)
}

// refusalName changes with the programs, so that installing one gives every file another chance.
func refusalName(image Image, size Size, with programs) string {
	return fmt.Sprintf("refusal %d %q %s", size, image.Content, with.stamp)
}

// delayName is for a failure that may pass. One in the background, where a program may starve, does not affect who waits.
func delayName(image Image, with programs) string {
	return fmt.Sprintf("delay %t %q %s", image.IsBackground, image.Content, with.stamp)
}

// Get returns an upright JPEG of a photo or of a video's first frame, which is never larger than the original. The caller
// must not modify it. The error is that of image.Read or of ctx, or wraps ErrNone.
func (c *Cache) Get(ctx context.Context, image Image, size Size) ([]byte, error) {
	if data, ok := c.lookUp(pictureName(image, size), image.Store); ok {
		return data, nil
	}
	work := job{image: image, size: size, programs: c.toolbox.current(), limit: c.decodeTime, builtin: c.builtin}
	if err := c.knownFailure(work); err != nil {
		return nil, err
	}
	queue := c.decoding
	if image.IsBackground {
		queue = c.background
		work.limit *= backgroundFactor
	}
	leave, err := queue.enter(ctx, image.Owner)
	if err != nil {
		return nil, err
	}
	defer leave()
	if data, ok := c.lookUp(pictureName(image, size), image.Store); ok { // An earlier turn was for the same image.
		return data, nil
	}
	if err := c.knownFailure(work); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTime+work.limit)
	defer cancel()
	picture, err := work.run(ctx)
	if err != nil {
		return nil, c.recordFailure(ctx, work, err)
	}
	data, err := encode(picture)
	if err != nil {
		return nil, err
	}
	c.keep(pictureName(image, size), image.Store, outcome{data: data})
	return data, nil
}

// knownFailure returns the error of an earlier attempt, if that still applies.
func (c *Cache) knownFailure(work job) error {
	if why, ok := c.lookUp(refusalName(work.image, work.size, work.programs), work.image.Store); ok {
		return fmt.Errorf("%w: %s", ErrNone, why)
	}
	if _, ok := c.lookUp(delayName(work.image, work.programs), nil); ok {
		return fmt.Errorf("%w: %w", ErrNone, ErrTryLater)
	}
	return nil
}

// recordFailure remembers the error of a job for as long as it applies, and returns the error for Get.
func (c *Cache) recordFailure(ctx context.Context, work job, err error) error {
	if failed, ok := errors.AsType[readError](err); ok {
		return failed.error
	}
	switch {
	case errors.Is(err, ErrTryLater):
		c.remember(delayName(work.image, work.programs), outcome{expires: time.Now().Add(retryAfter)})
	case ctx.Err() != nil:
		err = fmt.Errorf("%w: %w", ErrTryLater, err)
	default:
		refusal := outcome{data: []byte(err.Error()), isProvisional: errors.Is(err, ErrTooLarge)}
		c.keep(refusalName(work.image, work.size, work.programs), work.image.Store, refusal)
	}
	return fmt.Errorf("%w: %w", ErrNone, err)
}

// outcome is what was made of an image.
type outcome struct {
	data []byte
	// isProvisional keeps it out of the Store, because the machine may have more memory or time after a restart.
	isProvisional bool
	// expires is zero if it stays valid.
	expires time.Time
}

// Taken is like ReadTaken, but remembers the answer.
func (c *Cache) Taken(ctx context.Context, image Image) (time.Time, error) {
	if text, ok := c.lookUp(dateName(image), image.Store); ok {
		return parseDate(string(text)), nil
	}
	leave, err := c.dating.enter(ctx, image.Owner)
	if err != nil {
		return time.Time{}, err
	}
	defer leave()
	if text, ok := c.lookUp(dateName(image), image.Store); ok { // An earlier turn was for the same image.
		return parseDate(string(text)), nil
	}
	date, err := takenOf(ctx, image)
	if err != nil {
		return time.Time{}, err
	}
	c.keep(dateName(image), image.Store, date)
	return parseDate(string(date.data)), nil
}

func (c *Cache) keep(name string, store Store, made outcome) {
	c.remember(name, made)
	if store != nil && !made.isProvisional {
		store.Save(name, made.data)
	}
}

func (c *Cache) lookUp(name string, store Store) ([]byte, bool) {
	c.mu.Lock()
	known, ok := c.recent[name]
	c.mu.Unlock()
	if !known.expires.IsZero() && time.Now().After(known.expires) {
		return nil, false
	}
	if ok || store == nil {
		return known.data, ok
	}
	return store.Load(name)
}

// remember adds a result, and forgets arbitrary others to make room.
func (c *Cache) remember(name string, made outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old, known := c.recent[name]; known {
		c.bytes -= len(old.data) + resultOverhead
		delete(c.recent, name)
	}
	c.bytes += len(made.data) + resultOverhead
	for key, other := range c.recent {
		if c.bytes <= maxCacheBytes {
			break
		}
		c.bytes -= len(other.data) + resultOverhead
		delete(c.recent, key)
	}
	c.recent[name] = made
}

// turns limits the images that are in memory. If an owner gets half the places, it takes two to hold up the others.
type turns struct {
	perOwner int
	running  chan struct{}
	byOwner  sync.Map // of channels, with an element for each image that is running or is next
}

func newTurns(perOwner, total int) *turns {
	return &turns{perOwner: perOwner, running: make(chan struct{}, total)}
}

// enter waits for a place among those of the owner, and then for one among all. Since few images of each owner reach the
// second queue, owners take turns however many they have.
func (t *turns) enter(ctx context.Context, owner string) (leave func(), err error) {
	stored, _ := t.byOwner.LoadOrStore(owner, make(chan struct{}, t.perOwner))
	own := stored.(chan struct{})
	select {
	case own <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case t.running <- struct{}{}:
		return func() {
			<-t.running
			<-own
		}, nil
	case <-ctx.Done():
		<-own
		return nil, ctx.Err()
	}
}
