package deleteguard_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/deleteguard"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestWhichDeletionsBelongToAnAccident(t *testing.T) {
	type save struct {
		ago  time.Duration // before the hold
		line string
	}
	const s = time.Second
	for name, c := range map[string]struct {
		saves []save
		// onDisk is how long before the hold the held files were deleted.
		onDisk time.Duration
		want   string
	}{
		"a deletion before a pause stays": {
			saves: []save{{time.Hour, "del a"}, {5 * s, "del b"}, {2 * s, "put new 1"}, {s, "del c"}}, want: "b c",
		},
		"only an old deletion": {saves: []save{{5 * time.Minute, "del a"}}},
		"a slow accident":      {saves: []save{{26 * s, "del a"}, {17 * s, "del b"}, {8 * s, "del c"}}, want: "a b c"},
		"the daemon was stopped in the middle": {
			saves:  []save{{9 * time.Hour, "del a"}, {8*time.Hour + 9*s, "del b"}, {8*time.Hour + s, "del c"}},
			onDisk: 8 * time.Hour, want: "b c",
		},
		"temporary files do not lead back to an old deletion": {
			saves: []save{
				{28 * s, "del a"}, {21 * s, "put t1 1"}, {20 * s, "del t1"}, {15 * s, "put t2 1"}, {14 * s, "del t2"},
				{9 * s, "put t3 1"}, {8 * s, "del t3"}, {s, "del b"},
			},
			want: "b t3",
		},
		"a deletion after the hold": {saves: []save{{s, "del a"}, {-s, "del b"}}, want: "a"},
	} {
		t.Run(name, func(t *testing.T) {
			h := historytest.New(t)
			h.Commit("put a 1", "put b 2", "put c 3")
			held := h.Now.Add(24 * time.Hour)
			for _, save := range c.saves {
				h.Now = held.Add(-save.ago)
				cmd := h.PlanLines(save.line)
				for i := range cmd.Changes {
					cmd.Changes[i].Saved = entry.TimeOf(h.Now)
				}
				h.Do(cmd)
			}
			ws := &workspace.Workspace{ID: h.Folder, Self: h.Self}
			view := h.Machine.View()
			defer view.Close()
			sent, err := deleteguard.SentBefore(ws, view, held, held.Add(-c.onDisk))
			if err != nil {
				t.Fatal(err)
			}
			var names []string
			for _, r := range sent {
				names = append(names, r.Name)
			}
			slices.Sort(names)
			if got := strings.Join(names, " "); got != c.want {
				t.Errorf("the accident has deleted %q, want %q", got, c.want)
			}
		})
	}
}
