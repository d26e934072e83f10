package thumbnail

import (
	"path"
	"strings"
)

var imageTypes = map[string]string{
	".png": "image/png", ".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".gif": "image/gif",
	".webp": "image/webp", ".avif": "image/avif", ".bmp": "image/bmp",
}

// ImageType returns the media type for a file name if it is that of an image that browsers show and
// that cannot contain script, and otherwise "". SVG is not such a format.
func ImageType(name string) string { return imageTypes[strings.ToLower(path.Ext(name))] }

// IsPhoto reports whether a file name is that of an image that belongs in a grid of photos.
func IsPhoto(name string) bool { return ImageType(name) != "" || IsHEIC(name) }

// IsHEIC reports whether a file name is that of a HEIC photo. This package reads its date, and a page's script
// decodes it.
func IsHEIC(name string) bool {
	extension := strings.ToLower(path.Ext(name))
	return extension == ".heic" || extension == ".heif"
}
