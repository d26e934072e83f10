// Package tray shows the state of a machine as an icon with a menu, on Linux and Windows.
//
// It is a client of the control API, and stores nothing. A follower turns the daemon's answers into views, and
// the menu shows the latest view. Only the daemon decides what is in sync and what is a problem. While it
// does not answer, the icon asks for attention.
package tray

import (
	"context"
	"errors"
	"io"
)

// ErrAlreadyShown means that this desktop already has an icon for the home directory.
var ErrAlreadyShown = errors.New("the tray icon is already running")

// Options configures Run.
type Options struct {
	// Home is the absolute path of the home directory. It need not exist yet.
	Home string
	// Start starts the daemon, and returns once that answers.
	Start func(context.Context) error
	// Messages receives what the user should know while the icon cannot say it.
	Messages io.Writer
}
