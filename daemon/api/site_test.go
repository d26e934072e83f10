package api

import (
	"strings"
	"testing"
)

func TestAudienceOf(t *testing.T) {
	for want, hosts := range map[Audience]string{
		AudienceMachine:  "127.0.0.1:7420 127.8.8.8 [::1] [::ffff:127.0.0.1] 0.0.0.0 :7420 LOCALHOST. a.localhost",
		AudienceNetwork:  "192.168.1.2:7417 10.0.0.1 100.100.1.1 169.254.1.1 [fd00::1] nas nas.local nas.home.arpa",
		AudienceInternet: "files.example.org files.example.org:8443 203.0.113.7 [2001:db8::1] localhost.example.org",
	} {
		for host := range strings.FieldsSeq(hosts) {
			if got := AudienceOf("https://" + host); got != want {
				t.Errorf("%s: got %s, want %s", host, got, want)
			}
		}
	}
}
