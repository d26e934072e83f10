package spelling

import "testing"

func TestBaseOfVolume(t *testing.T) {
	for root, want := range map[string]string{
		`D:\`: "Drive D", `d:\`: "Drive D", `D:\Photos`: "Photos", `\\nas\Photos`: "Photos", `\\nas\Photos\`: "Photos",
	} {
		if got := Base(root); got != want {
			t.Errorf("Base(%q) = %q, want %q", root, got, want)
		}
	}
}
