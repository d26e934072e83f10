//go:build !linux && !darwin

package rootdir

import (
	"fmt"
	"runtime"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// examine describes the disk at path.
func examine(path string) (volume, error) {
	f, err := vfs.OpenReal(path)
	if err != nil {
		return volume{}, err
	}
	defer f.Close()
	st, err := f.Lstat("")
	if err != nil {
		return volume{}, examineError(path, err)
	}
	v := volume{mount: fmt.Sprintf("mount %d %d", st.Dev, st.Ino)}
	if runtime.GOOS == "windows" && st.Dev != 0 { // It is the serial number that formatting chooses.
		v.proof = v.mount
		return v, nil
	}
	free, total, err := f.Space()
	if err != nil {
		return volume{}, examineError(path, err)
	}
	v.proof = fmt.Sprintf("%s %d %d %d", v.mount, total, free, st.MTime.UnixNano())
	return v, nil
}
