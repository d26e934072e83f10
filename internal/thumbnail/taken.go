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
	// readsPerBlock stops a crafted file that sends the parser in circles. The parser of EXIF reads 4 KiB at a time.
	readsPerBlock = 64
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
// fails only if image.Read does, which gets a minute. The camera's clock counts as local time, because few cameras
// record a zone, and their photos must mix with those of phones. It is safe for concurrent use.
func ReadTaken(ctx context.Context, image Image) (time.Time, error) {
	date, err := takenOf(ctx, image)
	if err != nil {
		return time.Time{}, err
	}
	return parseDate(string(date.data)), nil
}

// takenOf returns the text that parseDate takes.
func takenOf(ctx context.Context, image Image) (outcome, error) {
	defer func() { _ = recover() }() // As in job.run. A file that finds a bug in a parser has no date.
	ctx, cancel := context.WithTimeout(ctx, fetchTime)
	defer cancel()
	blocks := newBlockReader(ctx, image)
	file := io.NewSectionReader(blocks, 0, image.Size)
	kind := formatOf(file)
	if kind == formatMP4 {
		blocks.maxBlocks = maxIndexBlocks // The date follows the tables of all tracks.
	}
	date := readDate(file, kind)
	return outcome{data: []byte(date), isProvisional: blocks.parsing > maxParsing}, blocks.err
}

// parseDate takes a clock's reading as in EXIF, or an instant as in RFC 3339. It returns zero for an invalid date.
func parseDate(text string) time.Time {
	if instant, err := time.Parse(time.RFC3339, text); err == nil {
		return instant.Local()
	}
	taken, _ := time.ParseInLocation(exifLayout, text, time.Local)
	return taken
}

// readDate returns the date that a file states, or "".
func readDate(file *io.SectionReader, kind format) string {
	switch kind {
	case formatJPEG:
		return exifDate(file, imagemeta.JPEG)
	case formatPNG:
		return exifDate(file, imagemeta.PNG)
	case formatWebP:
		return exifDate(file, imagemeta.WebP)
	case formatHEIF:
		return exifDate(file, imagemeta.HEIF)
	case formatRAF:
		return exifDate(rafPicture(file).of(file), imagemeta.JPEG)
	case formatTIFF:
		return newTIFF(file).date()
	case formatCR3:
		return cr3Metadata(file, "CMT2").date()
	case formatMP4:
		return videoDate(file)
	default:
		return ""
	}
}

// exifDate returns the date in a file's EXIF data, or "".
func exifDate(file *io.SectionReader, kind imagemeta.ImageFormat) (date string) {
	_, _ = imagemeta.Decode(imagemeta.Options{ // A file that cannot be parsed has no date.
		R: file, ImageFormat: kind, Sources: imagemeta.EXIF,
		ShouldHandleTag: func(tag imagemeta.TagInfo) bool { return tag.Tag == "DateTimeOriginal" },
		HandleTag: func(tag imagemeta.TagInfo) error {
			date, _ = tag.Value.(string)
			return imagemeta.ErrStopWalking
		},
	})
	return date[:min(len(date), len(exifLayout))]
}

// blockReader reads the parts of an image that a parser asks for. At any of the limits, the file seems to end.
type blockReader struct {
	ctx       context.Context
	image     Image
	blocks    map[int64][]byte // by offset
	maxBlocks int
	// err is that of image.Read. The parser does not tell it from a damaged file.
	err error

	reads    int
	lastRead time.Time
	parsing  time.Duration
}

func newBlockReader(ctx context.Context, image Image) *blockReader {
	return &blockReader{ctx: ctx, image: image, blocks: map[int64][]byte{}, maxBlocks: maxBlocks}
}

// ReadAt must be given a range within the file.
func (r *blockReader) ReadAt(p []byte, offset int64) (n int, _ error) {
	if r.reads > 0 {
		r.parsing += time.Since(r.lastRead)
	}
	r.reads++
	if r.reads > readsPerBlock*r.maxBlocks || r.parsing > maxParsing {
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
		if len(r.blocks) == r.maxBlocks {
			return nil, io.ErrUnexpectedEOF
		}
		r.blocks[offset], r.err = r.image.Read(r.ctx, offset, min(blockBytes, r.image.Size-offset))
	}
	return r.blocks[offset], r.err
}
