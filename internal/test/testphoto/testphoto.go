// Package testphoto makes photos for tests and benchmarks.
package testphoto

import (
	"bytes"
	"image"
	"image/color"
	"image/jpeg"
	"math/rand/v2"
	"slices"
	"time"
)

// JPEG returns a gradient without a date.
func JPEG(width, height int) []byte { return encode(gradient(width, height)) }

// Grainy returns a gradient with enough noise to be as large as a camera's photo.
func Grainy(width, height int) []byte {
	picture := gradient(width, height)
	random := rand.New(rand.NewPCG(1, 1))
	for pixel := range slices.Chunk(picture.Pix, 4) {
		noise := uint8(random.UintN(48))
		for i := range 3 {
			pixel[i] = pixel[i]/4*3 + noise
		}
	}
	return encode(picture)
}

func gradient(width, height int) *image.RGBA {
	picture := image.NewRGBA(image.Rect(0, 0, width, height))
	for y := range height {
		for x := range width {
			picture.SetRGBA(x, y, color.RGBA{R: uint8(255 * x / width), G: uint8(255 * y / height), B: 160, A: 255})
		}
	}
	return picture
}

func encode(picture image.Image) []byte {
	var out bytes.Buffer
	if err := jpeg.Encode(&out, picture, nil); err != nil {
		panic(err) // The size is invalid.
	}
	return out.Bytes()
}

// TakenAt returns a copy of a JPEG that says when it was taken.
func TakenAt(photo []byte, taken time.Time) []byte {
	const (
		segment = "\xff\xe1\x00\x48Exif\x00\x00MM\x00*\x00\x00\x00\x08"
		// Each directory has one field. The first points to the second, and that to the text.
		mainDirectory = "\x00\x01\x87\x69\x00\x04\x00\x00\x00\x01\x00\x00\x00\x1a\x00\x00\x00\x00"
		exifDirectory = "\x00\x01\x90\x03\x00\x02\x00\x00\x00\x14\x00\x00\x00\x2c\x00\x00\x00\x00"
	)
	exif := segment + mainDirectory + exifDirectory + taken.Format("2006:01:02 15:04:05") + "\x00"
	return slices.Concat(photo[:2], []byte(exif), photo[2:])
}
