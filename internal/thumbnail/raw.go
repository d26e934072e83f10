package thumbnail

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"image/jpeg"
	"io"
	"slices"
)

// TIFF tags.
const (
	tagPanasonicJPEG = 0x002e
	tagPhotometric   = 0x0106
	tagStripOffset   = 0x0111
	tagOrientation   = 0x0112
	tagStripLength   = 0x0117
	tagSubdirectory  = 0x014a
	tagJPEGOffset    = 0x0201
	tagJPEGLength    = 0x0202
	tagEXIF          = 0x8769
	tagTaken         = 0x9003
)

const (
	maxDirectories = 16
	maxFields      = 512
	// A JPEG that no directory lists is sought in the first searchBytes, and is taken to end within unlistedBytes.
	searchBytes   = 256 << 10
	unlistedBytes = 4 << 20
	maxUnlisted   = 8
)

// tiff reads the structure that most RAW files have. See TIFF 6.0, section 2.
type tiff struct {
	file  *io.SectionReader
	order binary.ByteOrder
}

// A field has count values. Its value is the only one, or else their offset.
type field struct{ count, value int64 }

func newTIFF(file *io.SectionReader) tiff {
	if bytesAt(file, 0, 1)[0] == 'I' {
		return tiff{file, binary.LittleEndian}
	}
	return tiff{file, binary.BigEndian}
}

func (t tiff) offsetAt(offset int64) int64 { return int64(t.order.Uint32(bytesAt(t.file, offset, 4))) }

func (t tiff) firstDirectory() map[uint16]field {
	fields, _ := t.directory(t.offsetAt(4))
	return fields
}

// directory returns the fields by tag, and the offset of the next directory. An offset of 0 stands for none.
func (t tiff) directory(offset int64) (fields map[uint16]field, next int64) {
	const fieldSize, typeShort = 12, 3
	count := int64(t.order.Uint16(bytesAt(t.file, offset, 2)))
	if offset == 0 || count > maxFields {
		return nil, 0
	}
	fields = map[uint16]field{}
	for data := range slices.Chunk(bytesAt(t.file, offset+2, count*fieldSize), fieldSize) {
		f := field{count: int64(t.order.Uint32(data[4:])), value: int64(t.order.Uint32(data[8:]))}
		if t.order.Uint16(data[2:]) == typeShort {
			f.value = int64(t.order.Uint16(data[8:]))
		}
		fields[t.order.Uint16(data)] = f
	}
	return fields, t.offsetAt(offset + 2 + count*fieldSize)
}

// date returns the text of the date taken, or "".
func (t tiff) date() string {
	fields := t.firstDirectory()
	if exif, ok := fields[tagEXIF]; ok {
		fields, _ = t.directory(exif.value)
	}
	taken, ok := fields[tagTaken]
	if !ok {
		return ""
	}
	return string(bytesAt(t.file, taken.value, int64(len(exifLayout))))
}

// pictures returns the parts of the file that may be a JPEG.
func (t tiff) pictures() (found []span) {
	const rgb, yCbCr = 2, 6 // Other strips hold the sensor's data, or masks.
	queue := []int64{t.offsetAt(4)}
	for i := 0; i < min(len(queue), maxDirectories); i++ {
		fields, next := t.directory(queue[i])
		if next != 0 {
			queue = append(queue, next)
		}
		if below := fields[tagSubdirectory]; below.count == 1 {
			queue = append(queue, below.value)
		} else {
			for j := range min(below.count, maxDirectories) {
				queue = append(queue, t.offsetAt(below.value+4*j))
			}
		}
		found = append(found,
			span{fields[tagJPEGOffset].value, fields[tagJPEGLength].value},
			span{fields[tagPanasonicJPEG].value, fields[tagPanasonicJPEG].count})
		isPicture := slices.Contains([]int64{0, rgb, yCbCr}, fields[tagPhotometric].value) // Canon leaves the tag out.
		if isPicture && fields[tagStripOffset].count == 1 {
			found = append(found, span{fields[tagStripOffset].value, fields[tagStripLength].value})
		}
	}
	return found
}

// unlistedPictures finds the JPEGs that Olympus and Canon list only in structures of their own.
func unlistedPictures(file *io.SectionReader) (found []span) {
	start := bytesAt(file, 0, searchBytes)
	for offset := 0; len(found) < maxUnlisted; offset++ {
		skipped := bytes.Index(start[offset:], []byte("\xff\xd8\xff"))
		if skipped < 0 {
			break
		}
		offset += skipped
		found = append(found, span{int64(offset), unlistedBytes})
	}
	return found
}

// rafPicture returns the JPEG in a RAF file. It has the photo's EXIF data.
func rafPicture(file io.ReaderAt) span { return span{uint32At(file, 84), uint32At(file, 88)} }

// cr3Metadata returns one of the TIFF structures in a CR3 file. CMT1 has the orientation, and CMT2 the date.
func cr3Metadata(file *io.SectionReader, name string) tiff {
	const uuidBytes = 16
	canon := findBox(file, span{0, file.Size()}, "moov", "uuid").skip(uuidBytes)
	return newTIFF(findBox(file, canon, name).of(file))
}

// embeddedJPEG returns the JPEG in a RAW file that best suits size, or an empty span. The orientation is as in EXIF, and is
// 0 if the JPEG has its own.
func embeddedJPEG(file *io.SectionReader, kind format, size Size) (best span, orientation uint16) {
	var listed []span
	switch kind {
	case formatRAF:
		listed = []span{rafPicture(file)}
	case formatCR3:
		orientation = uint16(cr3Metadata(file, "CMT1").firstDirectory()[tagOrientation].value)
	default:
		listed = newTIFF(file).pictures()
		orientation = uint16(newTIFF(file).firstDirectory()[tagOrientation].value)
	}
	best, side := bestPicture(file, listed, size)
	if side < Small {
		best, _ = bestPicture(file, append(listed, unlistedPictures(file)...), size)
	}
	if scanJPEG(bytesAt(best.of(file), 0, 2*blockBytes)).orientation != 0 {
		return best, 0
	}
	return best, orientation
}

// bestPicture returns the smallest JPEG that is large enough, or else the largest, and the pixels of its longer side.
func bestPicture(file *io.SectionReader, candidates []span, size Size) (span, Size) {
	type picture struct {
		span
		side Size
	}
	var pictures []picture
	for _, candidate := range candidates {
		candidate.length = min(candidate.length, file.Size()-candidate.offset)
		if candidate.length <= 0 {
			continue
		}
		// This also rejects the lossless JPEG in which cameras store the sensor's data.
		if config, err := jpeg.DecodeConfig(candidate.of(file)); err == nil {
			pictures = append(pictures, picture{candidate, Size(max(config.Width, config.Height))})
		}
	}
	slices.SortStableFunc(pictures, func(a, b picture) int { return cmp.Compare(a.side, b.side) })
	var best picture
	for _, next := range pictures {
		if best.side < min(size, next.side) {
			best = next
		}
	}
	return best.span, best.side
}
