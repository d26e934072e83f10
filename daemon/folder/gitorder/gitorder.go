// Package gitorder classifies the paths of git repositories, so that objects sync before the files
// that name them.
package gitorder

import (
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Classify returns the git directory that contains p, or "" if there is none. isObject is true for a
// loose object or a pack, including those of submodules.
func Classify(p id.Path) (repository id.Path, isObject bool) {
	before, inside, ok := strings.Cut(string(p), ".git/")
	if !ok {
		return "", false
	}
	dir := id.Path(inside).Dir()
	return p[:len(before)+len(".git")], dir.Dir().Base() == "objects" && (len(dir.Base()) == 2 || dir.Base() == "pack")
}
