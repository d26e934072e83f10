// Package service composes a node's components into the control API. Package control
// defines the requests and serves them on the control socket.
package service
