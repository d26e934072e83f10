// Package api implements the API through which local programs control a running node. It
// defines the request and response types, the Service interface, a Server and a Client. The
// JSON form of the responses is also the CLI's --json output, which is documented in
// docs/reference/cli.md.
//
// # Transport
//
// The API is HTTP over a Unix socket that only the node's user can open (see Listen). Most
// requests are POST /v1/NAME with a JSON body of at most 1 MiB. A response takes one of three
// forms:
//
//   - A single value is a JSON document.
//   - A list has one {"item": ...} object per line, followed by {"end": ...} or {"error": ...}.
//   - File content is sent raw, with metadata in a header and the outcome in a trailer.
//
// Every form has an explicit end, so a broken connection is reported as an error and never
// mistaken for a short response. Clients classify an Error by its Code, not by the HTTP status.
//
// # Paths
//
// Paths are arbitrary bytes. In a response, a path that is not valid UTF-8 is escaped and
// accompanied by a base64 field (see EncodePath). Requests use RawPath.
//
// # Reasons
//
// Responses explain states and failures with the codes of package reason. The text fields
// beside them are produced by package render and are for display only.
package api
