package api

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// WebDAVStatus is the state of the listener for WebDAV logins and links.
type WebDAVStatus struct {
	// Listen is HOST:PORT.
	Listen string `json:"listen"`
	// URL is the origin that clients use. It is omitted if nothing is served.
	URL string `json:"url,omitempty"`
	// Problem is why clients cannot connect, if that is known.
	Problem *reason.Reason `json:"problem,omitempty"`
	// Message says either of them in words.
	Message string `json:"message"`
}
