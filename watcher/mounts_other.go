//go:build !linux

package watcher

import "context"

// mountWatch is a no-op on this platform. The next scan detects mount changes.
type mountWatch struct{}

func openMounts(string) (*mountWatch, error) { return &mountWatch{}, nil }

func (*mountWatch) watch(ctx context.Context, _ func()) error {
	<-ctx.Done()
	return nil
}
