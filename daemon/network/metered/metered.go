// Package metered asks NetworkManager whether the machine's connection is paid for by volume.
package metered

// Connection is the connection that has the default route. It is zero if there is none, or no NetworkManager.
type Connection struct {
	// ID stays the same when the machine connects to the same network again.
	ID      string
	Metered bool
}
