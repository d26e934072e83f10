// Package thumbnail makes small previews of untrusted photos and videos, in bounded memory and time.
//
// It runs vips for photos and ffmpeg for videos if they are installed and package sandbox can confine them. They return
// plain pixels, so every result is encoded here. Without them, Go's decoders read the common formats.
package thumbnail

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/color"
	_ "image/gif" // registers the format
	"image/jpeg"
	_ "image/png" // registers the format
	"io"

	_ "golang.org/x/image/bmp" // registers the format
	"golang.org/x/image/draw"
	_ "golang.org/x/image/webp" // registers the format
)

// A Size is the most pixels that the longer side of a result has.
type Size int

// Small is for a tile, and Large for a whole screen.
const (
	Small Size = 400
	Large Size = 1920
)

const (
	// maxMemory limits the bytes that decoding one image may need. See budget for small machines.
	maxMemory = 256 << 20
	// maxSide limits the buffers that decoders keep for each row.
	maxSide = 30_000
)

// ErrTooLarge means that decoding an image could take too much memory or time.
var ErrTooLarge = errors.New("the image is too large")

// Make returns an upright JPEG preview of a JPEG, PNG, GIF, WebP or BMP image, using only Go's decoders. It refuses
// an image whose header shows that decoding could take too much memory, and a JPEG with too many scans.
// It stops soon after ctx is done. The caller must limit the number of concurrent calls.
func Make(ctx context.Context, data []byte, size Size) ([]byte, error) {
	picture, err := decodeBuiltin(ctx, data, size)
	if err != nil {
		return nil, err
	}
	return encode(picture)
}

func encode(picture *image.RGBA) ([]byte, error) {
	var out bytes.Buffer
	if err := jpeg.Encode(&out, picture, &jpeg.Options{Quality: 80}); err != nil {
		return nil, fmt.Errorf("encode the thumbnail: %w", err)
	}
	return out.Bytes(), nil
}

// decodeBuiltin returns the pixels for Make.
func decodeBuiltin(ctx context.Context, data []byte, size Size) (*image.RGBA, error) {
	config, name, err := image.DecodeConfig(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("read the image's header: %w", err)
	}
	if min(config.Width, config.Height) < 1 {
		return nil, errors.New("the image is empty")
	}
	if max(config.Width, config.Height) > maxSide {
		return nil, ErrTooLarge
	}
	header := scanJPEG(data)
	if name == "jpeg" && config.ColorModel == color.YCbCrModel && mayBeRGB(data) {
		config.ColorModel = color.RGBAModel
	}
	pixels := int64(config.Width) * int64(config.Height)
	if pixels*bytesPerPixel(name, config.ColorModel, header) > budget() {
		return nil, ErrTooLarge
	}
	// The other decoders make a fixed number of passes, and read only the first frame of an animation.
	if name == "jpeg" && countScans(data) > header.maxScans() {
		return nil, ErrTooLarge
	}
	full, _, err := image.Decode(interruptible{ctx, bytes.NewReader(data)})
	if err != nil {
		return nil, fmt.Errorf("decode the image: %w", err)
	}
	return turnUpright(shrink(full, size), header.orientation), nil
}

// bytesPerPixel estimates the most that a decoder allocates, including its working copies.
func bytesPerPixel(name string, model color.Model, header jpegHeader) int64 {
	switch name {
	case "jpeg":
		if model == color.YCbCrModel && header.subsampled {
			return 2
		}
		cost := int64(8) // the planes, and a converted copy
		if model == color.YCbCrModel || model == color.GrayModel {
			cost = 4
		}
		if !header.baseline {
			cost *= 4 // A progressive image also needs 32 bits for every coefficient.
		}
		return cost
	case "png": // An interlaced image is held twice.
		if model == color.RGBA64Model || model == color.NRGBA64Model || model == color.Gray16Model {
			return 16
		}
		return 8
	default:
		return 16
	}
}

// interruptible ends a slow decoding, by failing once its context is done.
type interruptible struct {
	ctx context.Context
	r   io.Reader
}

func (i interruptible) Read(p []byte) (int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, err
	}
	return i.r.Read(p)
}

// shrink fits src within limit, on white. Two steps of a cheap filter look smooth, and their cost
// does not depend on the size of src.
func shrink(src image.Image, limit Size) *image.RGBA {
	size := src.Bounds().Size()
	if longest := max(size.X, size.Y); longest > int(limit) {
		size = size.Mul(int(limit)).Div(longest)
	}
	size = image.Pt(max(size.X, 1), max(size.Y, 1))
	double := image.NewRGBA(image.Rectangle{Max: size.Mul(2)})
	draw.Draw(double, double.Rect, image.White, image.Point{}, draw.Src)
	draw.ApproxBiLinear.Scale(double, double.Rect, src, src.Bounds(), draw.Over, nil)
	small := image.NewRGBA(image.Rectangle{Max: size})
	draw.ApproxBiLinear.Scale(small, small.Rect, double, double.Rect, draw.Src, nil)
	return small
}

// turnUpright applies an EXIF orientation. Values other than 2 to 8 change nothing.
func turnUpright(src *image.RGBA, orientation uint16) *image.RGBA {
	if orientation < 2 || orientation > 8 {
		return src
	}
	mirror := orientation == 2 || orientation == 3 || orientation == 7 || orientation == 8
	flip := orientation == 3 || orientation == 4 || orientation == 6 || orientation == 7
	transpose := orientation >= 5
	size := src.Rect.Size()
	dst := image.NewRGBA(src.Rect)
	if transpose {
		dst = image.NewRGBA(image.Rect(0, 0, size.Y, size.X))
	}
	for y := range size.Y {
		for x := range size.X {
			to := image.Pt(x, y)
			if mirror {
				to.X = size.X - 1 - x
			}
			if flip {
				to.Y = size.Y - 1 - y
			}
			if transpose {
				to = image.Pt(to.Y, to.X)
			}
			dst.SetRGBA(to.X, to.Y, src.RGBAAt(x, y))
		}
	}
	return dst
}
