package node

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/internal/level"
)

// ChangeSetting sets key in the config.toml of the home directory dir. Without words, key gets its default.
// It does not tell a running daemon; see api.OpConfig.
func ChangeSetting(dir, key string, words []string) error {
	change := config.Unset(key)
	if len(words) > 0 {
		var err error
		if change, err = config.Set(key, words...); err != nil {
			return api.Errorf(api.CodeUsage, "%w", err)
		}
	}
	return storeSettings(home.Dir(dir), change)
}

// storeSettings refuses the changes that would keep the previous release from starting, while it still may.
func storeSettings(h home.Dir, changes ...config.Change) error {
	present, err := settingsLevel(h)
	if err != nil {
		return err
	}
	for _, change := range changes {
		if change.Level > present {
			return reason.Errorf(reason.UpgradeUnfinished(),
				"this setting is new, and can be changed when the upgrade of your machines is finished")
		}
	}
	return config.Edit(string(h), changes...)
}

// settingsLevel returns the level whose keys the config.toml in h may have.
func settingsLevel(h home.Dir) (level.Level, error) {
	c, err := h.LoadConfig()
	if errors.Is(err, home.ErrNoNode) {
		return level.Latest, nil // There is no release to go back to.
	}
	return c.Level, err
}

// configure handles api.OpConfig.
func (d *daemon) configure(ctx context.Context, r api.ConfigRequest) (api.ConfigResult, error) {
	var none api.ConfigResult
	var changes []config.Change
	for _, key := range slices.Sorted(maps.Keys(r.Set)) {
		if !config.AppliesAtOnce(key) {
			return none, api.Errorf(api.CodeUsage, "%q is not a setting that can be changed here", key)
		}
		change, err := config.Set(key, r.Set[key])
		if err != nil {
			return none, api.Errorf(api.CodeUsage, "%w", err)
		}
		changes = append(changes, change)
	}
	if err := d.updateLive(changes); err != nil {
		return none, err
	}
	d.shares.ReloadSettings(ctx)

	present, err := settingsLevel(d.home)
	if err != nil {
		return none, err
	}
	result := api.ConfigResult{Values: map[string]string{}}
	for _, value := range d.live.Get().Values() {
		if !value.AtOnce {
			continue
		}
		result.Values[value.Key] = value.Text
		if value.Since > present {
			result.AfterUpgrade = append(result.AfterUpgrade, value.Key)
		}
	}
	return result, nil
}

// updateLive stores changes, if there are any, and then applies config.toml.
func (d *daemon) updateLive(changes []config.Change) error {
	d.settingsMu.Lock()
	defer d.settingsMu.Unlock()
	if len(changes) > 0 {
		if err := storeSettings(d.home, changes...); err != nil {
			return err
		}
	}
	settings, err := loadSettings(d.home)
	if err != nil {
		return reason.Errorf(reason.SettingUnusable(), "apply the settings: %w", err)
	}
	d.live.Update(settings)
	return nil
}
