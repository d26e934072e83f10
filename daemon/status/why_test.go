package status

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestPathOnPeers(t *testing.T) {
	for _, tt := range []struct {
		path    id.Path
		rev     uint64
		blocked int
		want    reason.Code
	}{
		{"a/b", 5, 1, reason.PathOnPeer.Code()},
		{"a/b/c", 5, 1, reason.PathOnPeer.Code()},
		{"", 0, 1, reason.PathOnPeer.Code()},
		{"a/bc", 5, 1, ""},
		{"a/bc", 6, 1, reason.NodesBehind.Code()},
		{"a/bc", 5, 2, reason.PathUnconfirmed.Code()}, // the sample is incomplete
	} {
		n := api.FolderNode{Online: true, AppliedRevision: 5, Blocked: tt.blocked, Paths: []api.BlockedPath{{Path: "a/b"}}}
		var got reason.Code
		for _, r := range pathOnPeers(tt.path, tt.rev, []api.FolderNode{n}) {
			got += r.Code
		}
		if got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
