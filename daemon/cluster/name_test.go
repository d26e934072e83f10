package cluster

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestTitleWaitsForItsLevel(t *testing.T) {
	record := command.NodeRecord{Name: "home-nas"}
	for _, c := range []struct {
		written     WrittenName
		at          level.Level
		name, title string
	}{
		{WrittenName{AtSetUp: "Home NAS"}, level.MachineTitles, "home-nas", "Home NAS"},
		{WrittenName{AtSetUp: "Home NAS"}, level.Floor, "home-nas", ""},
		{WrittenName{AtSetUp: "Former Name"}, level.MachineTitles, "home-nas", ""},
		{WrittenName{Configured: "My Desk", AtSetUp: "Home NAS"}, level.MachineTitles, "my-desk", "My Desk"},
		{WrittenName{Configured: "My Desk"}, level.Floor, "my-desk", ""},
	} {
		if got := c.written.update(record, c.at); got.Name != c.name || got.Title != c.title {
			t.Errorf("%+v at level %d gives %q and %q", c.written, c.at, got.Name, got.Title)
		}
	}
}
