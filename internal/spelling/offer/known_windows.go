package offer

import (
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"
)

var knownFolders = map[string]*windows.KNOWNFOLDERID{
	"desktop":   windows.FOLDERID_Desktop,
	"documents": windows.FOLDERID_Documents,
	"downloads": windows.FOLDERID_Downloads,
	"music":     windows.FOLDERID_Music,
	"pictures":  windows.FOLDERID_Pictures,
	"videos":    windows.FOLDERID_Videos,
}

// Known returns the paths of Documents, Pictures and the like, which OneDrive or the user may have moved out of the
// home directory. The keys are in lower case. Each path is listed under its English name, and under its own, because
// OneDrive translates that. Known is safe for concurrent use.
func Known() map[string]string {
	paths := make(map[string]string)
	for name, folder := range knownFolders {
		// Verifying that the directory exists could hang if it is on the network.
		path, err := windows.KnownFolderPath(folder, windows.KF_FLAG_DONT_VERIFY)
		if err != nil {
			continue
		}
		paths[name] = path
		own := strings.ToLower(filepath.Base(path))
		if knownFolders[own] == nil {
			paths[own] = path
		}
	}
	return paths
}
