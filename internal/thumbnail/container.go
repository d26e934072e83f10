package thumbnail

import (
	"bytes"
	"encoding/binary"
	"io"
	"iter"
)

// A format is a kind of file. Its content decides that, and never its name, because results are remembered by content.
type format int

const (
	formatOther format = iota // BMP, or unknown
	formatJPEG
	formatPNG
	formatGIF
	formatWebP
	formatHEIF // HEIC and AVIF
	formatTIFF // most RAW files
	formatRAF  // Fujifilm's RAW files
	formatCR3  // Canon's RAW files since 2018
	formatMP4  // also QuickTime and 3GP
	formatMKV  // also WebM
	formatAVI
	formatM2TS // from camcorders
)

func formatOf(file io.ReaderAt) format {
	const m2tsPacket = 192
	start := make([]byte, 2*m2tsPacket)
	_, _ = file.ReadAt(start, 0) // What cannot be read stays zero.
	has := func(offset int, signatures ...string) bool {
		for _, signature := range signatures {
			if bytes.HasPrefix(start[offset:], []byte(signature)) {
				return true
			}
		}
		return false
	}
	switch {
	case has(0, "\xff\xd8"):
		return formatJPEG
	case has(0, "\x89PNG\r\n\x1a\n"):
		return formatPNG
	case has(0, "GIF8"):
		return formatGIF
	case has(0, "RIFF") && has(8, "WEBP"):
		return formatWebP
	case has(0, "RIFF") && has(8, "AVI "):
		return formatAVI
	case has(0, "II*\x00", "MM\x00*", "IIRO", "IIRS", "MMOR", "IIU\x00"): // Olympus and Panasonic have their own.
		return formatTIFF
	case has(0, "FUJIFILMCCD-RAW"):
		return formatRAF
	case has(0, "\x1a\x45\xdf\xa3"):
		return formatMKV
	case has(4, "ftypcrx "):
		return formatCR3
	// The zeros keep a file from also having the signature of another format, for which vips would choose another loader.
	case has(0, "\x00\x00") && has(4, "ftyphei", "ftyphev", "ftypmif", "ftypmsf", "ftypavi"):
		return formatHEIF
	case has(4, "ftyp", "moov", "mdat", "wide", "free", "skip"):
		return formatMP4
	case has(4, "G") && has(4+m2tsPacket, "G"):
		return formatM2TS
	default:
		return formatOther
	}
}

// hasColorProfile reports whether a JPEG, PNG, WebP or HEIF file seems to have an ICC profile, which precedes its pixels.
func hasColorProfile(file io.ReaderAt) bool {
	start := bytesAt(file, 0, searchBytes)
	for _, mark := range []string{"ICC_PROFILE\x00", "iCCP", "ICCP", "colrprof", "colrrICC"} {
		if bytes.Contains(start, []byte(mark)) {
			return true
		}
	}
	return false
}

// A span is a range of a file.
type span struct{ offset, length int64 }

func (s span) of(file *io.SectionReader) *io.SectionReader {
	return io.NewSectionReader(file, s.offset, s.length)
}

// skip returns the span without its first n bytes.
func (s span) skip(n int64) span { return span{s.offset + n, max(s.length-n, 0)} }

// bytesAt returns length bytes of a file. Those that cannot be read are zero, which ends every parser here.
func bytesAt(file io.ReaderAt, offset, length int64) []byte {
	data := make([]byte, length)
	_, _ = file.ReadAt(data, offset)
	return data
}

func uint32At(file io.ReaderAt, offset int64) int64 {
	return int64(binary.BigEndian.Uint32(bytesAt(file, offset, 4)))
}

// int64At returns a negative number for one that is too large.
func int64At(file io.ReaderAt, offset int64) int64 {
	return int64(binary.BigEndian.Uint64(bytesAt(file, offset, 8)))
}

// boxes yields the type and the body of each box in a part of an MP4 or CR3 file. See ISO/IEC 14496-12, section 4.2.
func boxes(file io.ReaderAt, rest span) iter.Seq2[string, span] {
	const toTheEnd, sizeFollows = 0, 1
	return func(yield func(string, span) bool) {
		for rest.length >= 8 {
			size := uint32At(file, rest.offset)
			header := int64(8)
			switch size {
			case toTheEnd:
				size = rest.length
			case sizeFollows:
				size = int64At(file, rest.offset+header)
				header += 8
			}
			kind := string(bytesAt(file, rest.offset+4, 4))
			if size < header || !yield(kind, span{rest.offset, min(size, rest.length)}.skip(header)) {
				return
			}
			rest = rest.skip(min(size, rest.length))
		}
	}
}

// findBox follows a path of types, and returns the body of the last box. That is empty if there is none.
func findBox(file io.ReaderAt, within span, path ...string) span {
	if len(path) == 0 {
		return within
	}
	for kind, body := range boxes(file, within) {
		if kind == path[0] {
			return findBox(file, body, path[1:]...)
		}
	}
	return span{}
}
