package accepted

import (
	"context"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// reloadTimeout keeps a share that hangs from holding up the machine's own settings.
const reloadTimeout = 5 * time.Second

// ReloadSettings has the shares read the machine's settings again. One that is down does so when it starts.
func (set *Set) ReloadSettings(ctx context.Context) {
	// The settings have changed even if the client does not wait.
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
