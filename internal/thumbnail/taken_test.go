package thumbnail

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
)

var wedding = time.Date(2019, 6, 1, 14, 30, 5, 0, time.Local)

// counted returns an image that adds the bytes that are read of it to total.
func counted(data []byte, total *int64) Image {
	return Image{Size: int64(len(data)), Read: func(_ context.Context, offset, length int64) ([]byte, error) {
		*total += length
		return data[offset : offset+length], nil
	}}
}

func TestTakenReadsLittle(t *testing.T) {
	plain := append(testphoto.JPEG(8, 8), make([]byte, 4<<20)...)
	dated := testphoto.TakenAt(plain, wedding)
	comment := append([]byte("\xff\xfe\xff\xe0"), make([]byte, 0xffe0-2)...)
	for name, tt := range map[string]struct {
		data   []byte
		want   time.Time
		blocks int64
	}{
		"dated":         {dated, wedding, 1},
		"across blocks": {slices.Concat(dated[:2], comment, dated[2:]), wedding, 2},
		"too far in":    {slices.Concat(dated[:2], bytes.Repeat(comment, 50), dated[2:]), time.Time{}, maxBlocks},
		"unset clock":   {bytes.Replace(dated, []byte("2019:06:01"), []byte("0000:00:00"), 1), time.Time{}, 1},
		"undated":       {plain, time.Time{}, 1},
		"empty":         {},
	} {
		var read int64
		got, err := NewCache().Taken(t.Context(), counted(tt.data, &read))
		if err != nil || !got.Equal(tt.want) || read > tt.blocks*blockBytes {
			t.Errorf("%s: got %v, %v after %d bytes", name, got, err, read)
		}
	}
}

// In a bubble no time passes while the parser runs, so no timeout can end this.
func TestTakenStopsGoingInCircles(t *testing.T) {
	const (
		start = "\x00\x00\x00\x0cftypheic\x00\x00\x00\x00meta\x00\x00\x00\x00"
		// The second box has the size -8, which leads back to the first.
		boxes = "\x00\x00\x00\x08free\x00\x00\x00\x01free\xff\xff\xff\xff\xff\xff\xff\xf8"
	)
	synctest.Test(t, func(t *testing.T) {
		got, err := NewCache().Taken(t.Context(), counted([]byte(start+boxes), new(int64)))
		if err != nil || !got.IsZero() {
			t.Errorf("got %v, %v", got, err)
		}
	})
}

func TestSlowParsingEndsButSlowFetchingDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		distant := Image{Size: 1, Read: func(context.Context, int64, int64) ([]byte, error) {
			time.Sleep(10 * maxParsing)
			return []byte{0}, nil
		}}
		file := newBlockReader(t.Context(), distant)
		for i, want := range []int{1, 1, 0} {
			if n, err := file.ReadAt(make([]byte, 1), 0); n != want {
				t.Errorf("read %d: got %d, %v", i, n, err)
			}
			time.Sleep(maxParsing)
		}
	})
}

func TestAFailedReadIsNotAMissingDate(t *testing.T) {
	cache := NewCache()
	image := counted(testphoto.TakenAt(testphoto.JPEG(8, 8), wedding), new(int64))
	offline := image
	offline.Read = func(context.Context, int64, int64) ([]byte, error) { return nil, errors.New("offline") }
	if _, err := cache.Taken(t.Context(), offline); err == nil {
		t.Error("the error was lost")
	}
	if got, err := cache.Taken(t.Context(), image); !got.Equal(wedding) {
		t.Errorf("got %v, %v", got, err)
	}
}

// A source that sends a byte now and then never counts as silent.
func TestReadTakenGivesUpOnASlowSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := Image{Size: 1, Read: func(ctx context.Context, _, _ int64) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		if _, err := ReadTaken(t.Context(), stalled); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
	})
}

func TestReadDatesGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := func(context.Context, int) error {
			time.Sleep(time.Second)
			return nil
		}
		for photos, want := range map[int]bool{10: true, 1000: false} {
			if got := ReadDates(t.Context(), make([]int, photos), slow); got != want {
				t.Errorf("%d photos: got %v", photos, got)
			}
		}
	})
}

func FuzzTaken(f *testing.F) {
	f.Add(testphoto.TakenAt(testphoto.JPEG(8, 8), wedding))
	f.Add([]byte("\x89PNG\r\n\x1a\n\x00\x00\x00\x08eXIfMM\x00*\x00\x00\x00\x08"))
	f.Add([]byte("RIFF\x20\x00\x00\x00WEBPEXIF\x08\x00\x00\x00MM\x00*\x00\x00\x00\x08"))
	f.Add([]byte("\x00\x00\x00\x0cftypheic\x00\x00\x00\x20meta\x00\x00\x00\x00\x00\x00\x00\x10iloc"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := NewCache().Taken(t.Context(), counted(data, new(int64))); err != nil {
			t.Error(err)
		}
	})
}
