package cli

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// loginEntryManager is the manager of a "service" that is only a desktop's login entry.
const loginEntryManager = "desktop"

// loginEntryService returns what stands in for a service on a desktop where the user cannot install one.
// It returns nil everywhere else.
func loginEntryService(ctx context.Context, a *app, o serviceOptions) *nodeService {
	home, err := a.env.home()
	if err != nil || o.system {
		return nil
	}
	starter := newAutostarter(a, home)
	service, canInstall := starter.service(ctx)
	hasService := service != nil && service.installed
	if canInstall || hasService {
		return nil
	}
	entry := starter.desktop()
	if !entry.StartsAtLogin() && !starter.hasDesktop(ctx) {
		return nil
	}
	return &nodeService{
		manager: loginEntryManager, home: home, file: entry.LoginEntry(), installed: entry.StartsAtLogin(),
	}
}

func installLoginEntry(ctx context.Context, a *app, s *nodeService) error {
	if err := newAutostarter(a, s.home).addToDesktop(ctx); err != nil {
		return err
	}
	s.installed = true
	if err := stopIfRunning(ctx, s.home); err != nil {
		return err
	}
	if err := ensureRunning(ctx, a, s.home); err != nil {
		return fmt.Errorf("the login entry was installed, but %w", err)
	}
	return printInstalled(ctx, a, s)
}

func stopIfRunning(ctx context.Context, home string) error {
	_, err := stopDaemon(ctx, home)
	if api.CodeOf(err) == api.CodeNotRunning {
		return nil
	}
	return err
}
