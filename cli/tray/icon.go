//go:build linux || windows

package tray

import (
	"embed"
	"fmt"
	"image/png"
)

//go:generate sh -c "for f in icons/*.svg; do rsvg-convert -w 128 -o $DOLLAR{f%svg}png $DOLLAR{f}; done"

//go:embed icons/*.png
var iconFiles embed.FS

// loadIcon returns the icon of a state in the format that this system's tray takes.
func loadIcon(s state) ([]byte, error) {
	file, err := iconFiles.Open("icons/" + string(s) + ".png")
	if err != nil {
		return nil, err
	}
	defer file.Close()
	picture, err := png.Decode(file)
	if err != nil {
		return nil, fmt.Errorf("decode icon %q: %w", s, err)
	}
	return encodeIcon(picture)
}
