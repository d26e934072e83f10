package cli

import (
	"strings"
	"testing"
)

func TestAStolenSiteIsAdvisedToGiveUpItsCertificate(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"https://files.example.com": "with a new name",
		"https://192.168.1.2:7417":  "forget that certificate",
	} {
		got := strings.Join(strings.Fields(explainLostSite("nas", url)), " ")
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}
