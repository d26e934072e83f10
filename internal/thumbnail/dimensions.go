package thumbnail

import (
	"bytes"
	"image"
)

// Dimensions returns the width and height in pixels of an upright JPEG, PNG, GIF, WebP or BMP image. start is the
// beginning of its file. ok is false for any other format, or if start is too short.
func Dimensions(start []byte) (width, height int, ok bool) {
	const turnedRight, turnedLeft = 6, 8 // orientations in EXIF
	config, _, err := image.DecodeConfig(bytes.NewReader(start))
	if err != nil {
		return 0, 0, false
	}
	if orientation := scanJPEG(start).orientation; orientation == turnedRight || orientation == turnedLeft {
		return config.Height, config.Width, true
	}
	return config.Width, config.Height, true
}
