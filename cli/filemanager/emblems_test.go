//go:build unix

package filemanager

import (
	"bufio"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// syncedDaemon says that each directory has a synced file named "f".
type syncedDaemon struct{}

func (syncedDaemon) Do(_ context.Context, call *api.Call) error {
	call.Result.(*api.FileStates).Names = map[api.FileState][]api.RawPath{api.FileSynced: {"f"}}
	return nil
}

func TestEmblemsGoWhenTheyAreNotKeptCurrent(t *testing.T) {
	var out strings.Builder
	v := &view{svc: syncedDaemon{}, out: bufio.NewWriter(&out), dirs: map[string]*directory{}}
	show := func(uri, dir, name string) {
		v.apply(request{verb: "show", uri: uri, dir: dir, realDir: dir, name: name})
	}
	expect := func(lines ...string) {
		t.Helper()
		out.Reset()
		if err := v.update(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, line := range lines {
			if !strings.Contains(out.String(), line+"\n") {
				t.Fatalf("%q lacks %q", &out, line)
			}
		}
	}
	v.setStatus(&api.Status{
		Cluster: api.ClusterStatus{HasQuorum: true},
		Folders: []api.FolderStatus{{Path: "/docs", InSync: true}},
	})
	show("root", "/", "docs")
	show("file", "/docs", "f")
	show("outside", "/docs2", "f")
	expect("synced root", "synced file", "none outside")

	for i := range liveBudget / directoryCost {
		show("other", fmt.Sprint("/docs/", i), "f")
	}
	expect("unknown file")
	v.apply(request{verb: "enter", dir: "/", name: "docs"})
	expect("synced file")

	v.setStatus(nil)
	expect("unknown root", "unknown file")
}
