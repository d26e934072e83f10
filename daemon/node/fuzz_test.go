package node

import (
	"errors"
	"log/slog"
	"os"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/historytest"
)

// FuzzHome has the same bytes in each small file of a home, in each note of its local store, and for what a
// backup says of itself. They are understood or refused.
func FuzzHome(f *testing.F) {
	const node, at = "0a00000000000000000000000000000000000000000000000000000000000000", `"2026-11-25T13:00:00Z"`
	for _, s := range []string{
		`null`, `{"version":1,"name":"a","listen":":1","members":[{"Name":"b"}]}`, `{"index":3,"nodes":[{"ID":"` + node + `"}]}`,
		`{"version":1,"folders":[{"id":"f0010000000000000000000000000000","root":"/a","settings":{"mode":"receive"}}]}`,
		`{"` + node + `":[{"old":true}]}`, `[{"name":"docs","root":"/a","at":` + at + `}]`, `{"at":` + at + `,"why":"w","alone":true}`,
		`{"f0000000000000000000000000000000":{"since":` + at + `}}`, `{"made":` + at + `,"folders":[{"name":"docs"}]}`,
	} {
		f.Add([]byte(s))
	}
	h := historytest.New(f)
	n := &Node{self: h.Self, machine: h.Machine, members: h.Members, folders: h.Folders}
	n.home, n.local, n.log = home.Dir(f.TempDir()), h.Local, slog.New(slog.DiscardHandler)
	f.Fuzz(func(t *testing.T, b []byte) {
		err := errors.Join(os.WriteFile(n.home.ConfigFile(), b, 0o600), os.WriteFile(n.home.MappingsFile(), b, 0o600), n.local.SetMembers(b))
		for _, key := range []string{pastKey, cluster.RejoinNote, "ended"} {
			err = errors.Join(err, n.local.SetNote(key, b, false))
		}
		if err != nil {
			t.Fatal(err)
		}
		if ms, err := cluster.NewMembers(n.self, n.machine, n.local, nil); err == nil {
			ms.Records()
		}
		if p, err := newRecall(n); err == nil {
			p.seen[id.Node{1}] = nil // it can be added to
		}
		n.folders.RecentlyRemoved()
	})
}
