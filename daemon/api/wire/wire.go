// Package wire holds what both ends of the control API must agree on: where the socket is, and
// how messages are framed on it. Package api describes the protocol.
package wire

import (
	"encoding/json"
	"fmt"
)

// pathPrefix precedes an operation's name in its URL. Change it whenever a client would misread the
// responses of an earlier daemon. That daemon then tells the user to restart it.
const pathPrefix = "/v2/"

// ProfilePath precedes a profile's name in its URL.
const ProfilePath = pathPrefix + "debug/pprof/"

// Path returns the URL path of the named operation. That of "stop" never changes, so that a new
// program can stop the daemon that it replaces.
func Path(operation string) string {
	if operation == "stop" {
		return "/v1/stop"
	}
	return pathPrefix + operation
}

// Content types.
const (
	TypeJSON   = "application/json"
	TypeStream = "application/x-ndjson"
	TypeBytes  = "application/octet-stream"
)

// Headers and trailers that carry JSON when the body is raw data.
const (
	RequestHeader    = "Lockstep-Request" // the request of an upload
	CatInfoHeader    = "Lockstep-Info"    // an api.CatInfo
	CatResultTrailer = "Lockstep-Result"  // CatOK, or an api.Error
)

// CatOK is the value of CatResultTrailer after success.
const CatOK = "ok"

// Line is one line of a stream. Exactly one field is set, and a complete stream ends with End or
// Error.
type Line[Error any] struct {
	Item  json.RawMessage `json:"item,omitempty"`
	End   json.RawMessage `json:"end,omitempty"`
	Error *Error          `json:"error,omitempty"`
}

// ASCIIJSON escapes the non-ASCII characters in a JSON document for use in an HTTP header.
func ASCIIJSON(raw []byte) string {
	out := make([]byte, 0, len(raw))
	for _, r := range string(raw) {
		switch {
		case r < 0x80:
			out = append(out, byte(r))
		case r < 0x10000:
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			r -= 0x10000
			out = fmt.Appendf(out, `\u%04x\u%04x`, 0xd800+r>>10, 0xdc00+r&0x3ff)
		}
	}
	return string(out)
}
