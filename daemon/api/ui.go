package api

import (
	"net/url"
	"strings"
)

// OpUILogin is answered by the daemon's process, whether or not its node runs.
var OpUILogin = unary[UILoginRequest, UILogin](Operation{
	Name: "ui", Timeout: quickTimeout,
	Summary: "Get the web UI's address and token",
})

// UILoginRequest asks for access to the web UI.
type UILoginRequest struct {
	// ResetToken replaces the token first, which signs out every browser.
	ResetToken bool `json:"reset_token,omitempty"`
	// Page is the route that the URLs lead to, such as "/conflicts" or a FolderPage.
	Page string `json:"page,omitempty"`
}

// FolderPage returns the route of a folder's tab, such as "files" or "versions". path may be empty.
func FolderPage(folder, tab, path string) string {
	parts := []string{"", "folders", folder, tab}
	if path != "" {
		parts = append(parts, strings.Split(path, "/")...)
	}
	for i, part := range parts {
		parts[i] = likeJavaScript.Replace(url.QueryEscape(part))
	}
	return strings.Join(parts, "/")
}

// likeJavaScript turns the result of url.QueryEscape into that of encodeURIComponent. The UI compares encoded names.
var likeJavaScript = strings.NewReplacer("+", "%20", "%21", "!", "%27", "'", "%28", "(", "%29", ")", "%2A", "*")

// UILogin gives access to the web UI. Every field except Address is a secret.
type UILogin struct {
	// URL signs a browser in. It contains Token.
	URL string `json:"url"`
	// OneTimeURL is like URL, but works only once and for two minutes.
	OneTimeURL string `json:"one_time_url"`
	// Address is the HOST:PORT at which this machine reaches the server.
	Address string `json:"address"`
	// Token is the bearer token of the HTTP API.
	Token string `json:"token"`
}
