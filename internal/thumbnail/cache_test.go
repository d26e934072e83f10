package thumbnail

import (
	"context"
	"errors"
	"fmt"
	"image"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// Asking again for an image that cannot be decoded costs nothing, but a failed read is tried again.
func TestCacheRemembersFailures(t *testing.T) {
	cache := NewCache()
	offline := errors.New("offline")
	reads := 0
	broken := Image{Content: "broken", Size: 3, Read: func(context.Context, int64, int64) ([]byte, error) {
		reads++
		if reads == 1 {
			return nil, offline
		}
		return []byte("GIF"), nil
	}}
	for _, want := range []error{offline, ErrNone, ErrNone} {
		if _, err := cache.Get(t.Context(), broken, Small); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	if reads != 2 {
		t.Errorf("the image was read %d times", reads)
	}
}

func TestSlowImagesHoldUpOnlyTheirOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := NewCache()
		stall := func(ctx context.Context, _, _ int64) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		for i := range 10 {
			go cache.Get(t.Context(), Image{Owner: "slow", Content: fmt.Sprint(i), Size: 1, Read: stall}, Small)
		}
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		other := counted(photo(t, 1), new(int64))
		other.Owner = "other"
		other.Content = "0"
		if _, err := cache.Get(ctx, other, Small); err != nil {
			t.Error(err)
		}
	})
}

type mapStore map[string][]byte

func (s mapStore) Has(name string) bool            { return s[name] != nil }
func (s mapStore) Save(name string, data []byte)   { s[name] = data }
func (s mapStore) Load(name string) ([]byte, bool) { return s[name], s[name] != nil }

func TestStoredResultsServeOnlyTheirContent(t *testing.T) {
	store := mapStore{}
	for i, step := range []struct {
		content string
		reads   bool
	}{{"first", true}, {"first", false}, {"copy", true}} {
		var read int64
		image := counted(photo(t, 1), &read)
		image.Content = step.content
		image.Store = store
		if _, err := NewCache().Get(t.Context(), image, Small); err != nil || (read > 0) != step.reads {
			t.Errorf("step %d has read %d bytes: %v", i, read, err)
		}
	}
}

// The machine may have more memory by then.
func TestTooLargeIsRememberedUntilARestart(t *testing.T) {
	store := mapStore{}
	first := NewCache()
	for i, step := range []struct {
		cache *Cache
		reads bool
	}{{first, true}, {first, false}, {NewCache(), true}} {
		var read int64
		image := counted([]byte("GIF89a\x00\x70\x00\x70\x00\x00\x00"), &read)
		image.Store = store
		if _, err := step.cache.Get(t.Context(), image, Small); !errors.Is(err, ErrNone) || (read > 0) != step.reads {
			t.Errorf("step %d has read %d bytes: %v", i, read, err)
		}
	}
}

// A server decodes strangers' files in the background, and tries them again after a restart.
func TestAPanicCostsOnlyItsOwnResult(t *testing.T) {
	const signature = "a format whose decoder has a bug"
	image.RegisterFormat("faulty", signature, nil, func(io.Reader) (image.Config, error) { panic("bug") })
	cache := NewCache()
	faulty := imageOf("faulty", []byte(signature))
	faulty.Store = mapStore{}
	for range cap(cache.builtin) + 1 { // No place may stay taken.
		faulty.Content += "+"
		if _, err := cache.Get(t.Context(), faulty, Small); !errors.Is(err, ErrNone) || !cache.Has(faulty, Small) {
			t.Errorf("no refusal was stored: %v", err)
		}
	}
	faulty.Read = func(context.Context, int64, int64) ([]byte, error) { panic("bug") }
	if taken, err := ReadTaken(t.Context(), faulty); err != nil || !taken.IsZero() {
		t.Errorf("got %v, %v", taken, err)
	}
}
