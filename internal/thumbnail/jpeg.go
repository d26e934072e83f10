package thumbnail

import (
	"bytes"
	"encoding/binary"
	"io"
	"iter"
)

// JPEG markers.
const (
	markerBaseline    = 0xc0
	markerExtended    = 0xc1
	markerProgressive = 0xc2
	markerHuffman     = 0xc4
	markerReset0      = 0xd0
	markerReset7      = 0xd7
	markerEnd         = 0xd9
	markerScan        = 0xda
	markerQuantize    = 0xdb
	markerRestart     = 0xdd
	markerApp0        = 0xe0
	markerEXIF        = 0xe1
	markerAdobe       = 0xee
	markerApp15       = 0xef
	markerComment     = 0xfe
)

// jpegHeader holds what package image/jpeg does not report.
type jpegHeader struct {
	baseline    bool   // whether the image is certainly not progressive
	subsampled  bool   // whether it is baseline, with one sample of color for four pixels
	orientation uint16 // as in EXIF, or 0
}

// scanJPEG reads the segments before the frame. It stops at anything unusual, so that a crafted
// file cannot show one kind of frame to this function and another to the decoder.
func scanJPEG(data []byte) (header jpegHeader) {
	rest, ok := bytes.CutPrefix(data, []byte{0xff, 0xd8})
	hasEXIF := false
	for ok && len(rest) >= 4 && rest[0] == 0xff {
		marker := rest[1]
		end := 2 + int(binary.BigEndian.Uint16(rest[2:]))
		if end < 4 || end > len(rest) {
			break
		}
		switch marker {
		case markerBaseline, markerExtended:
			header.baseline = true
			header.subsampled = isSubsampled(rest[4:end])
			return header
		case markerEXIF:
			if exif, isEXIF := bytes.CutPrefix(rest[4:end], []byte("Exif\x00\x00")); isEXIF && !hasEXIF {
				hasEXIF = true // A crafted file has thousands.
				header.orientation = orientationOf(exif)
			}
		case markerHuffman, markerQuantize, markerRestart, markerComment:
		default:
			if marker < markerApp0 || marker > markerApp15 {
				return header
			}
		}
		rest = rest[end:]
	}
	return header
}

// isSubsampled reports whether a frame has three components in the ratio 4:2:0, as most photos do.
func isSubsampled(frame []byte) bool {
	const size, luma, blue, red = 15, 7, 10, 13 // the last three are the offsets of the sampling factors
	return len(frame) == size && frame[luma] == 0x22 && frame[blue] == 0x11 && frame[red] == 0x11
}

// segments yields the marker and the data of each segment that a decoder can reach. Like package image/jpeg,
// it skips segments by their length, and whatever is between them.
func segments(data []byte) iter.Seq2[byte, []byte] {
	return func(yield func(byte, []byte) bool) {
		rest := bytes.TrimPrefix(data, []byte{0xff, 0xd8})
		for {
			_, rest, _ = bytes.Cut(rest, []byte{0xff})
			if len(rest) < 3 || rest[0] == markerEnd {
				return
			}
			marker := rest[0]
			isReset := marker >= markerReset0 && marker <= markerReset7
			if marker == 0 || marker == 0xff || isReset { // These start no segment.
				continue
			}
			end := min(1+int(binary.BigEndian.Uint16(rest[1:])), len(rest))
			if !yield(marker, rest[min(3, end):end]) {
				return
			}
			rest = rest[end:]
		}
	}
}

func countScans(data []byte) (scans int) {
	for marker := range segments(data) {
		if marker == markerScan {
			scans++
		}
	}
	return scans
}

// mayBeRGB reports whether the decoder may take three components for RGB, and so make a converted copy.
// image.DecodeConfig cannot tell, because the decoder also obeys the segments after the scans.
func mayBeRGB(data []byte) bool {
	const transformOffset, firstComponentOffset = 11, 6
	for marker, body := range segments(data) {
		switch marker {
		case markerAdobe: // Photoshop's usual transform is 1, for YCbCr.
			if len(body) > transformOffset && bytes.HasPrefix(body, []byte("Adobe")) && body[transformOffset] == 0 {
				return true
			}
		case markerBaseline, markerExtended, markerProgressive:
			if len(body) > firstComponentOffset && body[firstComponentOffset] == 'R' {
				return true
			}
		}
	}
	return false
}

// maxScans limits the passes over all pixels, each of which can take only a few bytes of the file.
func (h jpegHeader) maxScans() int {
	if h.baseline {
		return 4 // one for each component
	}
	return 32 // libjpeg writes 10, or 18 for CMYK
}

// orientationOf returns the orientation in the first directory of EXIF data, or 0.
func orientationOf(exif []byte) uint16 {
	file := io.NewSectionReader(bytes.NewReader(exif), 0, int64(len(exif)))
	return uint16(newTIFF(file).firstDirectory()[tagOrientation].value)
}
