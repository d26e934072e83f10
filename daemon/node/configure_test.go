package node

import (
	"maps"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestAPIChangesOnlyHarmlessSettings(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	client := api.NewClient(string(f.n.home))
	for key, value := range map[string]string{
		"notify_command": "sh", "NOTIFY_COMMAND": "sh", "ui_listen": ":1", "erase_delay": "0",
		"limit_down": "0\"\nnotify_command = ['sh']\n#",
	} {
		set := map[string]string{"limit_up": "1MB", key: value}
		if _, err := api.OpConfig.Call(f.ctx, client, api.ConfigRequest{Set: set}); api.CodeOf(err) != api.CodeUsage {
			t.Errorf("%s: %v", key, err)
		}
	}
	got, err := api.OpConfig.Call(f.ctx, client, api.ConfigRequest{})
	f.must(err)
	offered := []string{"limit_down", "limit_up", "notifications", "pause_on_metered"}
	if !slices.Equal(slices.Sorted(maps.Keys(got.Values)), offered) || got.Values["limit_up"] != "0" {
		t.Errorf("got %+v", got)
	}
}
