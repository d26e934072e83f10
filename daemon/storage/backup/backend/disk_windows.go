package backend

import (
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"
)

// detachedErrors come from a drive whose medium or device has gone.
var detachedErrors = []error{windows.ERROR_NOT_READY, windows.ERROR_DEV_NOT_EXIST, windows.ERROR_DEVICE_NOT_CONNECTED}

// errBadSector comes from a part of a disk that cannot be read.
const errBadSector = windows.ERROR_CRC

// SameDisk reports whether two absolute paths are on one drive.
func SameDisk(a, b string) bool {
	return strings.EqualFold(filepath.VolumeName(a), filepath.VolumeName(b))
}
