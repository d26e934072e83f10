package thumbnail

import (
	"context"
	"io"
	"time"

	"github.com/bep/imagemeta"
	"golang.org/x/sync/errgroup"
)

const (
	exifLayout = "2006:01:02 15:04:05"
	// A date is sought in at most maxBlocks parts of a file. Cameras put it in the first.
	blockBytes = 64 << 10
	maxBlocks  = 4
	// maxReads stops a crafted file that sends the parser in circles. The parser reads 4 KiB at a time.
	maxReads = 256
	// maxParsing stops one that keeps it busy between reads. The time to fetch blocks does not count.
	maxParsing = time.Second
	// datesAtOnce hides some of the delay when photos come from another machine.
	datesAtOnce = 4
	// datesTimeout is how long someone waits for a listing.
	datesTimeout = 15 * time.Second
)

// ReadDates calls read, which should use Cache.Taken, for several photos at a time. It reports whether all calls
// have succeeded in the time that a listing may take. If not, the next attempt gets further, thanks to the cache.
func ReadDates[Photo any](ctx context.Context, photos []Photo, read func(context.Context, Photo) error) bool {
	ctx, cancel := context.WithTimeout(ctx, datesTimeout)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(datesAtOnce)
	for _, photo := range photos {
		if ctx.Err() != nil {
			group.Go(ctx.Err)
			break
		}
		group.Go(func() error { return read(ctx, photo) })
	}
	return group.Wait() == nil
}

// ReadTaken returns when a photo or video was taken, or zero if it does not say. It reads little of the file, and
// fails only if image.Read does. The camera's clock counts as local time, because few cameras record a zone, and
// their photos must mix with those of phones. It is safe for concurrent use.
func ReadTaken(ctx context.Context, image Image) (time.Time, error) {
	date, err := takenOf(ctx, image)
	if err != nil {
		return time.Time{}, err
	}
	return parseDate(string(date.data)), nil
}

// takenOf returns the text that parseDate takes.
func takenOf(ctx context.Context, image Image) (outcome, error) {
	file := &blockReader{ctx: ctx, image: image, blocks: map[int64][]byte{}}
	date := readDate(io.NewSectionReader(file, 0, image.Size))
	return outcome{data: []byte(date), isProvisional: file.parsing > maxParsing}, file.err
}

// parseDate returns zero for an invalid date.
func parseDate(text string) time.Time {
	taken, _ := time.ParseInLocation(exifLayout, text, time.Local)
	return taken
}

// readDate returns the date in a file's EXIF data, or "".
func readDate(file *io.SectionReader) (date string) {
	_, _ = imagemeta.Decode(imagemeta.Options{ // A file that cannot be parsed has no date.
		R: file, ImageFormat: formatOf(file), Sources: imagemeta.EXIF,
		ShouldHandleTag: func(tag imagemeta.TagInfo) bool { return tag.Tag == "DateTimeOriginal" },
		HandleTag: func(tag imagemeta.TagInfo) error {
			date, _ = tag.Value.(string)
			return imagemeta.ErrStopWalking
		},
	})
	return date[:min(len(date), len(exifLayout))]
}

// formatOf ignores the file's name, because results are remembered by content.
func formatOf(file io.ReaderAt) imagemeta.ImageFormat {
	var start [8]byte
	_, _ = file.ReadAt(start[:], 0) // The parser meets the same error.
	switch {
	case string(start[:4]) == "\x89PNG":
		return imagemeta.PNG
	case string(start[:4]) == "RIFF":
		return imagemeta.WebP
	case string(start[4:]) == "ftyp": // also AVIF
		return imagemeta.HEIF
	default:
		return imagemeta.JPEG
	}
}

// blockReader reads the parts of an image that a parser asks for. At any of the limits, the file seems to end.
type blockReader struct {
	ctx    context.Context
	image  Image
	blocks map[int64][]byte // by offset
	// err is that of image.Read. The parser does not tell it from a damaged file.
	err error

	reads    int
	lastRead time.Time
	parsing  time.Duration
}

// ReadAt must be given a range within the file.
func (r *blockReader) ReadAt(p []byte, offset int64) (n int, _ error) {
	if r.reads > 0 {
		r.parsing += time.Since(r.lastRead)
	}
	r.reads++
	if r.reads > maxReads || r.parsing > maxParsing {
		return 0, io.ErrUnexpectedEOF
	}
	defer func() { r.lastRead = time.Now() }()

	for n < len(p) {
		at := offset + int64(n)
		block, err := r.block(at - at%blockBytes)
		if err != nil {
			return n, err
		}
		n += copy(p[n:], block[at%blockBytes:])
	}
	return n, nil
}

func (r *blockReader) block(offset int64) ([]byte, error) {
	if r.err != nil {
		return nil, r.err
	}
	if r.blocks[offset] == nil {
		if len(r.blocks) == maxBlocks {
			return nil, io.ErrUnexpectedEOF
		}
		r.blocks[offset], r.err = r.image.Read(r.ctx, offset, min(blockBytes, r.image.Size-offset))
	}
	return r.blocks[offset], r.err
}
