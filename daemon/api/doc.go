// Package api defines the API through which local programs control a running node: its
// operations, their request and result types, and a Client. The JSON form of the results is also
// the CLI's --json output, which is documented in docs/reference/cli.md.
//
// # Operations
//
// Each operation is declared once, beside its request and result types. The client's call, the route
// on the control socket, the web API's endpoint and its use on a shared folder all follow from that
// declaration:
//
//	api.OpPurge.Handle(handlers, purger.Purge)       // in daemon/node
//	res, err := api.OpPurge.Call(ctx, service, req)  // in a client
//
// To add an operation, declare it and bind its handler in daemon/node. A test there fails if a
// handler is missing. A test of a client passes it Handlers in place of a Client.
//
// # Transport
//
// The API is HTTP over a Unix socket that only the node's user can open (see wire.Listen).
// Requests are POST /v2/NAME with a JSON body of at most 1 MiB. A response takes one of three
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
