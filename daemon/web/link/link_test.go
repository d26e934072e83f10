package link

import (
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// No URL names anything outside the link's root.
func FuzzParseAddress(f *testing.F) {
	for _, path := range []string{"", "/", "/a/b/", "//", "/..", "/%2e%2e/x", "/a%2F..%2Fb", "/a//b", "/%00", "/%", "/.lockstep/x"} {
		f.Add(prefix + "secret" + path)
	}
	f.Fuzz(func(t *testing.T, escaped string) {
		where, _ := parseAddress(escaped)
		if where.path != "" && where.path.Check() != nil {
			t.Errorf("%q gives the path %q", escaped, where.path)
		}
	})
}

// Whatever an entry is called, the URL in its directory's page leads to it.
func FuzzRelative(f *testing.F) {
	for _, name := range []string{"javascript:alert(1)", `\\evil.example`, "a?b#c", "%2e%2e", "\xff\n", `"><script>`} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if strings.Contains(name, "/") || id.Path("dir/"+name).Check() != nil {
			t.Skip()
		}
		page := &url.URL{Scheme: "https", Host: "example.org", Path: prefix + "secret/dir/"}
		target, err := page.Parse(relative(name))
		if err != nil {
			t.Fatal(err)
		}
		where, _ := parseAddress(target.EscapedPath())
		if target.Host != page.Host || where.path != id.Path("dir/"+name) {
			t.Errorf("%q leads to %s", name, target)
		}
	})
}

func TestUploadName(t *testing.T) {
	for given, want := range map[string]string{
		"photo.jpg": "photo.jpg", "../../x": "x", `C:\Users\x.txt`: "x.txt", "..": "_._", "/": "_", ".envrc": "_.envrc",
		"nul.txt": "_nul.txt", "a:b": "a_b", "a\u202egpj.exe": "a\ufffdgpj.exe", "a\n\xff": "a\ufffd\ufffd",
		"cv.pdf.LNK": "cv.pdf.LNK_", "a.url": "a.url_", "a.scf": "a.scf_", "a.library-ms": "a.library-ms_",
		"a.searchConnector-ms": "a.searchConnector-ms_", "a.lnk. ": "a.lnk._", "lnk": "lnk", "a.url.txt": "a.url.txt",
	} {
		if got := uploadName(given); got != want {
			t.Errorf("uploadName(%q) = %q, want %q", given, got, want)
		}
	}
}

// A browser ignores the style if the template changes one byte of it.
func TestPolicyAllowsOwnStyle(t *testing.T) {
	w := httptest.NewRecorder()
	writePage(w, 200, "inbox", inboxPage{})
	inline := regexp.MustCompile(`(?s)<(?:style|script)>(.*?)</(?:style|script)>`).FindAllStringSubmatch(w.Body.String(), -1)
	if len(inline) != 1 {
		t.Fatalf("the page has %d inline elements", len(inline))
	}
	for _, match := range inline {
		if !strings.Contains(w.Header().Get("Content-Security-Policy"), hashSource(match[1])) {
			t.Errorf("the policy does not allow %.40q", match[1])
		}
	}
}
