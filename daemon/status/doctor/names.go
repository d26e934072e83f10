package doctor

import (
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// Clashes finds sibling names that are equal after case folding and NFC normalization. It
// returns at most limit groups, and more reports whether there are others.
//
// walk must call its argument with every path in the folder, including directories. It may be
// called twice: to save memory, the first pass stores only a hash of each path.
func Clashes(walk func(func(path string) error) error, limit int) (list []Clash, more bool, err error) {
	f := nameFolder{fold: cases.Fold(), seed: maphash.MakeSeed()}
	seen, twice := make(map[uint64]struct{}), make(map[uint64]struct{})
	err = walk(func(p string) error {
		h := maphash.String(f.seed, f.key(p))
		if _, ok := seen[h]; ok {
			twice[h] = struct{}{}
		}
		seen[h] = struct{}{}
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	if len(twice) == 0 {
		return nil, false, nil
	}
	groups := make(map[string][]string)
	err = walk(func(p string) error {
		key := f.key(p)
		if _, ok := twice[maphash.String(f.seed, key)]; !ok {
			return nil
		}
		if _, ok := groups[key]; !ok && len(groups) == limit {
			more = true
			return nil
		}
		groups[key] = append(groups[key], strings.Clone(p))
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	for _, key := range slices.Sorted(maps.Keys(groups)) {
		if g := groups[key]; len(g) > 1 { // a group of one is a hash collision
			list = append(list, Clash{Paths: g, Unicode: !caseOnly(g)})
		}
	}
	return list, more, nil
}

// nameFolder maps clashing names to the same key.
type nameFolder struct {
	fold cases.Caser
	seed maphash.Seed
}

// key folds only the last element of p, so that a clash between directories is not reported
// again for their contents.
func (f nameFolder) key(p string) string {
	dir, name := "", p
	if i := strings.LastIndexByte(p, '/'); i >= 0 {
		dir, name = p[:i+1], p[i+1:]
	}
	if ascii(name) {
		return dir + strings.ToLower(name)
	}
	if !utf8.ValidString(name) {
		return p // filesystems that fold names reject invalid UTF-8, so it cannot clash
	}
	return dir + norm.NFC.String(f.fold.String(norm.NFC.String(name)))
}

func ascii(s string) bool {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

func caseOnly(paths []string) bool {
	for _, p := range paths[1:] {
		if !strings.EqualFold(p, paths[0]) {
			return false
		}
	}
	return true
}
