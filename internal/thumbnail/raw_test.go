package thumbnail

import (
	"bytes"
	"encoding/binary"
	"image"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
)

func numbers(values ...uint32) []byte {
	data, _ := binary.Append(nil, binary.BigEndian, values)
	return data
}

func box(kind string, contents ...[]byte) []byte {
	body := slices.Concat(contents...)
	return slices.Concat(numbers(uint32(8+len(body))), []byte(kind), body)
}

// directory returns a TIFF directory of 100 bytes, from pairs of a tag and its only value.
func directory(pairs ...uint32) []byte {
	const typeLong = 4
	data := []byte{0, byte(len(pairs) / 2)}
	for pair := range slices.Chunk(pairs, 2) {
		data = append(data, numbers(pair[0]<<16|typeLong, 1, pair[1])...)
	}
	return append(data, make([]byte, 100-len(data))...)
}

// rawFiles returns the structures in which cameras keep a JPEG. All were taken at the wedding, with the camera on its side.
func rawFiles() map[string][]byte {
	const onItsSide = 5 // It leaves the top left corner in place.
	tiny, picture := testphoto.JPEG(160, 120), testphoto.JPEG(800, 600)
	date := append([]byte(wedding.Format(exifLayout)), 0)
	header := []byte("MM\x00*\x00\x00\x00\x08")
	sensor := make([]byte, 1<<20)
	tinyAt := uint32(308 + len(date))
	pictureAt := tinyAt + uint32(len(tiny)+len(sensor))
	tiff := func(start []byte, offsetTag, lengthTag uint32, rest ...[]byte) []byte {
		return slices.Concat(start,
			directory(tagOrientation, onItsSide, tagEXIF, 108, tagSubdirectory, 208, tagJPEGOffset, tinyAt, tagJPEGLength, uint32(len(tiny))),
			directory(tagTaken, 308), directory(offsetTag, pictureAt, lengthTag, uint32(len(picture))), date, tiny, slices.Concat(rest...))
	}
	exif := slices.Concat([]byte("Exif\x00\x00"), header, directory(tagOrientation, onItsSide, tagEXIF, 108))
	exif = slices.Concat(exif, []byte{0, 1}, numbers(tagTaken<<16|2, 20, 126, 0), date)
	fuji := slices.Concat(picture[:2], []byte{0xff, markerEXIF, 0, byte(2 + len(exif))}, exif, picture[2:])
	return map[string][]byte{
		"NEF": tiff(header, tagJPEGOffset, tagJPEGLength, sensor, picture),
		"DNG": tiff(header, tagStripOffset, tagStripLength, sensor, picture),
		"ORF": tiff([]byte("MMOR\x00\x00\x00\x08"), 1, 2, picture, sensor),
		"RAF": slices.Concat([]byte("FUJIFILMCCD-RAW "), make([]byte, 68), numbers(92, uint32(len(fuji))), fuji, sensor),
		"CR3": slices.Concat(box("ftyp", []byte("crx ")),
			box("moov", box("uuid", make([]byte, 16),
				box("CMT1", header, directory(tagOrientation, onItsSide)), box("CMT2", header, directory(tagTaken, 108), date), box("THMB", tiny))),
			box("uuid", make([]byte, 24), box("PRVW", picture)), box("mdat", sensor)),
	}
}

func TestRAWFilesNeedNoProgram(t *testing.T) {
	t.Setenv("PATH", "")
	for name, data := range rawFiles() {
		expect(t, NewCache(), imageOf(name, data), Small, image.Pt(300, 400), gradient)
		if got, err := ReadTaken(t.Context(), imageOf(name, data)); !got.Equal(wedding) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

func TestRAWFilesWithVips(t *testing.T) {
	need(t, "vips")
	cache := NewCache()
	for name, data := range rawFiles() {
		expect(t, cache, imageOf(name, data), Large, image.Pt(600, 800), gradient)
	}
}

func film(created uint32, more ...[]byte) []byte {
	track := box("trak", make([]byte, 100<<10))
	index := box("moov", box("mvhd", numbers(0, created)), bytes.Repeat(track, 6), slices.Concat(more...))
	return slices.Concat(box("ftyp", []byte("qt  ")), box("mdat", make([]byte, 1<<20)), index)
}

func appleMetadata() []byte {
	return box("meta", box("hdlr"),
		box("keys", numbers(0, 2), box("mdta", []byte("com.apple.quicktime.make")), box("mdta", []byte("com.apple.quicktime.creationdate"))),
		box("ilst", box("\x00\x00\x00\x02", box("data", numbers(1, 0), []byte("2019-06-01T14:30:05+0900")))))
}

func TestDatesOfVideos(t *testing.T) {
	const year1970 = 2_082_844_800
	for name, tt := range map[string]struct {
		data []byte
		want time.Time
	}{
		"header":          {film(year1970 + 1_600_000_000), time.Unix(1_600_000_000, 0)},
		"exported iPhone": {film(year1970+1_600_000_000, appleMetadata()), wedding},
		"1904":            {film(0), time.Time{}},
		"1970":            {film(year1970 + 60), time.Time{}},
	} {
		if got, err := NewCache().Taken(t.Context(), imageOf(name, tt.data)); err != nil || !got.Equal(tt.want) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

func FuzzContainers(f *testing.F) {
	for _, data := range rawFiles() {
		f.Add(data[:4<<10])
	}
	table := box("stbl", box("co64", numbers(0, 1, 0, 8)))
	f.Add(box("moov", appleMetadata(), box("trak", box("mdia", box("minf", box("vmhd", numbers(0)), table)))))
	f.Fuzz(func(t *testing.T, data []byte) {
		file := imageOf("", data)
		if _, err := ReadTaken(t.Context(), file); err != nil {
			t.Error(err)
		}
		// The job fetches what ffmpeg would get, and then fails to start it.
		missing := programs{ffmpeg: program{path: "/nonexistent"}}
		_, _ = job{image: file, size: Small, programs: missing, builtin: make(chan struct{}, 1)}.run(t.Context())
	})
}
