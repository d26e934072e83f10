package thumbnail

import (
	"path"
	"slices"
	"strings"
)

var imageTypes = map[string]string{
	".png": "image/png", ".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".gif": "image/gif",
	".webp": "image/webp", ".avif": "image/avif", ".bmp": "image/bmp",
}

// ImageType returns the media type for a file name if it is that of an image that browsers show and
// that cannot contain script, and otherwise "". SVG is not such a format.
func ImageType(name string) string { return imageTypes[strings.ToLower(path.Ext(name))] }

// The names of files that cameras and phones make, apart from those in imageTypes.
var (
	heifExtensions  = []string{".heic", ".heif", ".hif"}
	rawExtensions   = []string{".dng", ".cr2", ".cr3", ".nef", ".nrw", ".arw", ".raf", ".orf", ".rw2", ".pef", ".srw"}
	videoExtensions = []string{".mp4", ".m4v", ".mov", ".3gp", ".webm", ".mkv", ".avi", ".m2ts"}
)

// IsPhoto reports whether a file name is that of an image that belongs in a grid of photos. Browsers show only those
// that have an ImageType.
func IsPhoto(name string) bool {
	return ImageType(name) != "" || hasExtension(name, heifExtensions) || hasExtension(name, rawExtensions)
}

// IsVideo reports whether a file name is that of a video.
func IsVideo(name string) bool { return hasExtension(name, videoExtensions) }

// IsMedia reports whether a file name is that of a photo or a video. Only those can have a thumbnail.
func IsMedia(name string) bool { return IsPhoto(name) || IsVideo(name) }

func hasExtension(name string, extensions []string) bool {
	return slices.Contains(extensions, strings.ToLower(path.Ext(name)))
}
