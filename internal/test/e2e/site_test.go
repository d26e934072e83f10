package e2e

import (
	"encoding/json"
	"net/url"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// siteUser is a device or a login on the public site of a linkOwner, which is on loopback. Its webAPI has a token.
type siteUser struct {
	webAPI
	// origin has no final slash.
	origin string
}

func (o linkOwner) signUp(address, operation string, request map[string]string) siteUser {
	o.t.Helper()
	site, err := url.Parse(address)
	must(o.t, err)
	body, err := json.Marshal(request)
	must(o.t, err)
	user := siteUser{webAPI{o.t, api.UILogin{Address: site.Host}}, "http://" + site.Host}
	user.Token = decode[struct{ Token string }](o.t, user.call(200, operation, string(body))).Token
	return user
}

// siteLogin adds a login for FOLDER or FOLDER:DIRECTORY, with the flags of share add. Its Token is its password.
func (o linkOwner) siteLogin(target, name string, flags ...string) siteUser {
	o.t.Helper()
	args := append([]string{"share", "add", "--json", "--webdav", target, name}, flags...)
	added := decode[struct{ URL, Password string }](o.t, lockstep(o.t, o.ctx, o.node, 0, args...).Stdout)
	return o.signUp(added.URL, "login", map[string]string{"user": name, "password": added.Password})
}

// pairingCode adds a device for the folder, and leaves its code unused.
func (o linkOwner) pairingCode(name string, write bool) api.Pairing {
	o.t.Helper()
	request := api.DeviceAddRequest{Name: name, Folders: []api.DeviceFolder{{Name: folderName, Write: write}}}
	pairing, err := api.OpDeviceAdd.Call(o.ctx, api.NewClient(o.node.Home), request)
	must(o.t, err)
	return pairing
}

// siteDevice pairs a device for the folder.
func (o linkOwner) siteDevice(name string, write bool) siteUser {
	o.t.Helper()
	pairing := o.pairingCode(name, write)
	return o.signUp(pairing.URL, "pair", map[string]string{"code": pairing.Code})
}
