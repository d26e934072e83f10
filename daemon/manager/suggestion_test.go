package manager

import (
	"path/filepath"
	"testing"
)

func TestWrittenNameBecomesTheTitle(t *testing.T) {
	t.Parallel()
	root := filepath.Join(userHome(), "Tax stuff")
	for _, c := range []struct{ name, requested, want string }{
		{"mum-s-taxes", "Mum's Taxes", "Mum's Taxes"},
		{"taxes", "taxes", "Tax stuff"},
		{"tax-stuff", "", "Tax stuff"},
	} {
		if got := suggestionFor(c.name, c.requested, root); got != c.want {
			t.Errorf("a folder added as %q is suggested as %q, want %q", c.requested, got, c.want)
		}
	}
}
