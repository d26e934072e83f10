package gitrepo

import (
	"bytes"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestClassify(t *testing.T) {
	for p, want := range map[id.Path]struct {
		dir      id.Path
		isObject bool
	}{
		".git":                             {},
		"notes.git/plan.txt":               {},
		"a/.git/index":                     {"a/.git", false},
		"a.git/packed-refs":                {"a.git", false},
		"a.git/b/.git/objects/ab/cd":       {"a.git/b/.git", true},
		".git/refs/heads/a.git/HEAD":       {".git", false},
		".git/modules/a/objects/pack/file": {".git", true},
	} {
		if dir, isObject := Classify(p); dir != want.dir || isObject != want.isObject {
			t.Errorf("Classify(%q) = %q, %v, want %v", p, dir, isObject, want)
		}
	}
}

func FuzzFormats(f *testing.F) {
	f.Add([]byte("# pack-refs\n01 refs/heads/main\n^02\n03 refs/../../config\n"))
	f.Add([]byte(`{"Behind":{".git":null},"Saved":{}}`))
	f.Add(append([]byte(indexMagic), bytes.Repeat([]byte{0xff}, 1100)...))
	f.Add(append([]byte("DIRC\x00\x00\x00\x02\x00\x00\x00\x02"), make([]byte, 100)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		withoutStats(data, 20)
		for name := range parseRefs(data, data) {
			if err := name.Check(); err != nil {
				t.Errorf("ref %q: %v", name, err)
			}
		}
		for dir, r := range decodeNote(data).Behind {
			if r == nil {
				t.Errorf("%q has no state", dir)
			}
		}
		isPacked([]packIndex{openIndex(bytes.NewReader(data))}, make([]byte, 20))
	})
}
