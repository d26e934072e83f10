// Package offer chooses the name of the directory that a folder is offered under on another machine.
package offer

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// Directory returns the first suggestion that is safe to use in a home directory, or else one made from the
// folder's name. The suggestions need not be trusted.
func Directory(name string, suggestions ...string) string {
	if i := slices.IndexFunc(suggestions, isSafe); i >= 0 {
		return suggestions[i]
	}
	if isSafe(name) {
		return name
	}
	return id.MakeName("synced-"+name, "")
}

func isSafe(dir string) bool {
	// Programs run or publish what they find in these, although they are not hidden.
	special := []string{"bin", "node_modules", "public_html", "snap", "AppData"}
	if runtime.GOOS == "darwin" {
		special = append(special, "Library", "Applications")
	}
	isSpecial := slices.ContainsFunc(special, func(s string) bool { return spelling.Same(s, dir) })
	return spelling.IsDirectory(dir) && filepath.IsLocal(dir) && !isSpecial
}

// In is like Directory. But if parent lacks that directory, and has just one that spells the folder's name, it
// returns that one, so that nobody ends up with "documents" beside "Documents".
func In(parent, name, suggestion string) string {
	wanted := Directory(name, suggestion)
	entries, _ := os.ReadDir(parent) // What cannot be listed is not offered.
	var similar []string
	for _, entry := range entries {
		dir := entry.Name()
		if entry.Type().IsRegular() || !isSafe(dir) {
			continue
		}
		if dir == wanted {
			return wanted
		}
		if spelling.Same(dir, wanted) || spelling.StandsFor(dir, name) {
			similar = append(similar, dir)
		}
	}
	if len(similar) == 1 {
		return similar[0]
	}
	return wanted
}

// Path returns where the user's directory called dir is: in home, unless it is one of Known.
func Path(home, dir string) string {
	if path, ok := Known()[strings.ToLower(dir)]; ok {
		return path
	}
	return filepath.Join(home, dir)
}

// Free returns dir, with a number after it if it is taken.
func Free(dir string, isTaken func(string) bool) string {
	free := dir
	for n := 2; isTaken(free); n++ {
		free = fmt.Sprintf("%s %d", dir, n)
	}
	return free
}
