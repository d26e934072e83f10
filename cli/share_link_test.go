package cli

import (
	"image"
	"image/draw"
	"strings"
	"testing"

	qr "github.com/piglig/go-qr"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// A scanner that sees light characters on a dark terminal reads the URL.
func TestDrawnQRCodeScans(t *testing.T) {
	const url = "https://files.example.org/link/abcdefghijklmnopqrstuvwxyz/"
	const scale = 8
	lines := strings.Split(strings.TrimSuffix(drawQR(url, false), "\n"), "\n")
	screen := image.NewGray(image.Rect(0, 0, len([]rune(lines[0]))*scale, len(lines)*2*scale))
	light := func(x, y int) {
		draw.Draw(screen, image.Rect(x*scale, y*scale, (x+1)*scale, (y+1)*scale), image.White, image.Point{}, draw.Src)
	}
	for y, line := range lines {
		for x, cell := range []rune(line) {
			if strings.ContainsRune("█▀", cell) {
				light(x, 2*y)
			}
			if strings.ContainsRune("█▄", cell) {
				light(x, 2*y+1)
			}
		}
	}
	if got, err := qr.Decode(screen); got != url {
		t.Errorf("scanned %q, with error %v", got, err)
	}
}

func TestLinkToFileOmitsHiddenNames(t *testing.T) {
	for isFile, want := range map[bool]bool{true: false, false: true} {
		text := explainLink(api.ShareLink{File: isFile}, nil)
		if strings.Contains(text, "stay hidden") != want {
			t.Errorf("file=%v: %s", isFile, text)
		}
	}
}
