package gitrepo

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// savedRefs is where the refs that lost a conflict are kept.
const savedRefs = "refs/lockstep"

// refs maps a name to an object in hexadecimal, or to "ref: NAME". Besides the names in refs/, it has
// the HEAD of each work tree, and "stash-N" for stash@{N} from 1 on.
type refs map[id.Path]string

var (
	looseRef = regexp.MustCompile(`^(refs/.+|(worktrees/[^/]+/)?HEAD)$`)
	// invalidRef matches what git-check-ref-format(1) forbids.
	invalidRef = regexp.MustCompile(`[\x00-\x20\x7f~^:?*\[\\]|\.\.|@\{|/\.|\.lock(/|$)|\.$`)
)

// readRefs reads the refs of the Git directory dir.
func readRefs(t tree, dir id.Path, read func(entry.Version) ([]byte, error)) (refs, error) {
	packed, err := read(t[dir.Join("packed-refs")])
	if err != nil {
		return nil, err
	}
	stashes, err := read(t[dir.Join("logs/refs/stash")])
	if err != nil {
		return nil, err
	}
	out := parseRefs(packed, stashes)
	for p, x := range t {
		if name, ok := strings.CutPrefix(string(p), string(dir)+"/"); ok && x.Kind == entry.File && looseRef.MatchString(name) {
			text, err := read(x)
			if err != nil {
				return nil, err
			}
			out[id.Path(name)] = strings.TrimSpace(string(text))
		}
	}
	return out, nil
}

// parseRefs parses packed-refs and the reflog of the stash. It skips malformed lines.
func parseRefs(packed, stashes []byte) refs {
	out := refs{}
	for line := range strings.Lines(string(packed)) {
		if value, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " "); strings.HasPrefix(name, "refs/") && id.Path(name).Check() == nil {
			out[id.Path(name)] = value
		}
	}
	lines := slices.Collect(strings.Lines(string(stashes)))
	for n := 1; n < len(lines); n++ {
		if fields := strings.Fields(lines[len(lines)-1-n]); len(fields) > 1 {
			out[id.Path(fmt.Sprint("stash-", n))] = fields[1]
		}
	}
	return out
}

// resolve returns the object of a ref that may be symbolic.
func (r refs) resolve(name id.Path) string {
	if target, ok := strings.CutPrefix(r[name], "ref: "); ok {
		name = id.Path(target)
	}
	return r[name]
}

// clashes reports whether name is a directory of another ref, or the reverse.
func (r refs) clashes(name id.Path) bool {
	for other := range r {
		if other.Below(name) || name.Below(other) {
			return true
		}
	}
	return false
}

// merged returns the value of a ref after a three-way merge, or "" if it is deleted or in conflict.
func merged(base, ours, theirs string) string {
	switch {
	case ours == base:
		return theirs
	case theirs == base || theirs == ours || theirs == "":
		return ours
	case ours == "":
		return theirs
	}
	return ""
}
