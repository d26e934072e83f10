package chunks

import (
	"fmt"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// A PackDir is a directory that holds packs, with a measurement of its filesystem. Sizes are in bytes.
type PackDir struct {
	// Folder is the folder that contains the directory, or zero for Options.Dir.
	Folder id.Folder
	// Packs is the size of the packs in the directory.
	Packs int64
	// Free and Total describe the filesystem. Both are 0 if it cannot be measured.
	Free, Total int64
}

// SameDisk reports whether two directories appear to be on one filesystem.
func (d PackDir) SameDisk(other PackDir) bool {
	difference := max(d.Free-other.Free, other.Free-d.Free)
	return d.Total == other.Total && difference <= spaceMargin
}

// PackDirs measures Options.Dir, which comes first, and each folder that holds packs.
func (s *Store) PackDirs() ([]PackDir, error) {
	marks, err := s.index.watermarks()
	if err != nil {
		return nil, fmt.Errorf("list packs: %w", err)
	}
	space := s.writer.space
	sizes := map[id.Folder]int64{mainDir: 0}
	for _, m := range marks {
		sizes[space.dirs.link(m.pack).folder] += m.to
	}
	byID := func(a, b id.Folder) int { return slices.Compare(a[:], b[:]) }
	var dirs []PackDir
	for _, f := range slices.SortedFunc(maps.Keys(sizes), byID) {
		dir := PackDir{Folder: f, Packs: sizes[f]}
		if free, total, err := space.diskOf(f); err == nil {
			dir.Free = clampSize(free)
			dir.Total = clampSize(total)
		}
		dirs = append(dirs, dir)
	}
	return dirs, nil
}
