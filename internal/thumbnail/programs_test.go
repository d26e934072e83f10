package thumbnail

import (
	"bytes"
	"context"
	"errors"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/sandbox"
	"github.com/lockstep-sync/lockstep/internal/test/hostile"
	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func need(t *testing.T, program string) {
	t.Helper()
	if err := sandbox.Available(); err != nil {
		t.Skip(err)
	}
	if lookPath(program) == "" {
		t.Skipf("%s is not installed", program)
	}
}

// produce runs command lines in an empty directory, and returns the file that they call name.
func produce(t *testing.T, name string, lines ...string) []byte {
	t.Helper()
	dir := t.TempDir()
	for _, line := range lines {
		words := strings.Fields(line)
		cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
		cmd.Dir = dir
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", line, err, output)
		}
	}
	data, err := os.ReadFile(filepath.Join(dir, name))
	must(t, err)
	return data
}

// imageOf returns an image whose Content is name.
func imageOf(name string, data []byte) Image {
	image := counted(data, new(int64))
	image.Content = name
	return image
}

// expect checks a thumbnail's size, and the color near its top left corner.
func expect(t *testing.T, cache *Cache, of Image, size Size, bounds image.Point, corner color.RGBA) {
	t.Helper()
	data, err := cache.Get(t.Context(), of, size)
	if err != nil {
		t.Errorf("%s: %v", of.Content, err)
		return
	}
	picture, err := jpeg.Decode(bytes.NewReader(data))
	must(t, err)
	got := color.RGBAModel.Convert(picture.At(min(4, bounds.X-1), min(4, bounds.Y-1))).(color.RGBA)
	distance := func(a, b uint8) uint8 { return max(a, b) - min(a, b) }
	if picture.Bounds().Size() != bounds || max(distance(got.R, corner.R), distance(got.G, corner.G), distance(got.B, corner.B)) > 20 {
		t.Errorf("%s: got %v with %v, want %v with %v", of.Content, picture.Bounds().Size(), got, bounds, corner)
	}
}

var (
	white = color.RGBA{R: 255, G: 255, B: 255}
	black = color.RGBA{}
	red   = color.RGBA{R: 255}
	// gradient is the corner of testphoto.JPEG.
	gradient = color.RGBA{B: 160}
)

func pngOf(t *testing.T, picture image.Image) []byte {
	var out bytes.Buffer
	must(t, png.Encode(&out, picture))
	return out.Bytes()
}

func TestVips(t *testing.T) {
	need(t, "vips")
	cache := NewCache()
	if report := CheckDecoders(t.Context()); report.Vips != nil || report.HEIC != nil {
		t.Fatalf("got %+v", report)
	}
	large := imageOf("large", testphoto.JPEG(2400, 1200))
	expect(t, cache, large, Small, image.Pt(400, 200), gradient)
	expect(t, cache, large, Large, image.Pt(1920, 960), gradient)
	area := image.Rect(0, 0, 20, 10)
	for name, tt := range map[string]struct {
		data   []byte
		bounds image.Point
		corner color.RGBA
	}{
		"HEIC":        {sampleHEIC, image.Pt(64, 64), black},
		"turned":      {photo(t, 5), image.Pt(32, 64), white},
		"transparent": {pngOf(t, image.NewNRGBA(area)), area.Max, white},
		"16 bits":     {pngOf(t, image.NewNRGBA64(area)), area.Max, white},
		"gray":        {pngOf(t, image.NewGray(area)), area.Max, black},
	} {
		// Go's decoders must not hide a failure.
		work := job{image: imageOf(name, tt.data), size: Small, programs: findPrograms(), limit: decodeTime}
		if _, err := work.runVips(t.Context(), span{0, work.image.Size}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		expect(t, cache, work.image, Small, tt.bounds, tt.corner)
	}
}

func TestWhatCamerasMake(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	need(t, "vips")
	cache := NewCache()
	for name, tt := range map[string]struct {
		line   string
		bounds image.Point
	}{
		"a.avif":          {"vips black a.avif 800 600 --bands 3", image.Pt(400, 300)},
		"a.webp":          {"vips black a.webp 800 600 --bands 3", image.Pt(400, 300)},
		"48.heic":         {"vips black 48.heic[effort=0] 8064 6048 --bands 3", image.Pt(400, 300)},
		"200.jpg":         {"vips black 200.jpg 16320 12240 --bands 3", image.Pt(400, 300)},
		"progressive.jpg": {"vips black progressive.jpg[interlace] 8000 6000 --bands 3", image.Pt(400, 300)},
	} {
		expect(t, cache, imageOf(name, produce(t, name, tt.line)), Small, tt.bounds, black)
	}
	padded := append(testphoto.JPEG(800, 600), make([]byte, 100<<20)...)
	expect(t, cache, imageOf("100 MiB", padded), Small, image.Pt(400, 300), gradient)

	const paintRed = "vips linear black.v red.png 1 255,0,0 --uchar"
	wide := produce(t, "p3.jpg", "vips black black.v 32 32 --bands 3", paintRed,
		"vips icc_transform red.png p3.jpg p3 --input-profile srgb")
	expect(t, cache, imageOf("Display P3", wide), Small, image.Pt(32, 32), red)
}

// The signature of a JPEG, followed by a mode, tells the hostile decoder what to do.
func crafted(mode string) Image { return imageOf(mode, []byte("\xff\xd8"+mode)) }

func TestHostileVips(t *testing.T) {
	home, folder := t.TempDir(), t.TempDir()
	key, letter := filepath.Join(home, "node.key"), filepath.Join(folder, "letter.txt")
	must(t, os.WriteFile(key, []byte("secret"), 0o600))
	must(t, os.WriteFile(letter, []byte("private"), 0o644))
	t.Setenv("PATH", filepath.Dir(hostile.Decoder(t, key, letter, home, folder)))
	cache := NewCache()
	store := mapStore{}
	for mode, limit := range map[string]time.Duration{
		"crash": time.Minute, "flood": time.Minute, "sleep": 200 * time.Millisecond, "spin": 200 * time.Millisecond,
	} {
		cache.decodeTime = limit
		file := crafted(mode)
		file.Store = store
		for range 2 {
			if _, err := cache.Get(t.Context(), file, Small); !errors.Is(err, ErrNone) || !errors.Is(err, ErrTryLater) {
				t.Errorf("%s: got %v", mode, err)
			}
			file.Read = nil // The second look must cost nothing.
		}
	}
	if len(store) > 0 {
		t.Errorf("failures that may pass were stored: %q", store)
	}
	cache.decodeTime = time.Minute
	if _, err := cache.Get(t.Context(), crafted("huge"), Small); !errors.Is(err, ErrNone) {
		t.Errorf("got %v", err)
	}
	expect(t, cache, crafted("escape"), Small, image.Pt(1, 1), white)
}

func TestTimeoutsAreTriedAgain(t *testing.T) {
	need(t, "vips")
	cache := NewCache()
	cache.decodeTime = time.Nanosecond
	file := imageOf("HEIC", sampleHEIC)
	file.Store = mapStore{}
	if _, err := cache.Get(t.Context(), file, Small); !errors.Is(err, ErrTryLater) {
		t.Fatalf("got %v", err)
	}
	cache.decodeTime = time.Minute
	for name, delay := range cache.recent {
		delay.expires = delay.expires.Add(-retryAfter - time.Second)
		cache.recent[name] = delay
	}
	expect(t, cache, file, Small, image.Pt(64, 64), black)
}

// A progressive JPEG can repeat a scan of a few bytes, and each makes the decoder visit every pixel.
func TestBombsCostOnlyTheirOwnThumbnail(t *testing.T) {
	need(t, "vips")
	segment := func(marker byte, data string) string {
		return string([]byte{0xff, marker, 0, byte(len(data) + 2)}) + data
	}
	bomb := func(side string, scans int) []byte {
		return []byte("\xff\xd8" + segment(markerQuantize, "\x00"+strings.Repeat("\x01", 64)) +
			segment(markerProgressive, "\x08"+side+side+"\x01\x01\x11\x00") +
			segment(markerHuffman, "\x10\x01"+strings.Repeat("\x00", 15)+"\xe0") +
			strings.Repeat(segment(markerScan, "\x01\x01\x00\x01\x3f\x00")+strings.Repeat("\x00", 128), scans) + "\xff\xd9")
	}
	cache := NewCache()
	cache.decodeTime = 500 * time.Millisecond
	for name, data := range map[string][]byte{
		"time": bomb("\x20\x00", 50_000), "memory": bomb("\xff\x00", 1), "cut": sampleHEIC[:len(sampleHEIC)/2],
	} {
		if _, err := cache.Get(t.Context(), imageOf(name, data), Small); !errors.Is(err, ErrNone) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	cache.decodeTime = time.Minute
	expect(t, cache, imageOf("HEIC", sampleHEIC), Small, image.Pt(64, 64), black)
}

func TestInstallingADecoderEndsRefusals(t *testing.T) {
	need(t, "vips")
	path := os.Getenv("PATH")
	file := imageOf("HEIC", sampleHEIC)
	file.Store = mapStore{}
	t.Setenv("PATH", "")
	if _, err := NewCache().Get(t.Context(), file, Small); !errors.Is(err, ErrNone) || !NewCache().Has(file, Small) {
		t.Fatalf("no refusal was stored: %v", err)
	}
	t.Setenv("PATH", path)
	if NewCache().Has(file, Small) {
		t.Error("the refusal still counts")
	}
	expect(t, NewCache(), file, Small, image.Pt(64, 64), black)
}

func TestBackgroundWorkDelaysNobody(t *testing.T) {
	cache := NewCache()
	started := make(chan struct{})
	file := imageOf("photo", photo(t, 1))
	stalled := file
	stalled.IsBackground = true
	stalled.Read = func(ctx context.Context, _, _ int64) ([]byte, error) {
		close(started)
		<-ctx.Done()
		return nil, ctx.Err()
	}
	go cache.Get(t.Context(), stalled, Small)
	<-started
	expect(t, cache, file, Small, image.Pt(64, 32), white)
}

const redFilm = "ffmpeg -f lavfi -i sine=d=0.2 -f lavfi -i color=red:s=640x360:d=0.2 "

func TestVideos(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	need(t, "ffmpeg")
	cache := NewCache()
	for name, options := range map[string]string{
		"a.mp4": "", "a.webm": "", "a.mkv": "", "a.avi": "", "a.m2ts": "", "a.mov": "-c:v libx265",
		"fast.mp4": "-movflags faststart", "fragments.mp4": "-movflags frag_keyframe+empty_moov",
	} {
		expect(t, cache, imageOf(name, produce(t, name, redFilm+options+" "+name)), Small, image.Pt(400, 225), red)
	}
	upright := produce(t, "b.mp4", redFilm+"a.mp4", "ffmpeg -i a.mp4 -c copy b.mp4")
	track := bytes.Index(upright, []byte("tkhd"))
	const matrixOffset = 44
	copy(upright[track+matrixOffset:], "\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\xff\xff\x00\x00\x00\x00\x00\x00")
	expect(t, cache, imageOf("upright", upright), Large, image.Pt(360, 640), red)

	// This is the signal for the white of paper. Shown as it is, it is gray.
	hdr := produce(t, "a.mp4", "ffmpeg -f lavfi -i color=0x949494:s=3840x2160:d=0.04 -c:v libx265 -preset ultrafast "+
		"-pix_fmt yuv420p10le -color_trc smpte2084 -color_primaries bt2020 -colorspace bt2020nc a.mp4")
	expect(t, cache, imageOf("HDR", hdr), Small, image.Pt(400, 225), color.RGBA{R: 225, G: 225, B: 225})

	playlist := imageOf("playlist", []byte("#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:1,\n/etc/passwd\n#EXT-X-ENDLIST\n"))
	if _, err := cache.Get(t.Context(), playlist, Small); !errors.Is(err, ErrNone) {
		t.Errorf("got %v", err)
	}
}

func TestLongVideoWithItsIndexAtTheEnd(t *testing.T) {
	need(t, "ffmpeg")
	const padding = 2 << 30
	film := produce(t, "a.mp4", redFilm+"-metadata creation_time=2019-06-01T12:00:00Z a.mp4")
	start, index := testphoto.Lengthen(film, padding)
	indexOffset := int64(len(start)) + padding

	var read int64
	long := Image{Content: "long", Size: indexOffset + int64(len(index))}
	long.Read = func(_ context.Context, offset, length int64) ([]byte, error) {
		read += length
		data := make([]byte, length)
		copy(data, start[min(offset, int64(len(start))):])
		if offset+length > indexOffset {
			copy(data[max(indexOffset-offset, 0):], index[max(offset-indexOffset, 0):])
		}
		return data, nil
	}
	taken, err := ReadTaken(t.Context(), long)
	if !taken.Equal(time.Date(2019, 6, 1, 12, 0, 0, 0, time.UTC)) || read > 3*blockBytes {
		t.Errorf("got %v, %v after %d bytes", taken, err, read)
	}
	expect(t, NewCache(), long, Small, image.Pt(400, 225), red)
	if read > 8<<20 {
		t.Errorf("%d bytes were read", read)
	}
}

func FuzzParsePPM(f *testing.F) {
	f.Add([]byte("P6\n#vips\n1 1\n255\nabc"))
	f.Add([]byte("P5\n2 1\n65535\nabcd"))
	f.Fuzz(func(_ *testing.T, data []byte) {
		_, _ = parsePPM(data, Small) // must not panic
	})
}

// The sample comes from an iPhone 15 Pro with iOS 26. It is part of a module that Lockstep depends on.
func TestPhotoFromRecentIPhone(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	need(t, "vips")
	module, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/bep/imagemeta").Output()
	must(t, err)
	data, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(module)), "testdata", "images", "iphone.heic"))
	must(t, err)

	small, err := NewCache().Get(t.Context(), imageOf("iphone", data), Small)
	must(t, err)
	got, err := jpeg.DecodeConfig(bytes.NewReader(small))
	must(t, err)
	if got.Width != 400 || got.Height != 300 {
		t.Errorf("got %d by %d pixels, want 400 by 300", got.Width, got.Height)
	}
}
