//go:build !linux && !windows

package tray

import (
	"context"
	"errors"
)

// Run fails. On macOS a tray needs cgo, and Lockstep is built without that.
func Run(context.Context, Options) error {
	return errors.New("the tray icon is available only on Linux and Windows; " +
		"`lockstep ui` shows the state of your folders in a browser")
}

// ExplainAbsence does nothing, because nothing promises an icon here.
func ExplainAbsence(context.Context) {}
