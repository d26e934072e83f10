package thumbnail

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"image"
	"image/color"
	"image/draw"
	"image/jpeg"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// photo returns a black 64x32 JPEG with a white top left corner.
func photo(t testing.TB, orientation byte) []byte {
	img := image.NewRGBA(image.Rect(0, 0, 64, 32))
	draw.Draw(img, image.Rect(0, 0, 16, 16), image.White, image.Point{}, draw.Src)
	var buf bytes.Buffer
	if err := jpeg.Encode(&buf, img, nil); err != nil {
		t.Fatal(err)
	}
	exif := append([]byte("\xff\xe1\x00\x1eExif\x00\x00MM\x00*\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01\x00"), orientation, 0, 0)
	return slices.Insert(buf.Bytes(), 2, exif...)
}

func TestOrientation(t *testing.T) {
	corners := map[byte]image.Point{1: {4, 4}, 2: {60, 4}, 3: {60, 28}, 4: {4, 28}, 5: {4, 4}, 6: {28, 4}, 7: {28, 60}, 8: {4, 60}}
	for orientation, corner := range corners {
		data, err := Make(t.Context(), photo(t, orientation), Small)
		if err != nil {
			t.Fatal(err)
		}
		img, err := jpeg.Decode(bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		isTall := img.Bounds().Dy() == 64
		shade := color.GrayModel.Convert(img.At(corner.X, corner.Y)).(color.Gray)
		if isTall != (orientation >= 5) || shade.Y < 200 {
			t.Errorf("orientation %d: bounds %v, and %v at %v", orientation, img.Bounds(), shade, corner)
		}
	}
}

func TestBombsAreRefusedBeforeDecoding(t *testing.T) {
	claim := func(marker byte, side uint16) []byte {
		data := photo(t, 1)
		frame := data[bytes.Index(data, []byte{0xff, markerBaseline}):]
		frame[1] = marker
		binary.BigEndian.PutUint16(frame[5:], side)
		binary.BigEndian.PutUint16(frame[7:], side)
		return data
	}
	for name, data := range map[string][]byte{
		"baseline":    claim(markerBaseline, 20_000),
		"progressive": claim(0xc2, 6000),
		"gif":         []byte("GIF89a\x00\x70\x00\x70\x00\x00\x00"),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Make(t.Context(), data, Small)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, ErrTooLarge) || used > 1<<20 {
			t.Errorf("%s: error %v after allocating %d bytes", name, err, used)
		}
	}
}

func TestCancel(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Make(ctx, photo(t, 1), Small); err == nil {
		t.Error("the image was decoded")
	}
}

func FuzzMake(f *testing.F) {
	f.Add(photo(f, 6))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = Make(t.Context(), data, Small) // must not panic
	})
}

// Each scan makes the decoder visit every pixel, even if it has only a few bytes.
func TestManyScansAreRefused(t *testing.T) {
	segment := func(marker byte, data string) string {
		return string([]byte{0xff, marker, 0, byte(len(data) + 2)}) + data
	}
	header := "\xff\xd8" + segment(markerQuantize, "\x00"+strings.Repeat("\x01", 64)) +
		segment(0xc2, "\x08\x00\x40\x00\x40\x01\x01\x11\x00") +
		segment(markerHuffman, "\x10\x01"+strings.Repeat("\x00", 15)+"\xe0")
	scan := segment(0xda, "\x01\x01\x00\x01\x3f\x10") + "\x00\x00"
	const end = "\xff\xd9"
	for name, tt := range map[string]struct {
		body string
		want error
	}{
		"few":             {strings.Repeat(scan, 18), nil},
		"in a comment":    {scan + segment(markerComment, strings.Repeat("\xff\xda", 100)), nil},
		"after the end":   {scan + end + strings.Repeat(scan, 100), nil},
		"many":            {strings.Repeat(scan, 100), ErrTooLarge},
		"after false end": {segment(markerComment, end) + strings.Repeat(scan, 100), ErrTooLarge},
		"among junk":      {strings.Repeat(scan+"\x00\x00\x00junk\xff\x00\xff\xd0\xff", 100), ErrTooLarge},
	} {
		if _, err := Make(t.Context(), []byte(header+tt.body+end), Small); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", name, err, tt.want)
		}
	}
}

// Markers after the scan can make the decoder convert the image, although the header says YCbCr.
func TestLateRGBMarkersAreCharged(t *testing.T) {
	const (
		jfif     = "\xff\xe0\x00\x07JFIF\x00"
		notJFIF  = "\xff\xe0\x00\x07JFXX\x00"
		adobe    = "\xff\xee\x00\x0eAdobe\x00\x64\x00\x00\x00\x00"
		frame    = "\xff\xc0\x00\x11\x08\x1f\x00\x1f\x00\x03" // 63 megapixels
		numbered = frame + "\x01\x11\x00\x02\x11\x00\x03\x11\x00"
		lettered = frame + "R\x11\x00G\x11\x00B\x11\x00"
		scan     = "\xff\xda\x00\x02" // It is invalid, so an image that is admitted fails at once.
	)
	for name, tt := range map[string]struct {
		body     string
		tooLarge bool
	}{
		"camera":         {numbered + scan, false},
		"Photoshop":      {adobe + "\x01" + numbered + scan, false},
		"late Adobe RGB": {numbered + scan + adobe + "\x00", true},
		"JFIF withdrawn": {jfif + lettered + scan + notJFIF, true},
	} {
		_, err := Make(t.Context(), []byte("\xff\xd8"+tt.body+"\xff\xd9"), Small)
		if errors.Is(err, ErrTooLarge) != tt.tooLarge {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestSubsampledPhotosAreChargedLess(t *testing.T) {
	const frame = "\xff\xd8\xff\xc0\x00\x11\x08\x27\x10\x27\x10\x03" // 100 megapixels
	for components, tooLarge := range map[string]bool{
		"\x01\x22\x00\x02\x11\x00\x03\x11\x00": false,
		"\x01\x11\x00\x02\x11\x00\x03\x11\x00": true,
		"\x01\x22\x00\x02\x22\x00\x03\x22\x00": true,
		"R\x22\x00G\x11\x00B\x11\x00":          true,
	} {
		_, err := Make(t.Context(), []byte(frame+components+"\xff\xda\x00\x02\xff\xd9"), Small)
		if errors.Is(err, ErrTooLarge) != tooLarge {
			t.Errorf("%q: got %v", components, err)
		}
	}
}
