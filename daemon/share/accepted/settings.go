package accepted

import (
	"context"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// reloadTimeout keeps a share that hangs from holding up the machine's own settings.
const reloadTimeout = 5 * time.Second

// ReloadSettings makes the node of each share read the machine's settings again. A node that is down reads them anyway
// when it next starts.
func (set *Set) ReloadSettings(ctx context.Context) {
	// Carry on even if the client hangs up. The settings have already changed, and the shares must not keep the old
	// ones.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reloadTimeout)
	defer cancel()
	var reloading sync.WaitGroup
	for _, s := range set.snapshot().shares {
		reloading.Go(func() {
			_, err := api.OpConfig.Call(ctx, s, api.ConfigRequest{})
			if err != nil && s.current().phase != down {
				set.opts.Log.Warn("a shared folder keeps its previous settings", "folder", s.name, "error", err)
			}
		})
	}
	reloading.Wait()
}
