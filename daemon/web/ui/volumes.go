package ui

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

type volumeRequest struct {
	Path api.RawPath `json:"path" doc:"A directory, which need not exist. The default is Lockstep's home directory."`
}

type volumeResponse struct {
	Vanishes bool `json:"vanishes" doc:"Whether Lockstep runs in a container, and the directory is on none of its volumes."`
}

func (h handlers) volume(_ context.Context, r volumeRequest) (res volumeResponse, err error) {
	if h.files == "" {
		return res, nil
	}
	path := api.RawPath(h.home)
	if r.Path != "" {
		if path, err = localPath(r.Path); err != nil {
			return res, err
		}
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	res.Vanishes = err == nil && !isOnVolume(string(mounts), existingPart(string(path)))
	return res, nil
}

// existingPart returns the longest beginning of an absolute path that exists, with its symlinks resolved.
func existingPart(path string) string {
	for path != filepath.Dir(path) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			return resolved
		}
		path = filepath.Dir(path)
	}
	return path
}

// likeMountinfo spells a path as the table of mounts does.
var likeMountinfo = strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`)

// isOnVolume reports whether path is on a mount that outlasts a container: neither its root, nor one in memory.
// mounts is in the format of proc_pid_mountinfo(5).
func isOnVolume(mounts, path string) bool {
	const pointField = 4
	path = likeMountinfo.Replace(path) + "/"
	var innermost string
	var lasts bool
	for line := range strings.Lines(mounts) {
		fields := strings.Fields(line)
		typeField := slices.Index(fields, "-") + 1
		if typeField <= pointField || typeField == len(fields) {
			continue
		}
		point := fields[pointField]
		if point != "/" && strings.HasPrefix(path, point+"/") && len(point) >= len(innermost) {
			innermost = point
			lasts = fields[typeField] != "tmpfs"
		}
	}
	return lasts
}
