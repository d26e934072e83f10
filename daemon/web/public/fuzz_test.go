package public

import (
	"strings"
	"testing"
)

// A host goes into URLs, DNS records and suggested commands without quoting.
func FuzzParseHost(f *testing.F) {
	for _, seed := range []string{"https://Müller.example:443/", "[2001:db8::1]", "192.0.2.1", "a.example."} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, typed string) {
		host, err := parseHost(typed)
		if err != nil {
			return
		}
		if host == "" || strings.Trim(host, "abcdefghijklmnopqrstuvwxyz0123456789.:-") != "" {
			t.Errorf("%q gives %q", typed, host)
		}
	})
}
