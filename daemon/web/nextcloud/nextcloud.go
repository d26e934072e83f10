// Package nextcloud answers the requests that Nextcloud's apps make besides WebDAV, so that those apps work with a
// person's folders. Package dav has the apps' additions to WebDAV, and package ui lets an app sign in through a browser.
//
// It states only the capabilities that Lockstep has, and answers all else with 404, which the apps take for a feature
// that is not installed. The facts come from reading the apps' public source, and from running the desktop client.
package nextcloud

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/web/access"
)

// The apps choose what to send by the server's version, and warn their user of an old one.
const (
	majorVersion = 32
	version      = "32.0.0"
)

// object is a JSON object.
type object = map[string]any

// Admit checks the password of a request, and then calls serve. It answers the request itself if it does not.
type Admit func(w http.ResponseWriter, r *http.Request, serve func(*access.Namespace))

// Register adds the apps' endpoints to mux. admit must admit only apps.
func Register(mux *http.ServeMux, admit Admit) {
	forApp := func(handle func(http.ResponseWriter, *http.Request, *access.Namespace)) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			admit(w, r, func(files *access.Namespace) { handle(w, r, files) })
		}
	}
	mux.HandleFunc("GET /status.php", status)
	// Android uploads only once this has shown that it is not behind a hotel's sign-in page.
	mux.HandleFunc("GET /index.php/204", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	for _, ocs := range []string{"/ocs/v1.php", "/ocs/v2.php"} {
		const sharing = "/apps/files_sharing/api/v1"
		mux.HandleFunc("GET "+ocs+"/cloud/capabilities", capabilities)
		mux.HandleFunc("GET "+ocs+"/cloud/user", forApp(user))
		mux.HandleFunc("DELETE "+ocs+"/core/apppassword", forApp(signOut))
		mux.HandleFunc("GET "+ocs+sharing+"/shares", forApp(listLinks))
		mux.HandleFunc("POST "+ocs+sharing+"/shares", forApp(addLink))
		mux.HandleFunc(ocs+sharing+"/shares/{id}", forApp(changeLink))
	}
	mux.HandleFunc("GET /index.php/core/preview", forApp(preview))
	mux.HandleFunc("GET /index.php/core/preview.png", forApp(preview))
	mux.HandleFunc("GET /index.php/apps/files/api/v1/thumbnail/{x}/{y}/{file...}", forApp(previewByPath))
	// Above all, this covers the question whether the app should wipe its files, which follows each 401.
	mux.HandleFunc("/index.php/", http.NotFound)
	mux.HandleFunc("/ocs/", http.NotFound)
}

// Owns reports whether a URL path belongs to the endpoints that Register adds.
func Owns(path string) bool {
	if strings.HasPrefix(path, SignInPath) {
		return false
	}
	return path == "/status.php" || strings.HasPrefix(path, "/ocs/") || strings.HasPrefix(path, "/index.php/")
}

// SignInPath is where an app begins to sign in through a browser, by Nextcloud's login flow v2.
const SignInPath = "/index.php/login/v2"

// WriteJSON sends a value that consists of objects, slices, strings, numbers and booleans.
func WriteJSON(w http.ResponseWriter, status int, value any) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(value) // It fails only if the client is gone.
}

// succeed sends data in the envelope of the API below /ocs, whose versions differ in the code for success.
func succeed(w http.ResponseWriter, r *http.Request, data any) {
	code := http.StatusOK
	if strings.HasPrefix(r.URL.Path, "/ocs/v1.php/") {
		code = 100
	}
	meta := object{"status": "ok", "statuscode": code, "message": "OK"}
	WriteJSON(w, http.StatusOK, object{"ocs": object{"meta": meta, "data": data}})
}

// refuse is like succeed for a failure. The apps show text to their user.
func refuse(w http.ResponseWriter, status int, text string) {
	meta := object{"status": "failure", "statuscode": status, "message": text}
	WriteJSON(w, status, object{"ocs": object{"meta": meta, "data": object{}}})
}

func status(w http.ResponseWriter, _ *http.Request) {
	WriteJSON(w, http.StatusOK, object{
		"installed": true, "maintenance": false, "needsDbUpgrade": false, "productname": "Lockstep",
		"version": version + ".0", "versionstring": version, "edition": "", "extendedSupport": true,
	})
}

// capabilities is the same for everyone. Within each group that it names, Android's app requires all of these keys.
//
// With uploadConflictFiles, the desktop client sends the version that it has set aside in a conflict, or after a restore.
func capabilities(w http.ResponseWriter, r *http.Request) {
	succeed(w, r, object{
		"version": object{"major": majorVersion, "minor": 0, "micro": 0, "string": version, "edition": "", "extendedSupport": true},
		"capabilities": object{
			"uploadConflictFiles": true,

			"checksums": object{"supportedTypes": []string{"SHA1"}, "preferredUploadType": "SHA1"},
			"core":      object{"pollinterval": 60, "webdav-root": "remote.php/webdav"},
			"dav":       object{"chunking": "1.0"},
			"files":     object{"bigfilechunking": true},
			"files_sharing": object{
				"api_enabled": true, "resharing": true, "default_permissions": readOnly | mayShare, "group_sharing": false,
				"public": object{
					"enabled": true, "upload": false, "password": object{"enforced": false}, "expire_date": object{"enabled": false},
				},
			},
		},
	})
}

// user describes the person, and the space in their own folder.
func user(w http.ResponseWriter, r *http.Request, files *access.Namespace) {
	root, statErr := files.Stat(r.Context(), "")
	used, sizeErr := files.Size("", root)
	if err := files.Explain(errors.Join(statErr, sizeErr)); err != nil {
		refuse(w, access.HTTPStatus(err), access.PublicText(err))
		return
	}
	const unlimited = -3
	quota := object{"used": used, "free": unlimited, "total": unlimited, "quota": unlimited, "relative": 0}
	if free, isKnown := files.Room(""); isKnown {
		total := used + free
		percent := 100 * float64(used) / float64(max(total, 1))
		quota = object{"used": used, "free": free, "total": total, "quota": total, "relative": percent}
	}
	name, label := files.Person()
	succeed(w, r, object{"id": name, "display-name": label, "displayname": label, "enabled": true, "quota": quota})
}

// signOut revokes the password of the request. The apps ask for that when their user removes the account.
func signOut(w http.ResponseWriter, r *http.Request, files *access.Namespace) {
	if err := files.Explain(files.SignOut(r.Context())); err != nil {
		refuse(w, access.HTTPStatus(err), access.PublicText(err))
		return
	}
	succeed(w, r, []object{})
}
