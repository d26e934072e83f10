// Package desktop embeds the files that a package installs for the desktop, for people who have only the program.
package desktop

import (
	"embed"
	"io/fs"
)

//go:embed share
var files embed.FS

// Share returns the files, with paths relative to a data directory such as /usr/share.
func Share() fs.FS {
	share, _ := fs.Sub(files, "share") // It fails only for an invalid name.
	return share
}
