package dav

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/webdav"
)

func FuzzRequest(f *testing.F) {
	for _, seed := range []string{
		"/dav/a%20b/c/", "/dav/%2e%2e/x", "/dav/a%2Fb", "1700000000.5", `</dav/a> (Not <urn:x> ["tag"]) (<urn:y>)`, "((",
		`<propfind xmlns="DAV:"><prop><getetag/><x xmlns="a&quot;b"/></prop></propfind>`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if path, err := parsePath(text); err == nil {
			if again, err := parsePath(href(path)); err != nil || again != path {
				t.Errorf("%q comes back from its URL as %q, %v", path, again, err)
			}
		}
		if lists, _ := parseIf(text); len(lists) > maxConditions {
			t.Errorf("%d conditions", len(lists))
		}
		if q, _ := parseQuery([]byte(text)); len(q.names) > maxProperties {
			t.Errorf("%d properties", len(q.names))
		}
		if when, ok := parseUnixTime(text); ok && !isPlausible(when) {
			t.Errorf("%v cannot be stored", when)
		}
	})
}

func TestLongPropertyNamesAreRefused(t *testing.T) {
	t.Parallel()
	body := `<propfind xmlns="DAV:" xmlns:a="` + strings.Repeat("'", 15000) + `"><prop><a:b/></prop></propfind>`
	if _, err := parseQuery([]byte(body)); !errors.Is(err, errBadBody) {
		t.Errorf("got %v", err)
	}
}

func TestLocksAreBoundedAndExpire(t *testing.T) {
	t.Parallel()
	var locks lockTable
	now := time.Now()
	for i := range maxLocks {
		if _, err := locks.Create(now, webdav.LockDetails{Root: fmt.Sprint("/dav/d/", i), Duration: time.Minute}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := locks.Create(now, webdav.LockDetails{Root: "/dav/more", Duration: time.Minute}); !errors.Is(err, webdav.ErrLocked) {
		t.Errorf("a lock beyond the limit: %v", err)
	}
	if locks.allows(now, "/dav/d", nil) || !locks.allows(now, "/dav/d2", nil) {
		t.Error("the locks must protect their directory, and no other")
	}
	if !locks.isEmpty(now.Add(time.Minute)) {
		t.Error("the locks have not expired")
	}
}
