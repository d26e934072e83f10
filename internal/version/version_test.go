package version

import (
	"strings"
	"testing"
)

func TestChoose(t *testing.T) {
	long := "1.2.3-" + strings.Repeat("a", maxLength)
	for _, c := range []struct{ stamped, module, want string }{
		{"1.2.3", "v0.6.0", "1.2.3"},
		{"", "v0.6.0", "0.6.0"},
		{"", "v0.6.1-0.20270110034432-d400ad2a635d+dirty", "0.6.1-0.20270110034432-d400ad2a635d+dirty"},
		{"", "(devel)", unreleased},
		{"", "", unreleased},
		{"", "v" + long, long[:maxLength]},
	} {
		if got := choose(c.stamped, c.module); got != c.want {
			t.Errorf("choose(%q, %q) = %q, want %q", c.stamped, c.module, got, c.want)
		}
	}
}

func TestUnknownBuildIsNoRelease(t *testing.T) {
	if got := choose("", ""); !strings.HasSuffix(got, "-dev") {
		t.Errorf("a build without a version calls itself %q", got)
	}
}
