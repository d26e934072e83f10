package gateway_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestWebDAVStaysInTheLoginsDirectory(t *testing.T) {
	t.Parallel()
	const lock = `<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>`
	m := newMachine(t).start("")
	whole := m.writer()
	whole.want(http.StatusCreated, "MKCOL", "private", "")
	whole.want(http.StatusCreated, "MKCOL", "private/wedding", "")
	whole.want(http.StatusCreated, "PUT", "secret", "private text")
	anna := m.login(api.ShareAddRequest{Name: "anna", Path: "private/wedding", Write: true})

	anna.want(http.StatusCreated, "PUT", "a", "a")
	anna.want(http.StatusCreated, "COPY", "a", "", "Destination: "+anna.URL+"b")
	anna.want(http.StatusCreated, "MOVE", "b", "", "Destination: "+anna.URL+"c")
	m.wantFile("private/wedding/c", "a")
	answers := []answer{
		anna.want(http.StatusMultiStatus, "PROPFIND", "", "", "Depth: 1"),
		anna.want(http.StatusNotFound, "GET", "secret", ""),
		anna.want(http.StatusForbidden, "PUT", ".envrc", "x"),
		anna.want(http.StatusOK, "LOCK", "c", lock),
	}
	whole.want(http.StatusCreated, "PUT", "c", "not locked")
	for _, outside := range []string{"", "../../secret", "%2e%2e/%2e%2e/secret", "..%2f..%2fsecret"} {
		for _, got := range []answer{
			anna.do("PUT", outside, "x"), anna.do("DELETE", outside, ""),
			anna.do("MOVE", "a", "", "Destination: "+anna.URL+outside),
			anna.do("COPY", outside, "", "Destination: "+anna.URL+"got"),
		} {
			answers = append(answers, got)
			if got.status < http.StatusBadRequest {
				t.Errorf("%q was accepted with the status %d", outside, got.status)
			}
		}
	}
	for _, got := range answers {
		if strings.Contains(got.body, "private") {
			t.Errorf("an answer shows what is outside: %s", got.body)
		}
	}

	whole.want(http.StatusCreated, "MOVE", "private/wedding", "", "Destination: "+whole.URL+"moved")
	anna.want(http.StatusNoContent, "PUT", "a", "later")
	m.wantFile("moved/a", "later")
	whole.want(http.StatusNoContent, "DELETE", "moved", "")
	whole.want(http.StatusCreated, "MKCOL", "moved", "")
	anna.want(http.StatusNotFound, "PROPFIND", "", "", "Depth: 1")
	anna.want(http.StatusConflict, "PUT", "a", "x")
	m.wantFile("secret", "private text")
}
