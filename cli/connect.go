package cli

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// connector connects to a node's daemon.
type connector struct {
	env *environment
	// serviceAt returns a client for the daemon that uses the given home directory.
	serviceAt func(home string) api.Service
}

// service returns a client for the selected node's daemon.
func (c *connector) service() (api.Service, error) {
	home, err := c.env.home()
	if err != nil {
		return nil, err
	}
	return c.serviceAt(home), nil
}

// status returns the status of the selected node's daemon.
func (c *connector) status(ctx context.Context) (api.Status, error) {
	svc, err := c.service()
	if err != nil {
		return api.Status{}, err
	}
	return api.OpStatus.Call(ctx, svc, api.StatusRequest{})
}

// serviceAndTarget returns the daemon client and the parsed PATH argument.
func (c *connector) serviceAndTarget(arg string) (api.Service, api.Target, error) {
	svc, err := c.service()
	if err != nil {
		return nil, api.Target{}, err
	}
	t, err := c.env.target(arg)
	return svc, t, err
}

// responds reports whether a daemon is serving requests for home. One from before an upgrade counts:
// it rejects each request as a usage error, with the advice to restart it.
func (c *connector) responds(ctx context.Context, home string) bool {
	_, err := api.OpStatus.Call(ctx, c.serviceAt(home), api.StatusRequest{})
	return err == nil || api.CodeOf(err) == api.CodeUsage || api.IsNotSetUp(err)
}

// stopIfNotSetUp stops a daemon that waits to be set up in the browser, so that a command can
// set up home instead.
func (c *connector) stopIfNotSetUp(ctx context.Context, home string) error {
	if _, err := api.OpStatus.Call(ctx, c.serviceAt(home), api.StatusRequest{}); !api.IsNotSetUp(err) {
		return nil
	}
	_, err := stopDaemon(ctx, home)
	return err
}
