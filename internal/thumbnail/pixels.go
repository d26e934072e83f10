package thumbnail

import (
	"errors"
	"image"
	"math"
	"regexp"
	"strconv"
)

// ppmHeader matches the header of a binary PPM or PGM image, as vips and ffmpeg write it.
var ppmHeader = regexp.MustCompile(`^P([56])\n(?:#.*\n)*(\d{1,5}) (\d{1,5})\n(255|65535)\n`)

const maxPPMHeader = 256

// maxPPMBytes returns the size of the largest image that parsePPM accepts.
func maxPPMBytes(size Size) int { return maxPPMHeader + 6*int(size)*int(size) }

// parsePPM reads the pixels that a program has written. It refuses an image that does not fit within size.
func parsePPM(data []byte, size Size) (*image.RGBA, error) {
	header := ppmHeader.FindStringSubmatch(string(data[:min(len(data), maxPPMHeader)]))
	if header == nil {
		return nil, errors.New("the decoder has returned no image")
	}
	width, _ := strconv.Atoi(header[2]) // The pattern has checked both numbers.
	height, _ := strconv.Atoi(header[3])
	if min(width, height) < 1 || max(width, height) > int(size) {
		return nil, errors.New("the decoder has returned an image of the wrong size")
	}
	sampleBytes := 1
	if header[4] == "65535" {
		sampleBytes = 2 // The first is the more significant.
	}
	colorStep := 0 // from one color of a pixel to the next
	if header[1] == "6" {
		colorStep = sampleBytes
	}
	pixelBytes := sampleBytes + 2*colorStep
	samples := data[len(header[0]):]
	if len(samples) < width*height*pixelBytes {
		return nil, errors.New("the decoder has returned a part of an image")
	}
	picture := image.NewRGBA(image.Rect(0, 0, width, height))
	for i := range width * height {
		from := samples[i*pixelBytes:]
		to := picture.Pix[4*i:]
		to[0] = from[0]
		to[1] = from[colorStep]
		to[2] = from[2*colorStep]
		to[3] = 0xff
	}
	return picture, nil
}

// hdrCurves turn a signal between 0 and 1 into light, in which 1 is the white of paper. The keys are ffmpeg's names.
// See ITU-R BT.2100 for the curves, and BT.2408 for the level of white.
var hdrCurves = map[string]func(signal float64) float64{
	"smpte2084": func(signal float64) float64 { // PQ
		const m1, m2, c1, c2, c3, white = 0.1593017578125, 78.84375, 0.8359375, 18.8515625, 18.6875, 0.0203
		power := math.Pow(signal, 1/m2)
		return math.Pow(max(power-c1, 0)/(c2-c3*power), 1/m1) / white
	},
	"arib-std-b67": func(signal float64) float64 { // HLG
		const a, b, c, gamma, white = 0.17883277, 0.28466892, 0.55991073, 1.2, 0.265
		scene := signal * signal / 3
		if signal > 0.5 {
			scene = (math.Exp((signal-c)/a) + b) / 12
		}
		return math.Pow(scene/white, gamma)
	},
}

// toneMap turns an HDR frame into one for an ordinary screen, on which it would otherwise look gray.
func toneMap(picture *image.RGBA, curve func(float64) float64) {
	const knee, gamma = 0.5, 2.2
	// From the primary colors of BT.2020 to those of sRGB. See ITU-R BT.2407.
	matrix := [3][3]float64{{1.6605, -0.5876, -0.0728}, {-0.1246, 1.1329, -0.0083}, {-0.0182, -0.1006, 1.1187}}
	var lightOf [256]float64
	for signal := range lightOf {
		lightOf[signal] = curve(float64(signal) / 255)
	}
	for pixel := picture.Pix; len(pixel) > 0; pixel = pixel[4:] {
		red, green, blue := lightOf[pixel[0]], lightOf[pixel[1]], lightOf[pixel[2]]
		for i, row := range matrix {
			light := max(row[0]*red+row[1]*green+row[2]*blue, 0)
			if light > knee { // Squeeze all highlights into the remaining range.
				light = 1 - knee*knee/light
			}
			pixel[i] = uint8(255 * math.Pow(light, 1/gamma))
		}
	}
}
