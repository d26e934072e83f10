package node

import (
	"net/http"
	"path"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// browserWith returns a browser that has a token.
func (f *appFixture) browserWith(token string) prober {
	return prober{davApp: davApp{appFixture: f}, token: token, folder: "docs"}
}

// addDeviceWithoutPerson returns the token of a new paired browser that can read docs.
func (f *appFixture) addDeviceWithoutPerson(name string) string {
	f.t.Helper()
	added, err := f.admin.AddDevice(f.ctx, api.DeviceAddRequest{Name: name, Folders: []api.DeviceFolder{{Name: "docs"}}})
	f.must(err)
	token, _, err := f.shares.Pair(f.ctx, added.Code)
	f.must(err)
	return token
}

func TestSignOutEndsTokensAndTickets(t *testing.T) {
	f := newAppFixture(t)
	login, err := f.admin.Add(f.ctx, api.ShareAddRequest{Folder: "docs", Name: "anna", WebDAV: true})
	f.must(err)
	newDownload := func(p prober) string {
		return "content/" + path.Base(p.field("url", "link", `{"target": {"folder": "docs", "rel": "pub/a"}}`))
	}
	expect := func(what string, got httpAnswer, want int) {
		t.Helper()
		if got.status != want {
			t.Errorf("%s: got %d %q, want %d", what, got.status, got.body, want)
		}
	}
	bystander := f.browserWith(f.addBrowser("samira", "tablet"))
	bystandersDownload := newDownload(bystander)

	for name, c := range map[string]struct {
		token      string
		afterwards int
	}{
		"a person's browser":        {f.addBrowser("samira", "phone"), http.StatusUnauthorized},
		"a device without a person": {f.addDeviceWithoutPerson("frame"), http.StatusUnauthorized},
		"a login":                   {login.Password, http.StatusOK}, // Its password must work again.
	} {
		browser := f.browserWith(c.token)
		download := newDownload(browser)
		expect(name+" downloads", browser.api("GET", download, ""), http.StatusOK)
		expect(name+" signs out", browser.post("sign-out", "{}"), http.StatusOK)
		expect(name+" uses its token again", browser.post("session", "{}"), c.afterwards)
		expect(name+" downloads again", browser.api("GET", download, ""), http.StatusForbidden)
	}

	expect("another device downloads", bystander.api("GET", bystandersDownload, ""), http.StatusOK)
	returned := f.browserWith(login.Password)
	expect("the login makes a new download", returned.api("GET", newDownload(returned), ""), http.StatusOK)
}
