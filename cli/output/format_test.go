package output

import (
	"testing"

	"github.com/dustin/go-humanize"
)

func TestLimitIsShownAsItWasTyped(t *testing.T) {
	for _, typed := range []string{"500 B", "100 kB", "320 MB", "256 GB", "15.5 GB", "1 TB", "1 KiB", "1000 MiB", "1.1 GiB", "500 GiB"} {
		n, err := humanize.ParseBytes(typed)
		if got := Limit(int64(n)); err != nil || got != typed {
			t.Errorf("%s is shown as %s: %v", typed, got, err)
		}
	}
	if got := SizeOfLimit(320e6, 320e6); got != "320 MB of 320 MB" {
		t.Errorf("a full folder has %s", got)
	}
}
