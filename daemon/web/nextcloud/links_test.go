package nextcloud

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func FuzzParseLink(f *testing.F) {
	for _, seed := range []string{"shareType=3&path=/a/b&expireDate=2030-01-01", "shareType=3&path=/a/../..", "shareType=3", "%"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, form string) {
		r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(form))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if wanted, why := parseLink(r); why == "" && wanted.path.Check() != nil {
			t.Errorf("%q gives the path %q", form, wanted.path)
		}
	})
}
