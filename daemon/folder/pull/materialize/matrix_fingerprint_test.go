package materialize

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// fingerprint encodes everything about k that recovery, user actions and checks can observe.
// Random names and inode numbers are replaced by their order of appearance, and timestamps by
// their rank. Images with equal fingerprints therefore behave identically.
func (k killImage) fingerprint(t testing.TB) string {
	l := fingerprinter{inodes: map[uint64]int{}, names: map[string]int{}}
	fsys := k.mem.Root()
	walk(t, fsys, "", func(p id.Path, st vfs.Stat) {
		l.path(p)
		l.stat(st)
		switch st.Kind {
		case vfs.Symlink:
			target, err := fsys.Readlink(p)
			l.printf("%q %v", target, err)
		case vfs.File:
			l.content(content(t, fsys, p))
		}
	})
	for _, m := range k.marks {
		l.printf("%q %o %d", m.text, m.mode, index(l.inodes, m.ino))
	}
	l.printf("%d texts", k.texts)
	l.appendTimes()
	return string(l.b)
}

// fingerprinter accumulates a fingerprint.
type fingerprinter struct {
	b      []byte
	inodes map[uint64]int
	names  map[string]int // random name components
	times  []int64        // timestamps in order of appearance
}

func (l *fingerprinter) printf(format string, a ...any) {
	l.b = fmt.Appendf(append(l.b, '\n'), format, a...)
}

// index numbers distinct values in order of first appearance and returns the number of v.
func index[T comparable](all map[T]int, v T) int {
	if _, ok := all[v]; !ok {
		all[v] = len(all)
	}
	return all[v]
}

var randomPart = regexp.MustCompile(`\b[0-9a-f]{16}\b`) // see randomName

func (l *fingerprinter) path(p id.Path) {
	text := string(p)
	if p.Within(reserved) {
		text = randomPart.ReplaceAllStringFunc(text, func(s string) string { return fmt.Sprintf("<%d>", index(l.names, s)) })
	}
	l.printf("%q", text)
}

func (l *fingerprinter) stat(st vfs.Stat) {
	for _, n := range []uint64{uint64(st.Kind), uint64(st.Mode), uint64(st.Size), uint64(index(l.inodes, st.Ino)), uint64(st.Nlink)} {
		l.b = binary.AppendUvarint(l.b, n)
	}
	if st.Kind != vfs.Dir { // vfs.Stat.Same ignores the timestamps of directories.
		l.times = append(l.times, st.MTime.UnixNano(), st.CTime)
	}
}

// content adds the hash of a file, or the normalized records if it is an intent log.
func (l *fingerprinter) content(text string) {
	list, err := decodeIntents([]byte(text))
	if err != nil {
		l.printf("%v", id.Sum([]byte(text)))
		return
	}
	for _, in := range list {
		l.printf("%v %+v %+v %v", in.op, in.was, in.wasVer, in.content)
		for _, p := range []id.Path{in.path, in.stage, in.kept} {
			l.path(p)
		}
		l.stat(in.expect)
		l.stat(in.new)
	}
}

// appendTimes adds the rank of each timestamp. Fixed mtimes, which do not come from the
// simulated clock, are added by value.
func (l *fingerprinter) appendTimes() {
	order := slices.Compact(slices.Sorted(slices.Values(l.times)))
	for _, at := range l.times {
		i, _ := slices.BinarySearch(order, at)
		if at < 1e18 {
			i = -int(at) - 1
		}
		l.b = binary.AppendVarint(l.b, int64(i))
	}
}
