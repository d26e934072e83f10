package plain

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
)

var suffix = regexp.MustCompile(`(?s)^(.+) \(conflict \S+ r\d+\)( \d+)?$`)

func stem(s string) string {
	for m := suffix.FindStringSubmatch(s); m != nil; m = suffix.FindStringSubmatch(s) {
		s = m[1]
	}
	return s
}

// isCopy reports whether p has the name of a conflict copy.
func isCopy(p id.Path) bool {
	name := p.Base()
	return suffix.MatchString(name) || suffix.MatchString(name[:max(strings.LastIndexByte(name, '.'), 0)])
}

// beside is the name for what loses against what is at p: "stem (conflict NODE rREV).ext", then with
// " 2" and so on. Names are of the original, and never nest.
func (c *commit) beside(p id.Path, dir bool) id.Path {
	name, ext := stem(p.Base()), ""
	if i := strings.LastIndexByte(name, '.'); !dir && i > 0 && i < len(name)-1 && len(name)-i <= 32 {
		name, ext = stem(name[:i]), name[i:]
	}
	for n := 1; ; n++ {
		mark := fmt.Sprintf(" (conflict %s r%d)", c.name, c.rev)
		if n > 1 {
			mark += fmt.Sprintf(" %d", n)
		}
		room := id.MaxComponent - len(mark) - len(ext)
		cut := name
		if len(cut) > room {
			cut = strings.ToValidUTF8(cut[:room], "")
		}
		if q := p.Dir().Join(cut + mark + ext); !c.now(q).live() {
			return q
		}
	}
}
