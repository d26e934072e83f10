//go:build windows || darwin

package desktop

import (
	"context"
	"fmt"
)

// Notifier shows notifications through a program that comes with the system. It is safe for concurrent use.
type Notifier struct{}

// NewNotifier fails with ErrNoDesktop unless the user is logged in to a desktop.
func NewNotifier() (*Notifier, error) {
	if !loggedIn() {
		return nil, ErrNoDesktop
	}
	return &Notifier{}, nil
}

// Close does nothing on this platform.
func (*Notifier) Close() {}

// Await returns at once on this platform, where every session has a desktop.
func (*Notifier) Await(ctx context.Context) error { return ctx.Err() }

// Show shows a notification. It fails with ErrNoDesktop if there is nowhere to show it.
func (*Notifier) Show(ctx context.Context, message Notification) error {
	if !loggedIn() {
		return ErrNoDesktop
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if output, err := notifyCommand(ctx, message).CombinedOutput(); err != nil {
		return fmt.Errorf("show a notification: %w: %.200s", err, output)
	}
	return nil
}
