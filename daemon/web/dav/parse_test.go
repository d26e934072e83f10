package dav

import (
	"encoding/xml"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func FuzzRequest(f *testing.F) {
	for _, seed := range []string{
		"/dav/a%20b/c/", "/dav/%2e%2e/x", "/dav/a%2Fb", "/remote.php/dav/files/sam/a+b",
		"1700000000.5", `</dav/a> (Not <urn:x> ["tag"]) (<urn:y>)`, "((",
		`<propfind xmlns="DAV:"><prop><getetag/><x xmlns="a&quot;b"/></prop></propfind>`,
		`<propertyupdate xmlns="DAV:"><set><prop><x xmlns="a">b</x></prop></set></propertyupdate>`,
		`<lockinfo><lockscope><shared/></lockscope><locktype><write/></locktype><owner><href>&lt;</href></owner></lockinfo>`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if root, path, err := parsePath(text); err == nil {
			if _, again, err := parsePath(root + escapePath(path)); err != nil || again != path {
				t.Errorf("%q comes back from its URL as %q, %v", path, again, err)
			}
		}
		if lists, _ := parseIf(text); len(lists) > maxConditions {
			t.Errorf("%d conditions", len(lists))
		}
		if q, _ := parseQuery([]byte(text)); len(q.names) > maxProperties {
			t.Errorf("%d properties", len(q.names))
		}
		if properties, _ := parsePropertyUpdate([]byte(text)); len(properties) > maxProperties {
			t.Errorf("%d properties to change", len(properties))
		}
		if l, _ := parseLockInfo([]byte(text)); xml.Unmarshal([]byte("<owner>"+l.ownerXML+"</owner>"), new(struct{})) != nil {
			t.Errorf("the owner %q is not XML", l.ownerXML)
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
		if _, ok := locks.create(now, lock{root: id.Path(fmt.Sprint("d/", i)), duration: time.Minute}); !ok {
			t.Fatalf("lock %d was refused", i)
		}
	}
	if _, ok := locks.create(now, lock{root: "more", duration: time.Minute}); ok {
		t.Error("a lock beyond the limit was granted")
	}
	if locks.allows(now, "d", nil) || !locks.allows(now, "d2", nil) {
		t.Error("the locks must protect their directory, and no other")
	}
	if !locks.isEmpty(now.Add(time.Minute)) {
		t.Error("the locks have not expired")
	}
}
