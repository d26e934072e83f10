package manager

import (
	"cmp"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/retention"
)

func TestSettingsAreComplete(t *testing.T) {
	t.Parallel()
	for _, spec := range api.FolderSettingSpecs() {
		if hasField := new(local.Settings).Field(spec.Key) != nil; hasField != (spec.Scope == api.ScopeNode) {
			t.Errorf("%s has the scope %q; it has a field in local.Settings: %t", spec.Key, spec.Scope, hasField)
		}
		if (normalizers[spec.Key] != nil) != (spec.Placeholder != "") {
			t.Fatalf("%s needs both a placeholder and a normalizer, or neither", spec.Key)
		}
		if got, err := normalize(spec, spec.Default); err != nil || got != spec.Default {
			t.Errorf("the default of %s becomes %q, %v", spec.Key, got, err)
		}
	}
	// Package meta cannot import the declarations, so it spells the keys that it interprets.
	for _, key := range []string{meta.OptionMerge, meta.OptionCopies, retention.Option} {
		if spec, _ := api.FindFolderSetting(key); spec.Scope != api.ScopeCluster {
			t.Errorf("the option %q is not a setting", key)
		}
	}
}

func TestSplitSettings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		key, value string
		scope      string // empty if the setting is invalid
	}{
		{"conflicts", "copy", api.ScopeCluster},
		{"conflicts", "history", api.ScopeCluster},
		{"conflicts", "none", ""},
		{"mode", "both", api.ScopeNode},
		{"mode", "send", api.ScopeNode},
		{"mode", "receive", api.ScopeNode},
		{"mode", "", ""},
		{"mode", "Send", ""},
		{"only", "docs,/photos/2026", api.ScopeNode},
		{"only", "*,!big", api.ScopeNode},
		{"only", "*", api.ScopeNode},
		{"only", "!big", ""},
		{"only", "[a", ""},
		{"merge", "text", api.ScopeCluster},
		{"merge", "all", ""},
		{"xattrs", "true", api.ScopeCluster},
		{"owners", "yes", ""},
		{"privileged", "true", api.ScopeNode},
		{"retention", "all", api.ScopeCluster},
		{"retention", "all=30d,monthly=all,last=9", api.ScopeCluster},
		{"retention", "daily=30", ""},
		{"copies", "3", api.ScopeCluster},
		{"copies", "auto", api.ScopeCluster},
		{"copies", "0", ""},
		{"history", "auto", api.ScopeNode},
		{"", "x", ""},
	} {
		cluster, own, err := splitSettings(map[string]string{c.key: c.value})
		got := ""
		switch {
		case err != nil:
			if api.CodeOf(err) != api.CodeUsage {
				t.Errorf("%s=%s: got %v, want a usage error", c.key, c.value, err)
			}
		case cluster[c.key] == c.value:
			got = api.ScopeCluster
		case own[c.key] == c.value:
			got = api.ScopeNode
		}
		if got != c.scope {
			t.Errorf("%s=%s: scope %q, want %q (%v)", c.key, c.value, got, c.scope, err)
		}
	}
}

// Defaults are stored as empty strings but shown by name.
func TestSettingsRoundTrip(t *testing.T) {
	t.Parallel()
	show := func(options map[string]string, own *local.Settings) map[string]string {
		out := make(map[string]string)
		for _, s := range showSettings(options, own) {
			out[s.Key] = s.Value
		}
		return out
	}
	var st local.Settings
	if got := show(nil, &st); got["mode"] != "both" || got["conflicts"] != "copy" {
		t.Errorf("the defaults are %v", got)
	}
	if got := show(map[string]string{"conflicts": "history"}, nil); got["conflicts"] != "history" || got["merge"] != "none" || got["retention"] != "all" || len(got) != 6 {
		t.Errorf("settings of a remote folder: %v", got)
	}
	applySettings(&st, map[string]string{"mode": "receive", "conflicts": "history"})
	if got := show(nil, &st); got["mode"] != "receive" {
		t.Errorf("after mode=receive: %v", got)
	}
	applySettings(&st, map[string]string{"mode": "both"})
	for _, v := range []string{"docs", "*", "a", ""} {
		_, own, err := splitSettings(map[string]string{"only": v})
		applySettings(&st, own)
		if want := cmp.Or(v, "*"); err != nil || show(nil, &st)["only"] != want {
			t.Errorf("after only=%s: %+v, shown %q (%v)", v, st, show(nil, &st)["only"], err)
		}
	}
	if st != (local.Settings{}) {
		t.Errorf("after mode=both: %+v, want the zero value", st)
	}
}
