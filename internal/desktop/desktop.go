// Package desktop reaches the user's graphical session, to show notifications and to open pages and files. It also
// works from a service that started before the login, and needs no graphical libraries.
package desktop

import (
	"errors"
	"time"
)

// ErrNoDesktop means that the user is not logged in to a desktop. That is normal on a server.
var ErrNoDesktop = errors.New("there is no desktop session")

const (
	// callTimeout limits the wait for a part of the desktop that hangs.
	callTimeout = 15 * time.Second
	// openWait limits the wait for the program that opens a URL. Some run until the browser exits.
	openWait = 3 * time.Second
)

// Open shows a URL or an absolute path in the user's preferred program, which outlives this process. Other users can
// read that program's command line, so target must not contain a lasting secret.
func Open(target string) error {
	done := make(chan error, 1)
	go func() { done <- open(target) }()
	select {
	case err := <-done:
		return err
	case <-time.After(openWait):
		return nil
	}
}
