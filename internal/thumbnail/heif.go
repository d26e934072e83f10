package thumbnail

import (
	"bytes"
	"encoding/binary"
	"io"
)

// sharedMetadataLinks returns the offset of the type of each "cdsc" box that attaches metadata to several images of a
// HEIF file. Recent iPhones attach their EXIF data to both the photo and its HDR version. Older versions of libheif,
// such as Debian 12's, refuse the whole file for that. See ISO/IEC 14496-12, section 8.11.12.
func sharedMetadataLinks(file io.ReaderAt) []int64 {
	const versionAndFlags, typeBytes = 4, 4
	start := bytes.NewReader(bytesAt(file, 0, searchBytes)) // This bounds the work for a crafted file.
	meta := findBox(start, span{0, searchBytes}, "meta")
	references := findBox(start, meta.skip(versionAndFlags), "iref")
	idBytes := int64(2)
	if version := bytesAt(start, references.offset, 1)[0]; version > 0 {
		idBytes = 4
	}
	var offsets []int64
	for kind, body := range boxes(start, references.skip(versionAndFlags)) {
		targets := binary.BigEndian.Uint16(bytesAt(start, body.offset+idBytes, 2))
		if kind == "cdsc" && targets > 1 {
			offsets = append(offsets, body.offset-typeBytes)
		}
	}
	return offsets
}

// detachSharedMetadata gives the sharedMetadataLinks in a decoder's copy of a file a type that means nothing.
// A preview does not need that metadata, because HEIF keeps the rotation and the colors elsewhere.
func detachSharedMetadata(input loaded) error {
	for _, offset := range sharedMetadataLinks(input) {
		if _, err := input.WriteAt([]byte("free"), offset); err != nil {
			return err
		}
	}
	return nil
}
