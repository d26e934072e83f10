package history

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestARecentChangeCountsAllItsFiles(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change []string
		want   string
	}{
		"with a hidden directory": {[]string{"del project"}, "delete project (9)"},
		"with a hidden edit":      {[]string{"del project", "put .config/x 2"}, "mixed project (10)"},
		"in directories that move": {
			[]string{"mv project/0 a", "mv project/1 b", "mv project/2 c", "mv project/3 d", "mv project/4 e", "mv project/.git f"},
			"rename / (8)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			fx := newFixture(t)
			files := []string{"put .config/x 1", "put notes 1", "put project/.git/a 1", "put project/.git/b 2", "put project/.git/c 3"}
			for i := range 6 {
				files = append(files, fmt.Sprintf("put project/%d/file v%d", i, i))
			}
			fx.Commit(files...)
			fx.Commit(c.change...)
			fx.wantRecent(api.RecentRequest{Limit: 1}, c.want+", more")
		})
	}
}
