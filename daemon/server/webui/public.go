package webui

import "net/http"

// NewPublic returns the handler of the public site, for the gateway.
func NewPublic() http.Handler { return http.HandlerFunc(serveStatic) }
