package thumbnail

import (
	"encoding/binary"
	"io"
	"time"
)

const (
	// frameBytes holds the first frame of any camera, with the sound before it.
	frameBytes = 6 << 20
	// edgeBytes at each end of a video hold its header, and what tells its length.
	edgeBytes = 256 << 10
	// maxTopBoxes is more than a video has, unless it consists of fragments. Then the first is enough.
	maxTopBoxes = 12
)

// videoDate returns the date of an MP4 or QuickTime file in a form that parseDate takes, or "".
func videoDate(file *io.SectionReader) string {
	const secondsFrom1904To1970 = 2_082_844_800
	index := findBox(file, span{0, file.Size()}, "moov")
	header := findBox(file, index, "mvhd").of(file)
	seconds := uint32At(header, 4)
	if version := bytesAt(header, 0, 1)[0]; version == 1 {
		seconds = int64At(header, 4)
	}
	// An iPhone resets the date in the header whenever it exports a video. Its own date keeps the clock's reading, as EXIF does.
	if taken, err := time.Parse("2006-01-02T15:04:05", appleDate(file, index)); err == nil && taken.Year() > 1970 {
		return taken.Format(exifLayout)
	}
	taken := time.Unix(seconds-secondsFrom1904To1970, 0).UTC()
	if taken.Year() <= 1970 { // The clock was not set.
		return ""
	}
	return taken.Format(time.RFC3339)
}

// appleDate returns the creation date in QuickTime's metadata, without its zone.
func appleDate(file *io.SectionReader, index span) string {
	const (
		key        = "com.apple.quicktime.creationdate"
		keysHeader = 8 // the version and the count
		dataHeader = 8 // the type and the language
	)
	metadata := findBox(file, index, "meta")
	if metadata.length == 0 {
		metadata = findBox(file, index, "udta", "meta")
	}
	if uint32At(metadata.of(file), 0) == 0 { // In MP4, unlike QuickTime, a version comes first.
		metadata = metadata.skip(4)
	}
	var number uint32
	for _, name := range boxes(file, findBox(file, metadata, "keys").skip(keysHeader)) {
		number++
		if name.length == int64(len(key)) && string(bytesAt(file, name.offset, name.length)) == key {
			item := string(binary.BigEndian.AppendUint32(nil, number))
			value := findBox(file, metadata, "ilst", item, "data").skip(dataHeader)
			return string(bytesAt(value.of(file), 0, int64(len(exifLayout))))
		}
	}
	return ""
}

// videoParts returns the parts of a video that ffmpeg needs for the first frame. They may overlap, or pass the file's end.
func videoParts(file *io.SectionReader, kind format) []span {
	const longestHeader = 16
	parts := []span{{0, edgeBytes}, {max(file.Size()-edgeBytes, 0), edgeBytes}}
	if kind != formatMP4 {
		return append(parts, span{0, frameBytes})
	}
	var firstFrame int64
	count := 0
	for name, body := range boxes(file, span{0, file.Size()}) {
		parts = append(parts, span{max(body.offset-longestHeader, 0), longestHeader})
		if name == "moov" {
			parts = append(parts, body)
			firstFrame = firstFrameOf(file, body)
			break
		}
		count++
		if count == maxTopBoxes {
			break
		}
	}
	return append(parts, span{firstFrame, frameBytes})
}

// firstFrameOf returns the offset at which the first track with pictures starts, or 0.
func firstFrameOf(file *io.SectionReader, index span) int64 {
	const tableHeader = 8 // the version and the count
	for name, track := range boxes(file, index) {
		if name != "trak" {
			continue
		}
		media := findBox(file, track, "mdia", "minf")
		if findBox(file, media, "vmhd").length == 0 {
			continue
		}
		if offsets := findBox(file, media, "stbl", "stco"); offsets.length > 0 {
			return uint32At(offsets.of(file), tableHeader)
		}
		return max(int64At(findBox(file, media, "stbl", "co64").of(file), tableHeader), 0)
	}
	return 0
}
