package restore

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestNothingIsWrittenInsideHome(t *testing.T) {
	dest := t.TempDir()
	home := filepath.Join(dest, "state")
	if err := os.Mkdir(home, 0o700); err != nil {
		t.Fatal(err)
	}
	for source, paths := range map[string][]string{
		"":                {"other", "state", "state/planted"},
		"state/planted/d": {"state/planted/d"},
	} {
		daemon := api.Handlers{}
		api.OpTree.Handle(daemon, func(_ context.Context, _ api.TreeRequest, emit func(api.TreeItem) error) error {
			if err := emit(api.TreeItem{Info: &api.TreeInfo{Path: source, Kind: "directory"}}); err != nil {
				return err
			}
			for _, p := range paths {
				if err := emit(api.TreeItem{Path: p, State: &api.PathState{Kind: "directory", Mode: "755"}}); err != nil {
					return err
				}
			}
			return emit(api.TreeItem{End: true})
		})
		res, err := Run(t.Context(), daemon, api.TreeRequest{}, Options{
			Dest: dest, Home: home, KeepPath: true, Now: time.Now,
			Planned: func(PlannedEntry) {}, Progress: func(Progress) {}, Notice: func(string) {},
		})
		if err == nil && res.Failed == 0 {
			t.Errorf("the restore of %q reports no problem", source)
		}
	}
	if planted, err := os.ReadDir(home); err != nil || len(planted) > 0 {
		t.Errorf("the home directory has %v, %v", planted, err)
	}
	if _, err := os.Stat(filepath.Join(dest, "other")); err != nil {
		t.Error(err)
	}
}
