package ui

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"sync"
)

// The content security policies. See "Previews" in docs/design/security.md.
const (
	// apiPolicy is for all that is not a static file, and so for the content of users' files.
	apiPolicy = "default-src 'none'; frame-ancestors 'none'; sandbox"

	// pagePolicy is for the app. Its frame-src also keeps the preview's frame from navigating to another site.
	pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; media-src 'self'; " +
		"connect-src 'self'; frame-src 'self'; worker-src 'self'; manifest-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

	// framePage is the static file in which documents are rendered.
	framePage = "preview/frame.html"
)

// framePolicy allows the page's one script, and no source on any network. The sandbox takes its origin away even if
// it is opened without a sandbox attribute.
var framePolicy = sync.OnceValue(func() string {
	page, _ := static.ReadFile("static/" + framePage) // It is part of the program.
	_, rest, _ := bytes.Cut(page, []byte("<script>"))
	script, _, _ := bytes.Cut(rest, []byte("</script>"))
	sum := sha256.Sum256(script)
	hash := base64.StdEncoding.EncodeToString(sum[:])
	return "default-src 'none'; script-src 'sha256-" + hash + "' blob: 'wasm-unsafe-eval'; worker-src blob:; " +
		"style-src blob:; img-src blob: data:; font-src data:; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'self'; sandbox allow-scripts"
})

// setStaticPolicy relaxes the listener's headers for one of the static files.
func setStaticPolicy(h http.Header, name string) {
	if name != framePage {
		h.Set("Content-Security-Policy", pagePolicy)
		return
	}
	h.Set("Content-Security-Policy", framePolicy())
	h.Set("X-Frame-Options", "SAMEORIGIN")
	// The policy does not cover WebRTC or name lookups. These do, in the browsers that know them.
	h.Set("Connection-Allowlist", "()")
	h.Set("X-DNS-Prefetch-Control", "off")
}
