package public

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/textforms"
)

// certificateFile returns a file with a certificate for 192.168.1.2, and its key.
func certificateFile(t *testing.T) string {
	t.Helper()
	pair, err := selfSigned(nil, netip.MustParseAddr("192.168.1.2"), time.Now())
	must(t, err)
	path := filepath.Join(t.TempDir(), "pair.pem")
	must(t, os.WriteFile(path, []byte(pair.pem), 0o600))
	return path
}

func TestDefaultsOfOwnCertificateOrProxy(t *testing.T) {
	file := certificateFile(t)
	for _, tt := range []struct{ host, proxy, listen, wantURL, wantListen string }{
		{"192.168.1.2", "", "", "https://192.168.1.2:7420/", ":7420"},
		{"192.168.1.2:8443", "", "", "https://192.168.1.2:8443/", ":8443"},
		{"192.168.1.2", "", ":8443", "https://192.168.1.2:8443/", ":8443"},
		{"https://192.168.1.2", "", ":8443", "https://192.168.1.2/", ":8443"},
		{"A.example", "localhost", "", "https://a.example/", "127.0.0.1:7420"},
		{"2001:db8::1", "::1", "", "https://[2001:db8::1]/", "[::1]:7420"},
		{"https://[2001:db8::1]:8443/", "172.18.0.0/16", "", "https://[2001:db8::1]:8443/", ":7420"},
	} {
		r := api.PublicOnRequest{Host: tt.host, Proxy: tt.proxy, Listen: tt.listen}
		if tt.proxy == "" {
			r.Cert, r.Key = file, file
		}
		if got, err := endpointFor(r); err != nil || got.PublicURL != tt.wantURL || got.Listen != tt.wantListen {
			t.Errorf("%+v: got %+v, %v", tt, got, err)
		}
	}
}

func TestOwnCertificateMustBeValidNow(t *testing.T) {
	file := certificateFile(t)
	for want, years := range map[string]int{"expired on": 100, "not valid until": -100} {
		err := checkCertificate(file, file, "192.168.1.2", time.Now().AddDate(years, 0, 0))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestOwnCertificateAsEditorsSaveIt(t *testing.T) {
	file := certificateFile(t)
	text, err := os.ReadFile(file)
	must(t, err)
	for form, data := range textforms.Readable(string(text)) {
		must(t, os.WriteFile(file, data, 0o600))
		if err := checkCertificate(file, file, "192.168.1.2", time.Now()); err != nil {
			t.Errorf("%s: %v", form, err)
		}
	}
}
