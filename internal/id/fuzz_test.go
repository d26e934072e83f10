package id

import (
	"path"
	"strings"
	"testing"
)

// FuzzPath checks that accepted paths are canonical, inside the root and not reserved.
func FuzzPath(f *testing.F) {
	for _, s := range []string{"a/b", "", "/a", "..", "a/../b", "a//b", "./a", "a\x00", ".LOCKSTEP/x", "\xff", strings.Repeat("a/", 2048)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		p, err := ParsePath(s)
		if err != nil {
			return
		}
		if c := path.Join("/root", s); c != "/root/"+s || len(s) > MaxPath || strings.Contains(s, "\x00") {
			t.Errorf("%q is %q", s, c)
		}
		if IsReserved(p.First()) || p.Dir() != "" && p.Dir().Check() != nil || p.Dir().Join(p.Base()) != p {
			t.Errorf("%q: first %q, parent %q", s, p.First(), p.Dir())
		}
	})
}

// FuzzText checks that each ID has exactly one text form.
func FuzzText(f *testing.F) {
	f.Add(strings.Repeat("0", 64))
	f.Add(strings.Repeat("aF", 16))
	f.Fuzz(func(t *testing.T, s string) {
		if d, err := ParseDigest(s); err == nil && d.String() != s {
			t.Errorf("digest %q is %q", s, d)
		}
		if n, err := ParseNode(s); err == nil && n.String() != s {
			t.Errorf("node %q is %q", s, n)
		}
		if d, err := ParseFolder(s); err == nil && d.String() != s {
			t.Errorf("folder %q is %q", s, d)
		}
		if c, err := ParseCluster(s); err == nil && c.String() != s {
			t.Errorf("cluster %q is %q", s, c)
		}
	})
}
