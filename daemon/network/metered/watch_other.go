//go:build !linux

package metered

import "context"

// Watch reports that no connection is known, since only Linux has NetworkManager.
func Watch(_ context.Context, report func(Connection)) { report(Connection{}) }
